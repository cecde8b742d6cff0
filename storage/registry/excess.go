package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Excess returns by how much the runs that count for a cell exceed the recording that its result comes from, or its
// prediction if it had none. Answers add it to the result, so that none lies below a run.
func (r *Record) Excess() (most proto.Bytes) {
	if len(r.Carried) == 0 && r.Recording() == nil {
		return 0
	}
	for _, run := range r.keepCounted(r.listRuns()) {
		most = max(most, r.ExcessOf(run))
	}
	return most
}

// ExcessOf returns by how much one run, of this measurement or another, exceeds what the result comes from.
func (r *Record) ExcessOf(run CountedRun) proto.Bytes {
	torch := r.Group().Torch
	if torch != "" && run.Torch != "" && run.Torch != torch {
		return 0
	}
	base := r.basePeaks()
	switch {
	case run.IsRecording:
		return growthOver(base, run.Allocated, run.Reserved)
	case run.FilledCard > 0:
		return growthOver(base, run.FilledCard, 0)
	case r.State() == proto.CellAdaptive || r.wasTestedBy(run):
		return 0
	}
	// Tensors take a little more or less under another cap, since blocks are split differently.
	excess := growthOver(base, run.Allocated, 0)
	if excess <= Tolerance {
		return 0
	}
	if run.PassedUnder > 0 && r.Settled != nil {
		return max(0, min(excess, run.PassedUnder-r.Settled.Boundary.Boundary))
	}
	return excess
}

// wasTestedBy reports whether a run is one of the measurement's own test runs, which its result allows for.
func (r *Record) wasTestedBy(run CountedRun) bool {
	return slices.ContainsFunc(r.Runs, func(own Run) bool {
		return own.Task == run.Task && own.Kind == proto.TaskProbe
	})
}

// basePeaks returns the peaks that the cell's result comes from, as far as they are known.
func (r *Record) basePeaks() proto.Meters {
	first := r.Recording()
	wasRecordedLater := first != nil && r.Settled != nil && first.Index > r.firstSettled()
	switch {
	case r.Prediction != nil && (first == nil || wasRecordedLater):
		return proto.Meters{PeakAllocated: &r.Prediction.PeakAllocated}
	case first != nil:
		return first.Meters
	}
	return proto.Meters{}
}

// Exceeds returns by how much a recording's peaks lie above some others, or 0. One that ran out of memory has taken the
// whole card.
func (r *Run) Exceeds(other proto.Meters) proto.Bytes {
	switch {
	case r.Kind == proto.TaskRecord && r.Outcome.Verdict() == proto.VerdictFail:
		return growthOver(other, r.Card.Total, 0)
	case !r.recording():
		return 0
	}
	return growthOver(other, known(r.Meters.PeakAllocated), known(r.Meters.PeakReserved))
}

// growthOver returns by how much two peaks lie above those of base, as far as these are known.
func growthOver(base proto.Meters, allocated, reserved proto.Bytes) proto.Bytes {
	growth := func(from *proto.Bytes, to proto.Bytes) proto.Bytes {
		if known(from) == 0 {
			return 0
		}
		return max(0, to-*from)
	}
	return max(growth(base.PeakAllocated, allocated), growth(base.PeakReserved, reserved))
}

// AllocatorNeed returns the cap that all runs of the cell together call for, or 0 if that is not known yet.
func (r *Record) AllocatorNeed() proto.Bytes {
	need := r.LeastNeed()
	if r.Settled != nil && r.Excess() > 0 {
		need = max(need, r.Settled.Boundary.Boundary+r.Excess())
	}
	if run := r.Recording(); run != nil && r.Cell.QuotaKind != proto.QuotaAllocator {
		outside, _ := run.Meters.OutsideAllocator()
		need -= outside
	}
	return max(0, need)
}
