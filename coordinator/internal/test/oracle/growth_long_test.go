//go:build long

package oracle

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

// A job's activations grow by a fifth. It runs out of memory at one size, and reports that. Its run there stays below
// that of the next swept length, so it takes an anchor to show the growth, or a spot check where agents watch the job.
func TestGrowthThatARunHasShown(t *testing.T) {
	for _, length := range []int{140, 180, 220, 340, 400, 440} {
		t.Run(fmt.Sprint("length ", length), func(t *testing.T) { growAndReport(t, length, false) })
	}
	t.Run("watched", func(t *testing.T) { growAndReport(t, 340, true) })
}

func growAndReport(t *testing.T, length int, isWatched bool) {
	t.Parallel()
	o := newOracle(t, 1)
	o.AfterCommand = o.followTruth
	o.countWeights(1)
	if isWatched {
		o.Install(toyfleet.SmallScript)
	}
	o.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [64, 128, 256, 512]", More: toyfleet.WithPolicy})
	o.Toy.Activations = proto.MiB
	size := facts.Size{SeqLen: length, Batch: 1}
	o.ReportOutOfMemory(size)
	o.RestLong()
	o.expectSpotCheck()
	if o.isExcused(oracleQuestion{Size: size}, oracleAnswer{}) {
		t.Error("the oracle would look away")
	}
	o.WantTrusted("after the report", toyfleet.LengthsBetween(64, 512, 4))
}
