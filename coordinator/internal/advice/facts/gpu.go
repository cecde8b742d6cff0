package facts

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Measure describes the GPU on which a record was measured. It returns nil if the record has no run of its own, like a
// prediction.
func Measure(r *registry.Record) *cover.Measurement {
	metered := findMeteredRun(r)
	if metered == nil {
		return nil
	}
	run := DescribeRun(r.Cell, metered)
	run.IgnoredVariable = r.IgnoredVariable()
	return &cover.Measurement{
		Origin:  r.Key.Origin,
		Cell:    &r.Cell,
		Run:     run,
		Since:   cmp.Or(r.MeasuredSince(), r.Runs[0].Index),
		IsSwept: len(r.Sweeps) > 0,
	}
}

// DescribeRun returns what one run of a cell showed of its GPU.
func DescribeRun(cell proto.Cell, stored *registry.Run) cover.Run {
	run := cover.Run{
		Context:     cover.ContextOf(cell, stored.Meters),
		HasBaseline: stored.Meters.BaselineContext > 0,
		Total:       cover.ReadingOf(stored.Card.Total),
		Usable:      cover.ReadingOf(stored.Card.Total),
	}
	if stored.Meters.DeviceTotal != nil {
		run.Usable = cover.ReadingOf(*stored.Meters.DeviceTotal)
	}
	return run
}

// findMeteredRun returns a record's recording, or else its first run that says which card it had, or nil. A run that
// crashed may have ended before anything was measured.
func findMeteredRun(r *registry.Record) *registry.Run {
	if recording := r.Recording(); recording != nil {
		return recording
	}
	for i := range r.Runs {
		run := &r.Runs[i]
		hasCrashed := run.Outcome == proto.OutcomeCrash || run.Outcome == proto.OutcomeHang
		if run.Card.Total > 0 && !hasCrashed {
			return run
		}
	}
	return nil
}

// Outside is what some recordings held outside PyTorch's allocator: the CUDA context, kernels and libraries.
type Outside struct {
	Most, Least proto.Bytes
	// Context is the most that a process held before its first tensor.
	Context proto.Bytes
	// FFTPlans has the most that any of them made, and may keep.
	FFTPlans proto.FFTPlans
	// Recordings counts those that showed it, and Newest is the last of them.
	Recordings int
	Newest     *Recording
}

// IsKnown reports whether any recording showed the amount.
func (o Outside) IsKnown() bool { return o.Recordings > 0 }

// Outside returns what the cell's recording held outside the allocator. Most also covers its later recordings. It is
// zero if there is no recording, or if its meters are missing or contradict each other.
func (f *Fact) Outside() Outside {
	if f.Recording == nil {
		return Outside{}
	}
	bytes, isMeasured := f.Recording.OutsideAllocator()
	if !isMeasured {
		return Outside{}
	}
	o := Outside{Most: max(bytes, f.findLaterOutside()), Least: bytes, Recordings: 1, Newest: f.Recording}
	o.FFTPlans = f.Recording.FFTPlans
	if context := f.Recording.Context; context != nil {
		o.Context = max(0, *context)
	}
	return o
}

// findLaterOutside returns the most that a later recording would have held on the GPU of the one in force, or 0. Those
// are of a measurement that is under way or was cancelled, or of a job whose runs vary.
func (f *Fact) findLaterOutside() (most proto.Bytes) {
	context := f.Recording.BaselineContext
	if context == 0 {
		return 0
	}
	for _, run := range f.runs {
		if run.Index > f.Recording.Index && run.Libraries > 0 {
			most = max(most, context+run.Libraries)
		}
	}
	return most
}

func (o Outside) join(other Outside) Outside {
	if !o.IsKnown() || !other.IsKnown() {
		return cmp.Or(o, other)
	}
	return Outside{
		Most:    max(o.Most, other.Most),
		Least:   min(o.Least, other.Least),
		Context: max(o.Context, other.Context),
		FFTPlans: proto.FFTPlans{
			Cached: max(o.FFTPlans.Cached, other.FFTPlans.Cached),
			Limit:  max(o.FFTPlans.Limit, other.FFTPlans.Limit),
		},
		Recordings: o.Recordings + other.Recordings,
		Newest:     newerRecording(o.Newest, other.Newest),
	}
}

// newerRecording returns the one that was stored later, or the second if both were stored together. Either may be nil.
func newerRecording(a, b *Recording) *Recording {
	if a == nil || (b != nil && b.Index >= a.Index) {
		return b
	}
	return a
}
