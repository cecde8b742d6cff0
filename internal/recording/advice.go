package recording

import (
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// Advice is what to set for future runs of the recorded job.
type Advice struct {
	// Cap is the recommended allocator cap; 0 if the recording shows none that is enough.
	Cap proto.Bytes `json:"allocator_cap_bytes,omitempty"`
	// Covered is Cap before the margins of quota.ForRecorded.
	Covered proto.Boundary `json:"-"`
}

func (r *Run) advise(res *Result, stop func() bool) (Advice, error) {
	if r.kind != proto.QuotaAllocator { // a cap limits the allocator, whatever was asked
		capped := *r
		capped.kind, capped.overhead = proto.QuotaAllocator, 0
		own, err := capped.FindBoundary(stop)
		if err != nil {
			return Advice{}, err
		}
		return capped.advise(&own, stop)
	}
	var a Advice
	switch {
	case res.Exact():
		a.Covered = res.Boundary.Boundary
	case res.Bounds.AtMost != nil:
		a.Covered = proto.Boundary{Boundary: *res.Bounds.AtMost}
	default:
		return a, nil
	}
	a.Cap = addMargin(a.Covered)
	return a, checkStop(stop)
}

func addMargin(b proto.Boundary) proto.Bytes {
	return quota.ForRecorded(quota.Recorded{Boundary: b}).AllocatorCap
}
