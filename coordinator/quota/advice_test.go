package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Each loop runs out of memory at the plain loop's cap, or needs far less than it, and
// fits its own.
func TestLoopsAsPeopleWriteThem(t *testing.T) {
	a, family := carried(t)
	ask := func(loop answer.Loop) proto.Bytes {
		r, err := a.Answer(
			answer.Job{Question: question(0, 1, anyOrigin), Lengths: answer.Lengths{380, 400}, Loop: loop})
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
	plain := ask(answer.Loop{})
	keep := allocator.SeriesOptions{Keep: 12}
	if kept := ask(answer.Loop{KeepResults: 12}); fits(plain, keep) || !fits(kept, keep) {
		t.Errorf("kept results get %s, a plain loop %s", kept, plain)
	}
	if emptied := ask(answer.Loop{EmptyCache: true}); fits(emptied, allocator.SeriesOptions{KeepLast: true}) ||
		!fits(emptied, allocator.SeriesOptions{EmptyCache: true}) {
		t.Errorf("an emptied cache gets %s, a plain loop %s", emptied, plain)
	}
}
