package caching

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func sampleWithin(p *Program, o SweepOptions, budget Budget) (SearchResult, error) {
	return p.searchEachRule(o, func(b *sweeps) (SearchResult, error) {
		s, err := b.start()
		if err != nil {
			return SearchResult{}, err
		}
		return newSampler(s, budget).sample()
	})
}

// Under any budget, each quota is reported as skipped or has the full sweep's outcome.
func TestSamplerAgreesWithSweep(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, err := Compile(drawTrace(t, Settings{}, 50))
		if err != nil {
			t.Fatal(err)
		}
		if p.peakLive(&Settings{}) == 0 {
			return
		}
		o := SweepOptions{Settings: drawSettings(t), Step: 2 * mib, Ceiling: drawMiB(t, "ceiling", 0, 0, 100, 300)}
		if rapid.Bool().Draw(t, "device") {
			o.Kind, o.Overhead = SweepDevice, drawMiB(t, "overhead", 0, 3, 8)
		}
		want, errSweep := p.Sweep(o)
		replays := rapid.SampledFrom([]int{0, 6, DefaultMaxReplays}).Draw(t, "replays")
		got, err := sampleWithin(p, o, Budget{Replays: replays})
		if err := errors.Join(errSweep, err); err != nil {
			t.Fatal(err)
		}
		for quota := p.LowerBound(o); quota <= want.Uncapped.PeakReserved+40*mib; quota += o.Step {
			skipped := slices.ContainsFunc(got.Skipped, func(b Band) bool { return b.From <= quota && quota <= b.To })
			g, _ := got.At(quota)
			if w, _ := want.At(quota); !skipped && (g.Pass != w.Pass || g.Retries != w.Retries) {
				t.Fatalf("at %d: got %+v, want %+v", quota, g, w)
			}
		}
		edges := func(r SweepResult) string { return fmt.Sprint(r.Boundary, r.LowestPass, r.FailBands) }
		if got.NoRetry < want.NoRetry || got.AboveDevice != want.AboveDevice ||
			got.VerifiedUpTo() == 0 && got.Boundary != want.Boundary || len(got.Skipped) == 0 && edges(got.SweepResult) != edges(want) {
			t.Fatalf("got  %+v\nwant %+v", got, want)
		}
	})
}

// raggedProgram is a training run whose every batch has another length.
func raggedProgram(t *testing.T, steps int) *Program {
	var events []Event
	a, random := New(Settings{}, Limit{}, 0), rand.New(rand.NewPCG(1, 1))
	a.observe = func(e Event) { events = append(events, e) }
	for step := range int64(steps) {
		length := 64 + random.Int64N(100+9*step)
		var live []int32
		for _, width := range slices.Repeat([]int64{4, 2048, 6144, 32 * length, 8192}, 6) {
			id, _ := a.Malloc(8*length*width, 0)
			live = append(live, id)
		}
		for _, id := range slices.Backward(live) {
			a.Free(id)
		}
	}
	p, err := Compile(events)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestSearchKeepsToItsBudget(t *testing.T) {
	p := raggedProgram(t, 100)
	want, errSweep := p.Sweep(SweepOptions{})
	quick, errQuick := p.Search(SweepOptions{}, Budget{Replays: 20})
	full, errFull := p.Search(SweepOptions{}, Budget{Ops: 1 << 30})
	if err := errors.Join(errSweep, errQuick, errFull); err != nil {
		t.Fatal(err)
	}
	if quick.Boundary != want.Boundary || quick.Replays > 24 || quick.VerifiedUpTo() < quick.Boundary {
		t.Errorf("boundary %d, verified up to %d in %d replays; want %d", quick.Boundary, quick.VerifiedUpTo(), quick.Replays, want.Boundary)
	}
	if len(full.Skipped) > 0 || !slices.Equal(full.Map, want.Map) {
		t.Errorf("a large budget skipped %v", full.Skipped)
	}
	if _, err := p.Search(SweepOptions{Stop: func() bool { return true }}, Budget{}); !errors.Is(err, ErrStopped) {
		t.Errorf("got %v, want ErrStopped", err)
	}
}
