package caching

import (
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func describeEdges(r SweepResult) string {
	return fmt.Sprint(r.Boundary, r.LowestPass, r.NoRetry, r.FailBands, r.AboveDevice)
}

func drawLoopOrTrace(t *rapid.T) *Program {
	var events []Event
	if rapid.Bool().Draw(t, "loop") {
		events = drawLoop(t)
	} else {
		events = drawTrace(t, Settings{}, 150)
	}
	p, err := Compile(events)
	if err != nil {
		t.Fatal(err)
	}
	p.synthetic = true // a loop has made-up addresses
	return p
}

// drawCostlySweep returns options under which a sweep has many paths.
func drawCostlySweep(t *rapid.T) SweepOptions {
	o := SweepOptions{Settings: drawSettings(t), Ceiling: drawMiB(t, "ceiling", 0, 300, 700)}
	if o.Settings.GCThreshold == 0 || o.Settings.Expandable {
		o.Settings.MaxSplit = drawMiB(t, "max split", 20, 21, 32)
	}
	o.Settings.MaxNonSplit = drawMiB(t, "max non-split", 0, 24, 64)
	if rapid.Bool().Draw(t, "device") {
		o.Kind = SweepDevice
		o.Overhead = drawMiB(t, "overhead", 0, 3)
	}
	return o
}

// compareWithFullSweep fails unless the sweeps that skip safe quotas find the same edges as one that skips none. It
// reports whether skipping saved a replay.
func compareWithFullSweep(t *rapid.T, p *Program, o SweepOptions) (isShorter bool) {
	want, errAll := p.Sweep(o)
	o.SkipSafe = true
	got, errSafe := p.Sweep(o)
	o.Step = RoundLarge
	sampled, errSampled := sampleWithin(p, o, Budget{Replays: DefaultMaxReplays})
	if err := errors.Join(errAll, errSafe, errSampled); err != nil {
		t.Fatal(err)
	}
	if !o.Settings.Expandable { // a sample gives only an upper bound
		sampled.NoRetry = min(sampled.NoRetry, want.NoRetry)
	}
	for _, r := range []SweepResult{got, sampled.SweepResult} {
		if describeEdges(r) != describeEdges(want) {
			t.Fatalf("got %s, want %s", describeEdges(r), describeEdges(want))
		}
	}
	o.BoundaryOnly = true
	if quick, err := p.Sweep(o); err != nil || quick.Boundary != want.Boundary {
		t.Fatalf("the boundary alone is %d (%v), want %d", quick.Boundary, err, want.Boundary)
	}
	return got.Replays < want.Replays
}

func TestSkippingSafeQuotasChangesNoEdge(t *testing.T) {
	// Only about one sweep in a hundred skips quotas under expandable segments, and every seed must have some.
	const sweepsPerCheck = 20
	shortened := map[bool]int{}
	rapid.Check(t, func(t *rapid.T) {
		for range sweepsPerCheck {
			p := drawLoopOrTrace(t)
			if p.peakLive(&Settings{}) == 0 {
				continue
			}
			o := drawCostlySweep(t)
			if compareWithFullSweep(t, p, o) {
				shortened[o.Settings.Expandable]++
			}
		}
	})
	if len(shortened) < 2 {
		t.Errorf("quotas were skipped in %v sweeps, want some with and some without expandable segments", shortened)
	}
}

// The boundaries are those of sweeps that skipped nothing, and took up to 9,604 replays.
func TestCostlySettingsTakeFewReplays(t *testing.T) {
	p := compileFile(t, traceDir+"/L384_B1.parquet")
	for _, c := range []struct {
		settings Settings
		boundary int64
		replays  int
	}{
		{Settings{Expandable: true, MaxSplit: 128 * mib}, 10656 * mib, 150},
		{Settings{GCThreshold: 0.6}, 10844 * mib, 100},
		{Settings{GCThreshold: 0.6, MaxSplit: 64 * mib}, 10742 * mib, 10},
		{Settings{GCThreshold: 0.6, Expandable: true}, 10602 * mib, 30},
	} {
		r, err := p.Sweep(SweepOptions{Settings: c.settings, OneLayout: true, SkipSafe: true})
		if err != nil || r.Boundary != c.boundary || r.Replays > c.replays {
			t.Errorf("%+v: boundary %d MiB in %d replays (%v)", c.settings, r.Boundary/mib, r.Replays, err)
		}
	}
}

func TestHeadroomLeavesOutHighThresholds(t *testing.T) {
	p := compileFile(t, traceDir+"/L384_B1.parquet")
	r, err := p.Sweep(SweepOptions{Settings: Settings{GCThreshold: 0.6}, OneLayout: true, Headroom: 0.15})
	if err != nil || r.Boundary != 10844*mib || r.Replays > 40 {
		t.Errorf("boundary %d MiB in %d replays (%v)", r.Boundary/mib, r.Replays, err)
	}
}

func TestSearchVerifiesQuotasNearTheBoundary(t *testing.T) {
	p := compileFile(t, "../../testdata/other/gpt2_train_L512_B8.parquet")
	o := SweepOptions{Settings: Settings{Expandable: true, MaxSplit: 128 * mib}, SkipSafe: true}
	r, err := p.Search(o, Budget{Verify: 0.01})
	if err != nil {
		t.Fatal(err)
	}
	if r.Boundary != 16028*mib || r.VerifiedUpTo() < r.Boundary*1009/1000 {
		t.Errorf("boundary %d MiB, verified up to %d MiB", r.Boundary/mib, r.VerifiedUpTo()/mib)
	}
	if r.Skipped[0].From < r.Boundary || r.LowestPass != 16000*mib {
		t.Errorf("lowest pass %d MiB, skipped %v", r.LowestPass/mib, r.Skipped)
	}
}
