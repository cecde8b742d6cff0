package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestNoReplayedCacheOutgrowsTheCard(t *testing.T) {
	const card = 2000 * proto.MiB
	const pair = expandable + ",max_split_size_mb:64"
	var j job
	for size := 600 * proto.MiB; size > 200*proto.MiB; size -= 40 * proto.MiB {
		brief := j.alloc(size)
		j.alloc(30 * proto.MiB)
		j.free(brief)
	}
	rec, _ := j.record(t, "", allocator.Limit{})
	_, unlimited := j.record(t, pair, allocator.Limit{})
	if unlimited.PeakReserved <= int64(card) {
		t.Fatalf("the job's cache only grows to %d", unlimited.PeakReserved)
	}
	rec.Meta.DeviceTotal = card
	recorded, err := New(rec, nil)
	check(t, err)
	r, err := recorded.WithConf(pair)
	check(t, err)
	for _, quota := range []proto.Bytes{0, 2 * card} {
		got, err := r.Replay(quota, nil)
		check(t, err)
		if got.Outcome != Fits || got.PeakRes > int64(card) || got.Retries == 0 {
			t.Errorf("under a quota of %s: %+v", quota, got)
		}
	}
	for _, quick := range []bool{false, true} {
		rows, err := recorded.Compare(CompareOptions{Quick: quick, Extra: []string{pair}})
		check(t, err)
		for _, row := range rows {
			if row.NoRetry > card || row.PeakReserved > int64(card) {
				t.Errorf("%q: no-retry %s, peak %d", row.Setting, row.NoRetry, row.PeakReserved)
			}
		}
	}
}
