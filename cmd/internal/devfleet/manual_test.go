package devfleet

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sectionsOf returns the texts of a page of the manual, by their headings.
func sectionsOf(t *testing.T, page string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]string{}
	for section := range strings.SplitSeq(strings.TrimPrefix(string(text), "# "), "\n## ") {
		heading, body, _ := strings.Cut(section, "\n")
		sections[heading] = body
	}
	return sections
}

// blocksUnder returns the fenced blocks of one language in a section, of which there must be some.
func blocksUnder(t *testing.T, page, heading, language string) (blocks []string) {
	t.Helper()
	fenced := regexp.MustCompile("(?s)```" + language + "\n(.*?)```")
	for _, found := range fenced.FindAllStringSubmatch(sectionsOf(t, page)[heading], -1) {
		blocks = append(blocks, found[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no %s block under %q", page, language, heading)
	}
	return blocks
}

// failureRows returns the words in the column "The status says" of docs/operate.md, by what has failed.
func failureRows(t *testing.T) map[string][]string {
	rows := map[string][]string{}
	row := regexp.MustCompile("(?m)^\\| (.*?) \\| `(.*?)` \\|")
	for _, found := range row.FindAllStringSubmatch(sectionsOf(t, "operate.md")["When something fails"], -1) {
		rows[found[1]] = strings.Split(found[2], "`, `")
	}
	return rows
}

// The procedures' tests are slow, so this quick one notices a procedure that none of them follows.
func TestEveryProcedureOfTheManualHasATest(t *testing.T) {
	files, _ := filepath.Glob("procedures*_test.go")
	var tests string
	for _, file := range append(files, "site_test.go") {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests += string(source)
	}
	for _, page := range []string{
		"operate.md", "security.md", "reference/security.md", "reference/services.md", "reference/upgrades.md",
	} {
		for heading, text := range sectionsOf(t, page) {
			if strings.Contains(text, "```bash") && !strings.Contains(tests, `"`+page+`", "`+heading+`"`) {
				t.Errorf("no test follows %q in %s", heading, page)
			}
			if strings.Contains(text, "\n\n    fleetctl ") {
				t.Errorf("%q in %s has commands outside a bash block, which no test runs", heading, page)
			}
		}
	}
	rows := failureRows(t)
	for failure := range rows {
		if !strings.Contains(tests, `"`+failure+`"`) {
			t.Errorf("no test causes the failure %q", failure)
		}
	}
	if len(rows) < 10 {
		t.Errorf("the table of failures has only %d rows", len(rows))
	}
}
