//go:build long

package quota_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

// Results take the same memory in any order, so they get no allowance for other orders.
func TestKeptResultsGetNoMarginForOtherOrders(t *testing.T) {
	j := wholeJob{loop: answer.Loop{KeepResults: 39}, lengths: slices.Repeat([]int{300}, 40)}
	r := j.ask(t)
	if r.AllocatorCap > r.Boundary*104/100 || j.replay(t, r.AllocatorCap, 0).OOM {
		t.Errorf("a cap of %s for a boundary of %s", r.AllocatorCap, r.Boundary)
	}
}

func TestMoreJobsFitTheirCaps(t *testing.T) { replayWholeJobs(t, 1, 6) }
