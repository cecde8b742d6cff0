package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// Each loop runs out of memory at the plain loop's cap, or needs far less than it, and
// fits its own.
func TestLoopsAsPeopleWriteThem(t *testing.T) {
	a, family := carried(t)
	ask := func(loop quota.Loop) proto.Bytes {
		r, err := a.ForLoop(question(0, 1, anyOrigin), quota.Lengths{380, 400}, loop)
		if err != nil {
			t.Fatal(err)
		}
		return r.AllocatorCap
	}
	fits := func(limit proto.Bytes, o allocator.SeriesOptions) bool {
		o.Limit = int64(limit)
		r, err := family.Series(1, 0).Replay([]int{380, 400, 380, 400, 400, 380, 400, 400, 400, 400, 400, 400, 400, 400}, o)
		return err == nil && !r.OOM
	}
	plain, keep := ask(quota.Loop{}), allocator.SeriesOptions{Keep: 12}
	if kept := ask(quota.Loop{KeepResults: 12}); fits(plain, keep) || !fits(kept, keep) {
		t.Errorf("kept results get %s, a plain loop %s", kept, plain)
	}
	if emptied := ask(quota.Loop{EmptyCache: true}); fits(emptied, allocator.SeriesOptions{KeepLast: true}) || !fits(emptied, allocator.SeriesOptions{EmptyCache: true}) {
		t.Errorf("an emptied cache gets %s, a plain loop %s", emptied, plain)
	}
}
