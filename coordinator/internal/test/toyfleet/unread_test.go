package toyfleet

import (
	"fmt"
	"maps"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// The store has lacked the recordings of one length when they were needed, as it seemed to in an outage under 0.14.0.
func TestACellWhoseRecordingWasNotReadIsReportedAndHealed(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]", Search: "checks: 4"})
	size := facts.Size{SeqLen: 37, Batch: 1}
	away := map[proto.Digest][]allocator.Event{}
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if trace := result.Evidence.Trace; trace != nil && task.Cell.SeqLen == size.SeqLen {
			away[trace.Digest] = r.Memory.Events[trace.Digest]
			delete(r.Memory.Events, trace.Digest)
		}
		if task.Cell.SeqLen == size.SeqLen {
			reserveTwiceAsMuch(task, result)
		}
	}
	const axes = "seq_len: [32, 37, 48, 64]"
	id := r.SweepToy(Matrix{Name: "a", Axes: axes, Search: "checks: 4", Remeasure: true, Again: true})
	r.Toy.Spoil = nil
	maps.Copy(r.Memory.Events, away)
	wantStanding(r, id, "length 37")

	healing, err := r.Leader.Heal(t.Context(), false)
	r.Must(err)
	if len(healing.Cells) != 1 || healing.Cells[0].Cell.SeqLen != size.SeqLen {
		t.Errorf("heal finds %+v", healing.Cells)
	}
	r.Settle()
	wantTrust(r, size)
	wantStanding(r, id, "are trusted")
}

// reserveTwiceAsMuch leaves room for fail bands between a cell's cap and what its job takes without one.
func reserveTwiceAsMuch(task proto.Task, result *proto.Result) {
	if meters := &result.Evidence.Meters; task.Kind == proto.TaskRecord {
		meters.ProcessPeak = new(*meters.ProcessPeak + *meters.PeakReserved)
		meters.PeakReserved = new(*meters.PeakReserved * 2)
	}
}

func TestAnUntrustedCellShowsInTheStandingThoughItsFormulaIsTrusted(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = reserveTwiceAsMuch
	size := facts.Size{SeqLen: 64, Batch: 1}
	boundary := r.FindBoundary(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch})
	limit := fmt.Sprintf("quota: {max: %dMiB}\n", boundary/proto.MiB) // so its cap, which is higher, never runs
	const search = "strategy: bisect, checks: 4"
	id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]", Search: search, More: limit})
	warnings := listWarningsOf(r, size)
	ofQuota := warnings[0].Doubts()
	ofFormula := warnings[1].Doubts()
	if len(ofQuota) == 0 || len(ofFormula) > 0 {
		t.Fatalf("the quota has %q, and the formula %q", ofQuota.Messages(), ofFormula.Messages())
	}
	wantStanding(r, id, "length 64")
}
