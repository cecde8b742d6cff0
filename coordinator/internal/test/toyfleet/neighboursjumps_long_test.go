//go:build long

package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestManyNewCellsTakeNoTrustWhileCheckRunsAreRepeated(t *testing.T) {
	t.Parallel()
	r, sizes := sweepBuckets(t)

	r.SubmitToy(Matrix{Name: "blue", Axes: `seq_len: "50..72 step 1", batch: [1, 2, 3]`, Search: Uncertified})
	r.SweepToy(Matrix{Name: "green", Axes: "seq_len: [37, 46], batch: [1, 2]", Search: Uncertified, Remeasure: true})
	r.WantTrusted("at rest", sizes)
}

func TestMoreRecordingsThanAModelHoldsTakeNoTrust(t *testing.T) {
	t.Parallel()
	r, sizes := sweepBuckets(t)

	// The memory model covers none of these 192 cells, so all are recorded.
	r.SweepToy(Matrix{Name: "blue", Axes: `seq_len: "49..80 step 1", batch: "3..8 step 1"`, Search: Uncertified})
	r.WantTrusted("at rest", sizes)
}

func TestAFewNewCellsDoNotWaitForRepeatedRuns(t *testing.T) {
	t.Parallel()
	r, _ := sweepBuckets(t)
	r.AfterCommand = nil
	green := r.SubmitToy(Matrix{Name: "green", Axes: `seq_len: "32..64 step 2", batch: [1, 2]`, Remeasure: true})
	blue := r.SubmitToy(Matrix{Name: "blue", Axes: "seq_len: [66, 68]", Search: Uncertified})

	for report, _ := r.Replica.View().Report(blue); report.State == registry.SweepRunning; {
		r.Step()
		report, _ = r.Replica.View().Report(blue)
	}

	view := r.Replica.View()
	lacksRecording := func(id proto.CellID) bool { return view.RecordOf(view.Sweeps[green], id).Recording() == nil }
	if !slices.ContainsFunc(view.Sweeps[green].Cells, lacksRecording) {
		t.Error("the small sweep has ended only after all cells of the large one were recorded")
	}
}
