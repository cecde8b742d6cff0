package recording

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestShortSearchesAreMarkedAndFindTheSameBest(t *testing.T) {
	rec, _ := network{}.run(shuffledLengths(1, 60, 1)).record(t, "", allocator.Limit{})
	r, err := New(rec, nil)
	check(t, err)
	const runnerUp = expandable + ",roundup_power2_divisions:16" // only the best gets a long search
	full, err := r.Exhaustive().Compare(CompareOptions{Extra: []string{runnerUp}})
	check(t, err)
	const refusesAll = "per_process_memory_fraction:0"
	rows, err := r.Compare(CompareOptions{Extra: []string{runnerUp, refusesAll}})
	check(t, err)
	if last := rows[len(full)]; last.Setting != refusesAll || last.Error == "" || rows[0].Setting != full[0].Setting {
		t.Fatalf("best %q, want %q; last %+v", rows[0].Setting, full[0].Setting, last)
	}
	const manyPaths = "max_split_size_mb:64"
	other, err := r.WithConf(manyPaths)
	check(t, err)
	short := other.compareWith(manyPaths, Boundary{}, allocator.Budget{Replays: 4}, nil)
	sampled := 0
	for _, row := range append(rows, short) {
		if row.SampledAbove > 0 {
			sampled++
		}
		for _, want := range full {
			if want.Setting == row.Setting && (row.rank() > want.rank() || row.rank() < want.rank() && row.Prefix() == "") {
				t.Errorf("%q: %s%s, want %s", row.Setting, row.Prefix(), row.rank(), want.rank())
			}
		}
	}
	if sampled == 0 {
		t.Error("the job is too short: nothing was sampled")
	}

	quick, err := r.Compare(CompareOptions{Quick: true, Extra: []string{runnerUp}})
	check(t, err)
	if got, want := quick[0].rank(), full[0].rank(); quick[0].Bound != Estimate || got < want*99/100 || got > want*102/100 {
		t.Errorf("a quick comparison finds %s%s at best, want about %s", quick[0].Prefix(), got, want)
	}
	for _, row := range quick {
		want := full[slices.IndexFunc(full, func(c Comparison) bool { return c.Setting == row.Setting })]
		if row.Bound == AtLeast && (row.rank() > want.rank() || row.Saves > 0) || row.Bound == "" && row.Setting != "" {
			t.Errorf("%q, quickly: %s%s, want %s", row.Setting, row.Prefix(), row.rank(), want.rank())
		}
	}
}

func TestTheBestSettingSaysWhatItReservesWithoutACap(t *testing.T) {
	const cost = "without one, PyTorch then reserves 2000 MiB instead of 1000 MiB"
	for peak, isCostly := range map[proto.Bytes]bool{2000 * proto.MiB: true, 900 * proto.MiB: false} {
		row := Comparison{Setting: "max_split_size_mb:64", Saves: int64(18 * proto.MiB), PeakReserved: int64(peak)}
		row.recordedPeak = int64(1000 * proto.MiB)
		text := DescribeBest([]Comparison{row})
		if strings.HasSuffix(text, cost) != isCostly {
			t.Errorf("with a peak of %v: %s", peak, text)
		}
	}
}
