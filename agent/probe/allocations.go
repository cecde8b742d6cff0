package probe

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// DigestToStore returns the digest of a recording's Evidence.Allocations. That of a built-in workload keeps the order
// of all frees, since spot checks hold it against the recordings of earlier releases.
func (o Observation) DigestToStore(w proto.Workload) string {
	if w.IsUsersOwn() {
		return o.DigestAllocations()
	}
	return digest(o.listRequests())
}

// DigestAllocations returns a digest of what a run asked for and freed, in order, and of the segments that the
// allocator took for it. It leaves out what differs between equal runs: addresses, times, and the order of frees with
// nothing else in between. That leaves the allocator in the same state, and autocast frees by address.
func (o Observation) DigestAllocations() string {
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
