//go:build nightly && long

package quota_test

import (
	"flag"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

var lower = flag.Bool("lower", false, "with -v, print how many nights fail under lower quotas")

// TestNightsAtTheStreamsQuota is what the margin of a stream rests on: replays of
// orders that the answer has not seen.
func TestNightsAtTheStreamsQuota(t *testing.T) {
	const nights = 20
	a, family := carried(t)
	for _, c := range []struct {
		lengths string
		order   answer.Order
		edit    func(*answer.Question)
	}{
		{"60..384", answer.AnyOrder, anyOrigin}, {"60..384", answer.LongestFirst, anyOrigin},
		{"60..384", answer.AnyOrder, expandable},
		{"100..700", answer.AnyOrder, anyOrigin}, {"300..512", answer.AnyOrder, chunk64},
	} {
		lengths, _ := answer.ParseLengths(c.lengths)
		q := question(lengths[len(lengths)-1], 1, anyOrigin, c.edit)
		one, _ := a.Recommend(q)
		r, err := a.Answer(answer.Job{Question: q, Lengths: lengths, Loop: answer.Loop{Order: c.order}})
		if err != nil {
			t.Fatal(err)
		}
		failed := failingNights(t, family, r, r.Quota, nights)
		if failed > 0 {
			t.Errorf("%s, %s: %d nights fail at %s", c.lengths, c.order, failed, r.Quota)
		}
		if *lower {
			t.Logf("%s, %s, chunk %d, %v: of %d replayed nights %d fail at the longest input's %s, %d without a margin at %s, %d at %s", c.lengths, c.order, q.ChunkSize, q.Env,
				nights, failingNights(t, family, r, one.Quota, nights), one.Quota,
				failingNights(t, family, r, r.Boundary, nights), r.Boundary, failed, r.Quota)
		}
	}
}
