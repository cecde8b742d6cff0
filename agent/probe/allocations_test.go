package probe

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// recordingOf takes the sizes of allocations, and negative ones for frees.
func recordingOf(sizes ...int64) (o Observation) {
	for _, size := range sizes {
		if size > 0 {
			o.Events = append(o.Events, allocator.Event{Action: allocator.Alloc, Size: size})
		} else {
			o.Events = append(o.Events, allocator.Event{Action: allocator.FreeRequested, Size: -size},
				allocator.Event{Action: allocator.FreeCompleted, Size: -size})
		}
	}
	return o
}

func TestOnlyTheOrderOfAdjacentFreesMakesNoDifference(t *testing.T) {
	own, builtIn := proto.Workload{Name: "mine:train"}, proto.Workload{Name: "esmfold"}
	first := recordingOf(1, 2, 3, -1, -2, 4, -3, -4)
	for _, c := range []struct {
		other  Observation
		isSame bool
	}{
		{recordingOf(1, 2, 3, -2, -1, 4, -4, -3), true},
		{recordingOf(1, 2, 3, -1, -3, 4, -2, -4), false},
		{recordingOf(1, 2, 3, -1, 4, -2, -3, -4), false},
		{recordingOf(2, 1, 3, -1, -2, 4, -3, -4), false},
	} {
		if isSame := first.DigestToStore(own) == c.other.DigestToStore(own); isSame != c.isSame {
			t.Errorf("%v: the same is %t", c.other.Events, isSame)
		}
		if first.DigestToStore(builtIn) == c.other.DigestToStore(builtIn) {
			t.Errorf("%v: a built-in workload's digest must tell any two orders apart", c.other.Events)
		}
	}
}
