package cli

import (
	"embed"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

//go:embed help/*.txt
var helpFiles embed.FS

// helpTopics are what `fleetctl help TOPIC` prints: reference that belongs to no
// single command. Each is a file in help/, whose first line is its title.
func helpTopics() (topics []*cobra.Command) {
	files, _ := helpFiles.ReadDir("help") // embedded, so reading cannot fail
	for _, file := range files {
		text, _ := helpFiles.ReadFile("help/" + file.Name())
		title, _, _ := strings.Cut(string(text), "\n")
		long := strings.Replace(string(text), "{reasons}\n", describeReasons(), 1)
		topics = append(topics, &cobra.Command{Use: strings.TrimSuffix(file.Name(), ".txt"), Short: title, Long: long})
	}
	return append(topics, &cobra.Command{Use: "margins", Short: marginsTitle, Long: describeMargins()})
}

// describeReasons lists the codes of reasons, under their levels.
func describeReasons() (text string) {
	for _, level := range lists.Group(warning.Definitions(), func(d warning.Definition) proto.ReasonLevel {
		return d.Level
	}) {
		text += fmt.Sprintf("\n  %s\n", level[0].Level)
		for _, d := range level {
			meaning := strings.TrimSpace(Wrap(d.Meaning, 66))
			text += fmt.Sprintf("    %-18s%s\n",
				d.Code, strings.ReplaceAll(meaning, "\n", "\n"+strings.Repeat(" ", 22)))
		}
	}
	return text
}

const marginsTitle = "Every margin between a boundary and a cap"

func describeMargins() string {
	text := marginsTitle + `

The boundary is the least that PyTorch's allocator needs. The cap is the boundary plus the
margins below that apply, rounded up to 2 MiB. The reserve adds the memory outside PyTorch.

The kind of evidence for a boundary decides its margin for addresses and for fragmentation.
The latter is the larger of a share of the boundary and a share of its part that grows with
the input. A formula gives each size at least what a quota does.

  KIND         ADDRESSES  BOUNDARY  GROWING  MEANING
`
	for _, k := range sizing.Kinds() {
		addresses := map[bool]string{true: "yes", false: "no"}[k.Addresses]
		text += fmt.Sprintf("  %-12s %-9s %7.3g %% %6.3g %%  %s\n", k.Name, addresses, 100*k.OfBoundary, 100*k.OfGrowing, k.Meaning)
	}
	text += "\nJSON answers list their margins under these names. Each amount is measured or chosen.\n"
	for _, d := range sizing.Rules() {
		amount, origin := "worked out for each job", "chosen"
		if d.Fixed > 0 {
			amount = d.Fixed.String()
		} else if d.Share[1] > 0 {
			amount = fmt.Sprintf("%.3g %%", 100*float64(d.Share[0])/float64(d.Share[1]))
		}
		if d.Measured {
			origin = "measured"
		}
		detail := Wrap("Why: "+d.Reason+". "+d.Detail, 86)
		text += fmt.Sprintf("\n%s: %s, %s\n  %s\n", d.Rule, amount, origin, strings.ReplaceAll(strings.TrimSpace(detail), "\n", "\n  "))
	}
	return text
}
