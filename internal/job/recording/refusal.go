package recording

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Refusal is a recorded out-of-memory error.
type Refusal struct {
	// Asked is the request to the driver, Reserved what the allocator held, Free what
	// the GPU had left.
	Asked    proto.Bytes `json:"asked_bytes"`
	Reserved proto.Bytes `json:"reserved_bytes"`
	Free     proto.Bytes `json:"device_free_bytes"`
	// From and To bound the limit that refused it, which is not recorded.
	From proto.Bytes `json:"limit_from_bytes"`
	To   proto.Bytes `json:"limit_to_bytes"`

	cardFull bool
	caught   bool // the job allocated more afterwards
}

// Passing is a setting with the smallest quota under which it serves a refused request.
type Passing struct {
	Setting string      `json:"setting"`
	From    proto.Bytes `json:"from_bytes"`
}

// serveRefused ends the events with the first refused request, as if it had fitted.
func (r *Run) serveRefused() error {
	events := r.events
	at := slices.IndexFunc(events, func(e allocator.Event) bool { return e.Action == allocator.OOM })
	if at < 0 {
		return nil
	}
	served, err := allocator.Served(events, r.recorded)
	if err != nil {
		return err
	}
	f := &Refusal{Asked: roundUp(proto.Bytes(events[at].Size)), Free: proto.Bytes(events[at].Addr)}
	for _, e := range events[:at] {
		f.Reserved += proto.Bytes(e.ReservedChange())
		f.From = max(f.From, f.Reserved)
	}
	f.caught = slices.ContainsFunc(events[at:], func(e allocator.Event) bool { return e.Action == allocator.Alloc })
	for _, e := range served[min(at, len(served)):] {
		if e.Action == allocator.SegmentAlloc {
			f.Asked = proto.Bytes(e.Size)
		}
	}
	f.To = max(f.From, f.Reserved+f.Asked-proto.DefaultStep)
	if f.cardFull = f.Free < f.Asked; f.cardFull {
		f.From, f.To = f.Reserved+f.Free, f.Reserved+f.Free
	}
	r.events, r.gaps.refused, r.gaps.use = served, f, trace.UseOf(served, r.gaps.Missing)
	r.program, err = allocator.Compile(served)
	return err
}

// String says what was refused, and by what.
func (f *Refusal) String() string {
	by := "the process reached its cap"
	if f.cardFull {
		by = "the GPU was full"
	}
	return fmt.Sprintf("%s, with %s held by PyTorch and %s free on the GPU: %s", f.Asked, f.Reserved, f.Free, by)
}

func (f *Refusal) reason() string {
	if f.caught {
		return "the job caught an out-of-memory error and continued, so what it does with more memory is unknown"
	}
	return "the recording ends in an out-of-memory error, so the rest of the job may need more"
}

// findPassing returns the settings that serve the refused request under the highest
// limit that can have refused it, best first.
func (r *Run) findPassing(stop func() bool) ([]Passing, error) {
	limit := allocator.Limit{Cap: int64(r.gaps.refused.To)}
	if r.gaps.refused.cardFull {
		limit = allocator.Limit{Device: limit.Cap}
	}
	var out []Passing
	for _, conf := range Settings() {
		other, err := r.WithConf(conf)
		if err != nil || other.wanted == r.wanted || fillsAnyCap(other.wanted) || other.replayUnder(limit, stop).OOM {
			continue
		}
		if b, _, err := other.search(allocator.SweepOptions{Stop: stop}, rowBudget()); err == nil {
			out = append(out, Passing{conf, b.Boundary.Boundary})
		}
	}
	slices.SortStableFunc(out, func(x, y Passing) int { return cmp.Compare(x.From, y.From) })
	return out, checkStop(stop)
}

// DescribeSettings says whether another setting would have served b.Refused.
func (b *Bounds) DescribeSettings() string {
	low, high := b.Refused.From, b.Refused.To
	limit := fmt.Sprintf("the limit was between %s and %s", low, high)
	if low == high {
		limit = "the limit was " + low.String()
	}
	if len(b.Passes) == 0 {
		return "none that `trace what-if` compares would have avoided the error; " + limit
	}
	best := b.Passes[0]
	if best.From <= low {
		return fmt.Sprintf("%s=%s would have let this request pass under the same limit", allocator.EnvConf, best.Setting)
	}
	return fmt.Sprintf("%s=%s lets this request pass under a cap of %s or more; %s", allocator.EnvConf, best.Setting, best.From, limit)
}
