package probe

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// DigestAllocations returns a digest of what a recording asked for and freed, in order, and of the segments that the
// allocator took for it. Addresses and times are left out, since they differ between equal runs. The registry holds
// it against those of all releases, so it must not change.
func (o Observation) DigestAllocations() string { return digest(o.listRequests()) }

// DigestForComparison is also the same for runs that free their tensors in another order, with nothing else in
// between. That leaves the allocator in the same state, and autocast empties its cache in the order of addresses.
func (o Observation) DigestForComparison() string {
	requests := o.listRequests()
	start := 0
	for end := range len(requests) + 1 {
		if end == len(requests) || requests[end].action != allocator.FreeRequested {
			slices.SortFunc(requests[start:end], func(a, b request) int { return cmp.Compare(a.size, b.size) })
			start = end + 1
		}
	}
	return digest(requests)
}

// request is what counts of an event.
type request struct {
	action allocator.Action
	size   uint64
}

func (o Observation) listRequests() []request {
	requests := make([]request, 0, len(o.Events))
	for _, event := range o.Events {
		if event.Action != allocator.FreeCompleted { // its place depends on when the GPU finishes
			requests = append(requests, request{event.Action, uint64(event.Size)})
		}
	}
	return requests
}

func digest(requests []request) string {
	sum := sha256.New()
	var row []byte
	for _, r := range requests {
		row = binary.LittleEndian.AppendUint64(append(row[:0], byte(r.action)), r.size)
		sum.Write(row)
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}
