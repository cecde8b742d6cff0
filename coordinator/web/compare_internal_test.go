package web

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/fit"
)

func TestIntervalsAreDrawnOnTheLabelledScale(t *testing.T) {
	var found api.SweepComparison
	found.Basis.Margin = 16 << 20
	term := fit.TermChange{Term: "context"}
	term.Diff, term.Lo, term.Hi = 46<<20, 30<<20, 60<<20
	found.Groups = []diff.Group{{Terms: []fit.TermChange{term}}}
	var d compareData
	d.show(found)
	if bar := d.Groups[0].Terms[0]; d.ScaleMin != -60<<20 || d.ScaleMax != 60<<20 || bar.From != 75 || bar.Width != 25 {
		t.Errorf("30 to 60 MiB is drawn as %+v on a scale from %d to %d", bar, d.ScaleMin, d.ScaleMax)
	}
}
