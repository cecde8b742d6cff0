package recording

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

var seeds = flag.Uint64("seeds", 200, "how many random jobs to try")

func randomJob(random *rand.Rand) *job {
	j := &job{}
	var live []uint64
	for range 20 + random.IntN(60) {
		if random.IntN(60) == 0 {
			j.emptyCache()
		}
		if len(live) > random.IntN(10) {
			i := random.IntN(len(live))
			j.free(live[i])
			live = slices.Delete(live, i, i+1)
		} else {
			live = append(live, j.alloc(1+proto.Bytes(random.Int64N(1<<(20+4*random.IntN(4))))))
		}
	}
	return j
}

func TestALimitNeverLowersTheBoundary(t *testing.T) {
	var retried, naiveTooLow int
	for seed := range *seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		j := randomJob(random)
		conf := []string{"", "", "", expandable, "max_split_size_mb:128", "roundup_power2_divisions:4"}[seed%6]
		rec, _ := j.record(t, conf, allocator.Limit{})
		SetHints(&rec.Meta, Hints{Retries: new(0)})
		want := analyze(t, rec)
		room := int64(want.LowestPass) + random.Int64N(int64(want.NoRetry-want.LowestPass)/2+1)
		rec, res := j.record(t, conf, []allocator.Limit{{Cap: room}, {Device: room}}[random.IntN(2)])
		if rec == nil {
			continue
		}
		retried += min(1, res.Retries)
		if got := analyze(t, rec); got.Least() < want.Least() {
			t.Errorf("seed %d, %q: boundary %s under a limit, %s without", seed, conf, got.Least(), want.Least())
		}
		if naive, _ := allocator.Sweep(rec.Events, allocator.SweepOptions{}); conf == "" && naive.Boundary < int64(want.Least()) {
			naiveTooLow++
		}
		SetHints(&rec.Meta, Hints{Retries: &res.Retries})
		if got := analyze(t, rec); conf == "" && !j.emptiesCache && got.Least() != want.Least() || got.Least() < want.Least() {
			t.Errorf("seed %d: boundary %s with PyTorch's retry count, want %s", seed, got.Least(), want.Least())
		}
	}
	if retried < 50 || naiveTooLow == 0 {
		t.Errorf("the jobs are too easy: %d retried, and taking retries for empty_cache() was too low in %d", retried, naiveTooLow)
	}
}

func TestAmbiguousRelease(t *testing.T) {
	rec := read(t, "testdata/full-card.pickle")
	if res := analyze(t, rec); res.Least() != 28000*proto.MiB || !strings.Contains(strings.Join(res.Notes, ""), "assumes the worse case") {
		t.Errorf("%s, %q", res.Least(), res.Notes)
	}
	SetHints(&rec.Meta, Hints{Retries: new(0)})
	if res := analyze(t, rec); res.Least() != 20000*proto.MiB || len(res.Notes) > 0 {
		t.Errorf("without retries: %s, %q", res.Least(), res.Notes)
	}
}

func TestFleetRecordingOfAFullCard(t *testing.T) {
	rec := read(t, "testdata/full-card.pickle")
	for total, want := range map[proto.Bytes]int64{24 * proto.GiB: 28000, 80 * proto.GiB: 20000} {
		rec.Meta.DeviceTotal = total
		events, err := CorrectForFullCard(rec.Events, rec.Meta, nil)
		check(t, err)
		if got, err := allocator.Sweep(events, allocator.SweepOptions{}); got.Boundary != want<<20 {
			t.Errorf("on %s: %d MiB, %v", total, got.Boundary>>20, err)
		}
	}
}

func TestEmptyCacheIsKept(t *testing.T) {
	j := &job{}
	j.free(j.alloc(1000 * proto.MiB))
	j.emptyCache()
	j.alloc(100 * proto.MiB) // would pin the first segment
	j.alloc(950 * proto.MiB)
	rec, _ := j.record(t, "", allocator.Limit{})
	if res := analyze(t, rec); res.Least() != 1050*proto.MiB || len(res.Notes) > 0 {
		t.Errorf("%s, %q", res.Least(), res.Notes)
	}
}

func TestErrorsThatCuDNNHandledDoNotEndTheRun(t *testing.T) {
	j := &job{}
	j.alloc(100 * proto.MiB)
	j.alloc(200 * proto.MiB)
	rec, _ := j.record(t, "", allocator.Limit{})
	rec.Events = slices.Insert(rec.Events, 2, allocator.Event{Action: allocator.OOM, Size: 1 << 32})
	if analyze(t, rec).Exact() {
		t.Error("exact, though the job may have caught the error")
	}
	SetHints(&rec.Meta, Hints{HandledOOMs: true})
	if res := analyze(t, rec); !res.Exact() || res.Least() != 300*proto.MiB {
		t.Errorf("%+v", res)
	}
}
