package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// traits is what a family has to know of one of its records. As long as it stays
// the same, nothing changes for the others.
type traits struct {
	// shares: the cell may be predicted from what others recorded. waits: it
	// is in work and has no recording of its own, so it needs that.
	shares, waits bool
	// able: it may be asked for a recording that others can use; out: it has
	// been asked for one.
	able, out bool
	// isCheck: it is only a check run. wasCheck: it began as one, even if a matrix has its size by now.
	isCheck, wasCheck bool
	// again: it is measured again, and its recording is still to come.
	again bool
	// trace is its own recording, made at the log's index on this stack and
	// card; empty without one.
	trace       proto.TraceRef
	index       uint64
	cuda, torch string
	card        card
	// misfit: it ran out of memory on the whole card.
	misfit bool
	// hasOwnSettings: the job read or set the allocator's settings in that recording.
	hasOwnSettings bool
	// noise is what its own runs show.
	noise     noise
	mayAnswer bool
	// refusedBy is the program that would not predict the cell.
	refusedBy proto.Digest
}

// card is the memory of a recording's GPU, and how much of it the process held outside the allocator. 0 is not known.
type card struct{ total, outside proto.Bytes }

func cardOf(run *registry.Run) card {
	outside, _ := run.Meters.OutsideAllocator()
	return card{total: totalOf(run), outside: outside}
}

func traitsOf(rec *registry.Record) traits {
	if rec.Recheck != nil { // no other cell may be predicted from it
		return traits{}
	}
	modelled := modelled(rec.Cell)
	run := rec.Recording()
	f := traits{
		shares: modelled && mayShare(rec),
		able:   modelled && rec.Settled == nil && run == nil,
	}
	if f.isCheck = rec.IsCheck(); f.isCheck {
		f.able = f.able && rec.Search.Strategy == proto.StrategyPredict
	}
	f.wasCheck = rec.Check != nil
	f.shares = f.shares && !rec.RecordsItself
	f.again = f.able && (rec.MustRecord() || rec.RecordsItself)
	f.waits = f.shares && rec.Settled == nil && run == nil
	f.out = isRecordingOut(rec)
	if run != nil && run.Trace != nil && modelled {
		f.trace, f.index = *run.Trace, run.Index
		f.cuda = run.Stack.CUDA
		f.torch = run.Stack.Torch
		f.card = cardOf(run)
		f.hasOwnSettings = run.TouchesSettings()
	}
	f.misfit = rec.FilledCard() != nil
	f.noise.isKnown = facts.CountWantedRecordings(rec) == facts.RecordingsOfNoise
	f.noise.isBeingMeasured = f.noise.isKnown && rec.Settled == nil
	f.mayAnswer = mayAnswer(rec)
	if p := rec.Prediction; p != nil && p.Program != "" && unusable(*p) != "" {
		f.refusedBy = p.Program
	}
	return f
}

// mayShare reports whether a cell may be predicted from others. A check run never may, even if a matrix has its size.
func mayShare(rec *registry.Record) bool {
	isPredictable := rec.Search.Strategy == proto.StrategyPredict && rec.Cell.QuotaKind == proto.QuotaAllocator
	return isPredictable && rec.Check == nil && !rec.MustRecord()
}

func isRecordingOut(rec *registry.Record) bool {
	return slices.ContainsFunc(rec.Open, func(o registry.OpenTask) bool { return o.Task.Kind == proto.TaskRecord })
}

// mayAnswer reports whether a matrix has asked for a cell, and it has a result or may still get one.
func mayAnswer(rec *registry.Record) bool {
	hasEndedWithout := rec.State() == proto.CellCancelled || rec.State() == proto.CellFailed
	return rec.Recheck == nil && !rec.IsCheck() && !hasEndedWithout
}

// modelled reports whether replay knows the cell's allocator settings. Other
// settings (another backend) have recordings of another kind.
func modelled(c proto.Cell) bool {
	_, err := allocator.SettingsFromEnv(c.AllocatorEnv())
	return err == nil
}

// unusable says why nothing can be certified of a prediction; empty when it can.
func unusable(p proto.Prediction) string {
	switch {
	case p.Refused != "":
		return "no prediction: " + p.Refused
	case p.Boundary.Boundary <= 0:
		return "the job is predicted to run out of memory under every quota"
	}
	return ""
}

// byRank orders the members of a point by who should record for all: one whose
// recording is out, one that records in any case, then default settings, which
// the most people can compare with.
func byRank(a, b *memo) int {
	rank := func(m *memo) (rank int) {
		if !m.traits.out {
			rank += 2
		}
		if m.traits.shares {
			rank++
		}
		return rank
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.settings, b.settings), byKey(a, b)) // no settings sort first
}
