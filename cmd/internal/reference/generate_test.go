package reference

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
)

var update = flag.Bool("update", false, "rewrite the generated tables in docs/reference")

func TestPagesAreCurrent(t *testing.T) {
	for _, topic := range Topics() {
		page := fillTables(t, topic.markdown)
		if page == topic.markdown {
			continue
		}

		file := filepath.Join("../../../docs/reference", topic.Name+".md")
		if !*update {
			t.Errorf("a table in %s is out of date: run go generate ./cmd/internal/reference", file)
		} else if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// fillTables rewrites what stands between <!-- generated: NAME --> and <!-- end -->.
func fillTables(t *testing.T, page string) string {
	tables := map[string]string{"reasons": listReasons(), "kinds": listKinds(), "margins": listMargins()}
	block := regexp.MustCompile(`(?s)<!-- generated: (\w+) -->.*?<!-- end -->`)
	return block.ReplaceAllStringFunc(page, func(old string) string {
		name := block.FindStringSubmatch(old)[1]
		if tables[name] == "" {
			t.Fatalf("nothing generates the table %q", name)
		}
		return fmt.Sprintf("<!-- generated: %s -->\n\n%s\n<!-- end -->", name, tables[name])
	})
}

func listReasons() string {
	text := "| Code | Level | Meaning |\n|---|---|---|\n"
	for _, d := range warning.Definitions() {
		text += fmt.Sprintf("| `%s` | %s | %s |\n", d.Code, d.Level, d.Meaning)
	}
	return text
}

func listKinds() string {
	text := "| Kind | Addresses | Boundary | Growing | Meaning |\n|---|---|---|---|---|\n"
	for _, k := range sizing.Kinds() {
		addresses := "no"
		if k.Addresses {
			addresses = "yes"
		}
		text += fmt.Sprintf("| %s | %s | %.3g %% | %.3g %% | %s |\n",
			k.Name, addresses, 100*k.OfBoundary, 100*k.OfGrowing, k.Meaning)
	}
	return text
}

func listMargins() string {
	flagName := regexp.MustCompile(`--[a-z-]+`)
	var items []string
	for _, d := range sizing.Rules() {
		amount := ""
		if d.Fixed > 0 {
			amount = d.Fixed.String() + ", "
		} else if d.Share[1] > 0 {
			amount = fmt.Sprintf("%.3g %%, ", 100*float64(d.Share[0])/float64(d.Share[1]))
		}
		origin := "chosen"
		if d.Measured {
			origin = "measured"
		}
		detail := flagName.ReplaceAllString(d.Detail, "`$0`")
		items = append(items, fmt.Sprintf("`%s` (%s%s): %s. %s\n", d.Rule, amount, origin, d.Reason, detail))
	}
	return strings.Join(items, "\n")
}
