package caching

import (
	"path/filepath"
	"testing"
	"time"
)

// TestSweepWithinItsReplays: under default settings the self-check and the map of one layout
// together execute no more than eight replays of the whole recording do, and all four layouts no
// more than sixteen. Executed steps are counted, which nothing else on the machine disturbs;
// BenchmarkSweepOfEveryTrace takes the time.
func TestSweepWithinItsReplays(t *testing.T) {
	paths, _ := filepath.Glob(traceDir + "/*.parquet")
	if len(paths) < 21 {
		t.Fatalf("found %d traces", len(paths))
	}
	for _, path := range paths {
		p := compileFile(t, path)
		for oneLayout, most := range map[bool]float64{true: 8, false: 16} {
			r, err := p.Sweep(SweepOptions{OneLayout: oneLayout})
			if ratio := float64(r.Steps) / float64(len(p.ops)); err != nil || ratio > most {
				t.Errorf("%s, one layout %t: a sweep executes as much as %.1f replays (%v)", filepath.Base(path), oneLayout, ratio, err)
			}
		}
	}
}

// TestStepsCount: what is counted is what is executed.
func TestStepsCount(t *testing.T) {
	p := plain(compileFile(t, traceDir+"/L384_B1.parquet"))
	r := p.start(Settings{}, ReplayOptions{})
	r.run(len(p.ops) / 3)
	r.run(len(p.ops))
	if r.steps != len(p.ops) {
		t.Errorf("%d steps of %d", r.steps, len(p.ops))
	}
	r = p.start(Settings{}, ReplayOptions{Limit: Limit{Cap: 9 << 30}})
	if r.run(len(p.ops)); r.oomAt < 0 || r.steps != r.at {
		t.Errorf("%d steps up to op %d", r.steps, r.at)
	}
}

// BenchmarkSweepOfEveryTrace takes the best of each side of the ratio that is
// promised: a sweep to one replay that executes every event.
func BenchmarkSweepOfEveryTrace(b *testing.B) {
	paths, _ := filepath.Glob(traceDir + "/*.parquet")
	for _, path := range paths {
		b.Run(filepath.Base(path), func(b *testing.B) {
			p := compileFile(b, path)
			whole, full, sweep := plain(p), time.Hour, time.Hour
			for b.Loop() {
				from := time.Now()
				whole.Replay(Settings{}, ReplayOptions{})
				full = min(full, time.Since(from))
				from = time.Now()
				if _, err := p.Sweep(SweepOptions{}); err != nil {
					b.Fatal(err)
				}
				sweep = min(sweep, time.Since(from))
			}
			b.ReportMetric(float64(sweep)/float64(full), "full-replays")
			b.ReportMetric(float64(sweep.Microseconds())/1e3, "ms/sweep")
		})
	}
}
