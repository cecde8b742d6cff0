package facts_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// One index serves all steps in turn, and keeps its search from one to the next.
func TestAnIndexFollowsTheCellsThatComeAndGo(t *testing.T) {
	// The cap gives 10 MiB for each token.
	piece := proto.Coefficients{
		Target: proto.TargetCap,
		Domain: proto.Domain{SeqLen: proto.Range{100, 400}, Batch: facts.Only(1)},
		Terms:  []proto.Term{{Name: "BL", Value: float64(viewtest.MiB(10))}},
	}
	exact := measured(100, 1000)
	high := exact.With(run{Tensors: 1000})
	var index facts.Index
	for _, step := range []struct {
		name  string
		cells cells
		want  []int
	}{
		{"the cap is enough", cells{exact}, nil},
		{"a new size needs more", cells{exact, measured(300, 3002)}, []int{300}},
		{"so does a new run of the old one", cells{high, measured(300, 3002)}, []int{100, 300}},
		{"a size outside the piece", cells{high, measured(300, 3002), measured(500, 6000)}, []int{100, 300}},
		{"a cell is removed", cells{high}, []int{100}},
		{"a size that does not fit the card needs no cap", cells{high, viewtest.Misfit(400)}, []int{100}},
		{"an older view", cells{exact}, nil},
	} {
		var got []int
		for _, need := range openWith(&index, step.cells, "").NeedsAbove(piece) {
			got = append(got, need.SeqLen)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: the cap is too low at %v, want %v", step.name, got, step.want)
		}
	}
}
