package fit

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// irregularRuns returns runs whose peaks grow with noise, and may fall, jump, be repeated or lack a kind of peak.
func irregularRuns(rng *rand.Rand, lengths int) (points []Point) {
	batches := []int{1, 2, 4}[:1+rng.IntN(3)]
	noise := []float64{0, 0.002, 0.05}[rng.IntN(3)]
	changeAt := rng.IntN(2 * lengths)
	change := []float64{0.3, 0.6, 0.92, 1.5}[rng.IntN(4)]
	for _, batch := range batches {
		for i := range lengths {
			seqLen := (i + 1) * 4000 / lengths
			peak := 2e9 + 3e3*float64(batch*seqLen*seqLen)
			if i >= changeAt {
				peak *= change
			}
			for range 1 + rng.IntN(2) {
				points = append(points, noisyRun(rng, Point{SeqLen: seqLen, Batch: batch}, peak, noise))
			}
		}
	}
	return points
}

func noisyRun(rng *rand.Rand, p Point, peak, noise float64) Point {
	peak *= math.Exp(noise * rng.NormFloat64())
	if noise > 0 && rng.IntN(40) == 0 {
		peak *= 1 + rng.Float64()
	}
	p.Allocated = int64(peak)
	p.Reserved = int64(peak * (1.05 + 4*noise*rng.Float64()))
	p.Process = p.Reserved + 700*mib
	if rng.IntN(20) == 0 {
		p.Reserved = 0
		p.Process = 0
	}
	return p
}

// asOfRelease080 returns a model with only what release 0.8.0 stored.
func asOfRelease080(m Model) Model {
	m.Measured = spread(m.Measured, 32)
	m.Others = nil
	m.Unlisted = nil
	return m
}

func termsOnly(m Model) Model {
	return Model{Target: m.Target, Terms: m.Terms, Domain: m.Domain, ResidualMaxRel: m.ResidualMaxRel}
}

func storeAndLoad(t *testing.T, m Model) (loaded Model) {
	t.Helper()
	text, err := json.Marshal(m)
	if err := errors.Join(err, json.Unmarshal(text, &loaded), loaded.Validate()); err != nil {
		t.Fatal(err)
	}
	return loaded
}

// checkCovers fails unless the interval and the quota of the highest risk reach the peak.
func checkCovers(t *testing.T, form string, m Model, p Point, peak int64) {
	t.Helper()
	said := m.Predict(p.SeqLen, p.Batch)
	q, err := m.QuotaFor(p.SeqLen, p.Batch, 0.5)
	if err != nil && !errors.Is(err, ErrOutside) {
		t.Fatal(err)
	}
	if min(said.Hi, q.Bytes) < peak {
		t.Fatalf("%s: L%d B%d took %d bytes of %s memory, but gets %+v and a quota of %d",
			form, p.SeqLen, p.Batch, peak, m.Target, said, q.Bytes)
	}
	if said.Lo > said.Value || said.Value > said.Hi {
		t.Fatalf("%s: L%d B%d gets the disordered interval %+v", form, p.SeqLen, p.Batch, said)
	}
}

func TestNoAnswerIsBelowARun(t *testing.T) {
	lengths := append(slices.Repeat([]int{3, 4, 5, 8, 20}, 8), 100)
	for seed, count := range lengths {
		points := irregularRuns(rand.New(rand.NewPCG(uint64(seed), 83)), count)
		for _, m := range mustFit(t, points) {
			stored := storeAndLoad(t, m)
			old := storeAndLoad(t, asOfRelease080(m))
			for _, p := range points {
				checkCovers(t, "as fitted", stored, p, p.leastPeak(m.Target))
				checkCovers(t, "as release 0.8.0 stored it", old, p, p.peak(m.Target))
				if m.Domain.Contains(p.SeqLen, p.Batch) {
					checkCovers(t, "terms only", termsOnly(m), p, p.peak(m.Target))
				}
			}
		}
	}
}

func TestVeryManyRunsAreCoveredByShortLists(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 83))
	var fitted, leftOut []Point
	for seqLen := 1; seqLen <= 800; seqLen++ {
		peak := 2e9 + 3e6*float64(seqLen)
		fitted = append(fitted, noisyRun(rng, Point{SeqLen: seqLen, Batch: 1}, peak, 0.02))
		leftOut = append(leftOut, noisyRun(rng, Point{SeqLen: seqLen, Batch: 2}, 3*peak, 0.02))
	}
	m := storeAndLoad(t, mustFit(t, fitted)[0].Covering(leftOut))
	if len(m.Measured) > mostMeasured || len(m.Others) > mostMeasured {
		t.Errorf("the model lists %d and %d runs", len(m.Measured), len(m.Others))
	}
	for _, p := range append(fitted, leftOut...) {
		checkCovers(t, "many runs", m, p, p.Allocated)
	}
}

func fitPeaks(t *testing.T, gibByLength map[int]float64) Model {
	t.Helper()
	var points []Point
	for seqLen, peak := range gibByLength {
		points = append(points, Point{SeqLen: seqLen, Batch: 1, Reserved: int64(peak * 1024 * mib)})
	}
	return mustFit(t, points)[0]
}

func TestPeaksThatFall(t *testing.T) {
	// Up to length 1600 the job takes 2 GiB + 20 GiB * (length/1000)^2.
	m := fitPeaks(t, map[int]float64{400: 5.2, 800: 14.8, 1600: 53.2, 2400: 45.4, 3200: 61.5})
	for _, c := range []struct {
		seqLen      int
		least, most float64
		warning     string
	}{
		{1599, 53.1, 56, "misses"},
		{1600, 53.2, 56, "misses"},
		{2000, 82, 90, "fall between 53.20 GiB at L1600 B1 and 45.40 GiB at L2400 B1"},
		{2400, 53.2, 56, "misses"},
	} {
		bound := float64(m.Predict(c.seqLen, 1).Hi+1) / (1024 * mib)
		if bound < c.least || bound > c.most {
			t.Errorf("length %d: at most %.1f GiB, want %v to %v", c.seqLen, bound, c.least, c.most)
		}
		if warning := m.Warning(c.seqLen, 1); !strings.Contains(warning, c.warning) {
			t.Errorf("length %d: warning %q, want %q", c.seqLen, warning, c.warning)
		}
	}
	if got := m.Predict(1600, 1).Value; got != m.Measured[2].Hi {
		t.Errorf("%d bytes are expected where %d were measured", got, m.Measured[2].Hi)
	}
}

func TestAFallBetweenRunsThatStillGrow(t *testing.T) {
	m := fitPeaks(t, map[int]float64{400: 5.2, 800: 14.8, 1600: 53.2, 3200: 61.5})
	if bound := m.Predict(2000, 1).Hi; bound < 82<<30 || m.IsInFall(1200, 1) {
		t.Errorf("length 2000 takes at most %d bytes; length 1200: %s", bound, m.Warning(1200, 1))
	}
}

func TestWarningNamesARunThatFailed(t *testing.T) {
	m := fitPeaks(t, map[int]float64{100: 2, 200: 3, 400: 5, 800: 9}).WithFailures([]Size{{1000, 1}, {300, 1}})
	for seqLen, want := range map[int]string{250: "", 350: "length 300 ", 500: "", 1200: "length 1000 "} {
		got := m.Warning(seqLen, 1)
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("length %d: warning %q, want %q", seqLen, got, want)
		}
	}
}
