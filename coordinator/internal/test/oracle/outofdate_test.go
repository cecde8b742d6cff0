package oracle

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// An answer that is out of date gets the growth of the largest cell, scaled up for fragmentation. It must not get that
// again for the runs that show it, nor for the jumps that old and new runs seem to have.
func TestAnAnswerThatIsOutOfDateGetsTheGrowthOnce(t *testing.T) {
	t.Parallel()
	small := toyfleet.Matrix{Name: "small", Axes: "seq_len: [8, 32]", Search: "certify: none"}
	large := toyfleet.Matrix{Name: "large", Axes: "seq_len: [32, 80, 160], batch: [1, 4]", Search: "certify: none"}
	again := func(m toyfleet.Matrix) toyfleet.Matrix {
		m.Remeasure = true
		m.Again = true
		return m
	}
	another := toyfleet.Matrix{Name: "another", Axes: "seq_len: [20, 100]"}
	for name, row := range map[string]struct {
		weights, activations proto.Bytes
		areWeightsCounted    bool
		next                 toyfleet.Matrix
	}{
		"weights, and a small sweep":    {1400, 0, false, again(small)},
		"weights, and new sizes":        {1400, 0, true, another},
		"activations, and a large one":  {0, 8, true, again(large)},
		"both, and a small sweep":       {1400, 8, true, again(small)},
		"both uncounted, and new sizes": {1400, 8, false, another},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOracle(t, 1)
			o.AfterCommand = nil
			if row.areWeightsCounted {
				o.countWeights(1)
			}
			o.SweepToy(small)
			o.SweepToy(large)
			old := o.ToyAnswers().Caps(sim.Driver)
			largest := proto.Cell{SeqLen: 160, Batch: 4}
			growth := -o.Toy.TensorsIn(largest)
			o.Toy.Weights += row.weights * proto.MiB
			o.Toy.Activations = row.activations * proto.MiB
			growth += o.Toy.TensorsIn(largest)
			growth += sizing.Script.ShareOf(growth) // what a new run has shown of it gets the usual margin

			o.AfterCommand = func(registry.Command, registry.View) {
				sizes := []facts.Size{{SeqLen: 50, Batch: 1}, {SeqLen: 80, Batch: 2}, {SeqLen: 160, Batch: 4}}
				for _, size := range sizes {
					was, _ := toyfleet.PieceAt(old, size)
					o.wantAtMost(size, was.Bytes(size.SeqLen, size.Batch)+2*growth)
				}
			}
			o.SweepToy(row.next)
			if len(o.Replica.View().Inventory.Increases) == 0 {
				t.Error("the growth was not noticed")
			}
		})
	}
}

// wantAtMost holds the cap of a size's quota and that of its formula against a limit.
func (o *oracle) wantAtMost(size facts.Size, most proto.Bytes) {
	answers := o.ToyAnswers()
	a, err := answers.Quota(sim.Driver, size)
	o.Must(err)
	piece, _ := toyfleet.PieceAt(answers.Caps(sim.Driver), size)
	if formula := piece.Bytes(size.SeqLen, size.Batch); max(a.AllocatorCap, formula) > most {
		o.T.Errorf("at raft index %d, %v gets the cap %s and the formula %s, want at most %s",
			o.Replica.Index, size, a.AllocatorCap.InMiB(), formula.InMiB(), most.InMiB())
	}
}
