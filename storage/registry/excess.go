package registry

import "github.com/oomfleet/oomfleet/proto"

// Excess returns by how much the cell's other recordings exceed the one that its result comes from, or its prediction
// if it had none. Answers add it to the result, so that none lies below a run.
func (r *Record) Excess() (most proto.Bytes) {
	first := r.Recording()
	if first == nil {
		return 0
	}
	base := first.Meters
	wasPredicted := r.Settled != nil && r.Prediction != nil && first.Index > r.firstSettled()
	if wasPredicted {
		base = proto.Meters{PeakAllocated: &r.Prediction.PeakAllocated}
	}
	if r.Variation.explains(first) {
		most = growthOver(base, r.Variation.Allocated.Highest, r.Variation.Reserved.Highest)
	}
	isFurther := false // a spot check's run may be older than those before it in the list
	for i := range r.Runs {
		run := &r.Runs[i]
		isFurther = isFurther || run == first
		if isFurther && run.Stack.Torch == first.Stack.Torch {
			most = max(most, run.Exceeds(base))
		}
	}
	return most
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
