package phasefit

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const mib = float64(proto.MiB)

// sum returns a phase from its constant and its other terms, all in MiB.
func sum(fixed float64, growing ...proto.PhaseTerm) proto.Phase {
	phase := proto.Phase{Terms: []proto.PhaseTerm{{Bytes: fixed * mib}}}
	for _, term := range growing {
		term.Bytes *= mib
		phase.Terms = append(phase.Terms, term)
	}
	return phase
}

func perToken(factor float64, power int) proto.PhaseTerm {
	return proto.PhaseTerm{Bytes: factor, BatchPower: 1, LengthPower: power}
}

// spread returns n lengths in equal ratios.
func spread(shortest, longest, n int) (lengths []int) {
	for i := range n {
		ratio := math.Pow(float64(longest)/float64(shortest), float64(i)/float64(n-1))
		lengths = append(lengths, int(math.Round(float64(shortest)*ratio)))
	}
	return slices.Compact(lengths)
}

// sampleModel returns what a memory model of a job would give.
func sampleModel(truth proto.Fit, lengths, batches []int) Job {
	job := Job{Weights: truth.Weights, Context: 600 * proto.MiB}
	for _, batch := range batches {
		for _, length := range lengths {
			bytes, i := truth.Peak(length, batch)
			job.Samples = append(job.Samples, Sample{
				SeqLen: length, Batch: batch, Bytes: proto.Bytes(bytes),
				Fixed: truth.Phases[i].Fixed(), PhaseName: truth.Phases[i].Name,
			})
		}
	}
	return job
}

func withoutModel(job Job) Job {
	for i := range job.Samples {
		job.Samples[i].Fixed = 0
	}
	return job
}

func training() proto.Fit {
	step := sum(1225)
	step.Name = "optimizer step"
	return proto.Fit{Weights: 231 * proto.MiB, Phases: []proto.Phase{step, sum(699, perToken(0.851, 1))}}
}

// drawJob draws one to three phases. Each has less fixed memory than the one before and grows faster, so that it tends
// to be the peak somewhere.
func drawJob(random *rand.Rand, longest, largestBatch int) proto.Fit {
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	weights := math.Round(between(50, 20000))
	truth := proto.Fit{Weights: proto.Bytes(weights * mib)}
	step := []int{0, 0, 0, 8, 14, 16}[random.IntN(6)]
	fixed := weights * between(1.01, 5)
	atLargest := fixed * between(0.05, 4)
	for range 1 + random.IntN(3) {
		var growing []proto.PhaseTerm
		for _, power := range random.Perm(4)[:1+random.IntN(2)] {
			term := proto.PhaseTerm{Bytes: 1, BatchPower: 1, LengthPower: power, LengthStep: step}
			term.Bytes = atLargest * between(0.2, 1) / term.At(longest, largestBatch)
			growing = append(growing, term)
		}
		truth.Phases = append(truth.Phases, sum(math.Round(fixed), growing...))
		fixed = weights + (fixed-weights)*random.Float64()
		atLargest *= between(1.5, 6)
	}
	return truth
}

func TestRandomJobsAreRecovered(t *testing.T) {
	const jobs = 150
	var withPhases [mostPhases + 1]int
	for seed := range uint64(jobs) {
		random := rand.New(rand.NewPCG(seed, 99))
		shortest := 64 + random.IntN(200)
		longest := shortest * (3 + random.IntN(14))
		batches := [][]int{{1}, {1, 2, 4, 8}, {1, 3, 10, 32}}[random.IntN(3)]
		truth := drawJob(random, longest, slices.Max(batches))
		job := sampleModel(truth, spread(shortest, longest, 96/len(batches)), batches)

		fit, tellsOverhead := Fit(job)

		withPhases[len(fit.Phases)]++
		isSimpleAndClose := len(fit.Phases) <= len(truth.Phases) && fit.MaxError <= Tolerance
		if !isSimpleAndClose || !tellsOverhead || fit.Weights != truth.Weights {
			t.Errorf("seed %d: %+v gives %+v", seed, truth, fit)
		}
		most := truth.Phases[0].Fixed()
		if len(batches) == 1 { // a term in the batch size alone is then part of the constant
			atNoLength, _ := truth.Peak(0, batches[0])
			most = proto.Bytes((1 + Tolerance) * atNoLength)
		}
		for _, phase := range fit.Phases {
			least := truth.Phases[len(truth.Phases)-1].Fixed()
			if phase.Fixed() < least || phase.Fixed() > most {
				t.Errorf("seed %d: no phase of %+v has %s of fixed memory", seed, truth, phase.Fixed())
			}
		}
		for range 200 {
			length := shortest + random.IntN(longest-shortest+1)
			batch := 1 + random.IntN(slices.Max(batches))
			got, _ := fit.Peak(length, batch)
			want, _ := truth.Peak(length, batch)
			if off := math.Abs(got/want - 1); off > 1.5*Tolerance { // a size between samples may be a little worse
				t.Errorf("seed %d: %.1f %% off at L%d B%d: %+v gives %+v", seed, 100*off, length, batch, truth, fit)
				break
			}
		}
	}
	if slices.Min(withPhases[1:]) < jobs/30 {
		t.Errorf("the jobs hardly test some number of phases: %v", withPhases[1:])
	}
}

func TestKnownShapesGetTheirOwnTerms(t *testing.T) {
	patches := proto.PhaseTerm{Bytes: 0.04, BatchPower: 1, LengthPower: 2, LengthStep: 16}
	mask := proto.PhaseTerm{Bytes: 1e-4, LengthPower: 2}
	for name, truth := range map[string]proto.Fit{
		"training":      training(),
		"patches":       {Phases: []proto.Phase{sum(95, patches, perToken(1.2e-5, 2))}},
		"a shared mask": {Phases: []proto.Phase{sum(500, perToken(0.1, 1), mask)}},
		"a fixed crop":  {Phases: []proto.Phase{sum(500, perToken(30, 0), perToken(0.1, 1))}},
		"triangles":     {Phases: []proto.Phase{sum(8000, perToken(0.2, 1), perToken(4e-3, 2), perToken(3e-5, 3))}},
	} {
		fit, _ := Fit(sampleModel(truth, spread(128, 1024, 24), []int{1, 2, 4, 8}))
		isClose := func(a, b proto.PhaseTerm) bool {
			hasSameVariable := math.Abs(a.At(1000, 3)/a.Bytes-b.At(1000, 3)/b.Bytes) < 1e-3
			return hasSameVariable && math.Abs(a.Bytes/b.Bytes-1) < 1e-3
		}
		if !slices.EqualFunc(fit.Phases, truth.Phases, func(a, b proto.Phase) bool {
			return a.Name == b.Name && slices.EqualFunc(a.Terms, b.Terms, isClose)
		}) {
			t.Errorf("%s: got %+v, want %+v", name, fit.Phases, truth.Phases)
		}
	}
}

func TestAFewHighSamplesShowNoSteps(t *testing.T) {
	for _, high := range []int{618, 692, 776} {
		job := sampleModel(training(), append(spread(32, 2048, 30), high), []int{1, 2, 3})
		for i, s := range job.Samples {
			if s.SeqLen == high && s.Batch == 1 {
				job.Samples[i].Bytes += s.Bytes / 25
			}
		}
		fit, _ := Fit(job)
		for _, phase := range fit.Phases {
			if slices.ContainsFunc(phase.Terms, func(term proto.PhaseTerm) bool { return term.LengthStep > 0 }) {
				t.Errorf("a high peak at length %d gives the phase %+v", high, phase)
			}
		}
	}
}

func TestAPhaseWithinTheToleranceIsLeftOut(t *testing.T) {
	truth := proto.Fit{Phases: []proto.Phase{sum(8032, perToken(0.4, 1)), sum(8000, perToken(0.5, 1))}}
	fit, _ := Fit(sampleModel(truth, spread(128, 1024, 24), []int{1, 2, 4, 8}))
	if len(fit.Phases) != 1 || fit.MaxError > Tolerance {
		t.Errorf("got %+v", fit)
	}
}

func TestAJobThatNoSumsFollowGetsTheClosestWithItsError(t *testing.T) {
	job := sampleModel(training(), spread(128, 1024, 24), []int{1, 2, 4, 8})
	spike := &job.Samples[40]
	spike.Bytes += spike.Bytes / 4
	fit, _ := Fit(job)
	got, _ := fit.Peak(spike.SeqLen, spike.Batch)
	if off := 1 - got/float64(spike.Bytes); fit.MaxError < off || fit.MaxError > 0.21 {
		t.Errorf("the fit is %.3f off, and says %+v", off, fit)
	}
}

func TestRunsOutweighTheGuessesOfAMemoryModel(t *testing.T) {
	truth := training()
	job := sampleModel(truth, spread(128, 1024, 24), []int{1, 2, 4, 8})
	for i := range job.Samples {
		sample := &job.Samples[i]
		sample.IsGuess = sample.Batch == 2 || (sample.SeqLen != 128 && sample.SeqLen != 1024)
		if sample.Batch == 2 {
			sample.Bytes += sample.Bytes / 10
		}
	}
	fit, _ := Fit(job)
	for _, s := range job.Samples {
		got, _ := fit.Peak(s.SeqLen, s.Batch)
		if want, _ := truth.Peak(s.SeqLen, s.Batch); math.Abs(got/want-1) > 0.002 || !fit.RunsOnly {
			t.Fatalf("got %+v", fit)
		}
	}
}

func TestWhichSizesTellOverheadFromActivations(t *testing.T) {
	truth := proto.Fit{Weights: 8000 * proto.MiB, Phases: []proto.Phase{sum(8032, perToken(0.2, 1), perToken(4e-3, 2))}}
	for name, c := range map[string]struct {
		job  Job
		want bool
	}{
		"one size":           {sampleModel(truth, []int{100}, []int{1}), false},
		"close lengths":      {sampleModel(truth, []int{100, 101, 102}, []int{1}), false},
		"two batch sizes":    {sampleModel(truth, []int{100}, []int{1, 2}), true},
		"a few runs":         {withoutModel(sampleModel(truth, spread(100, 800, 4), []int{1})), false},
		"many runs":          {withoutModel(sampleModel(truth, spread(100, 800, 9), []int{1})), true},
		"long runs":          {withoutModel(sampleModel(truth, spread(4000, 6400, 9), []int{1})), false},
		"a model, long runs": {sampleModel(truth, spread(4000, 6400, 9), []int{1}), true},
	} {
		fit, got := Fit(c.job)
		if got != c.want || fit.MaxError > Tolerance || fit.RunsOnly == c.job.hasModel() {
			t.Errorf("%s: got %t and %+v", name, got, fit)
		}
	}
}

func TestAPhaseMayHoldOnlyAPartOfTheWeights(t *testing.T) {
	truth := proto.Fit{Weights: 900 * proto.MiB, Phases: []proto.Phase{sum(900), sum(300, perToken(1, 1))}}
	fit, _ := Fit(sampleModel(truth, spread(128, 1024, 24), []int{1, 2, 4, 8}))
	if len(fit.Phases) != 2 || fit.Phases[1].Fixed() != 300*proto.MiB {
		t.Errorf("got %+v", fit)
	}
}

func TestTheOrderOfSamplesDoesNotMatter(t *testing.T) {
	job := sampleModel(training(), spread(128, 1024, 24), []int{1, 2, 4, 8})
	first, _ := Fit(job)
	slices.Reverse(job.Samples)
	if second, _ := Fit(job); !reflect.DeepEqual(first, second) {
		t.Errorf("got %+v and %+v", first, second)
	}
}

func TestNamePhase(t *testing.T) {
	for _, c := range []struct {
		peak    allocator.Peak
		weights proto.Bytes
		want    string
	}{
		{allocator.Peak{Fixed: 200, FixedRise: 200}, 100, "loading"},
		{allocator.Peak{Fixed: 500, FixedRise: 100, IsAfterWork: true}, 100, "optimizer step"},
		{allocator.Peak{Fixed: 500, FixedRise: 100, IsAfterWork: true}, 0, ""},
		{allocator.Peak{Fixed: 400, FixedRise: 10, IsAfterWork: true}, 100, ""},  // the last gradient
		{allocator.Peak{Fixed: 200, FixedRise: 100, IsAfterWork: true}, 100, ""}, // a copy of the model
	} {
		if got := NamePhase(c.peak, c.weights); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// BenchmarkFit takes the longest path: no fit is within the tolerance, so all are tried.
func BenchmarkFit(b *testing.B) {
	job := sampleModel(training(), spread(128, 1024, 24), []int{1, 2, 4, 8})
	job.Samples[40].Bytes *= 2
	job.Samples[41].IsGuess = true
	for b.Loop() {
		Fit(job)
	}
}

// As in ESMFold at short lengths, one phase grows with the length and a later one with its cube. A single sum would be
// closest with a much larger constant.
func TestOneBatchSizeDoesNotRaiseTheFixedMemory(t *testing.T) {
	const fixed = 12585
	truth := proto.Fit{Weights: 12553 * proto.MiB, Phases: []proto.Phase{
		sum(fixed, perToken(2.25, 1)),
		sum(fixed, perToken(0.95, 1), perToken(30e-6, 3)),
	}}
	for _, batch := range []int{1, 3} {
		fit, _ := Fit(sampleModel(truth, spread(122, 255, 100), []int{batch}))
		for _, phase := range fit.Phases {
			if phase.Fixed() != fixed*proto.MiB {
				t.Errorf("batch %d: %s is fixed in %+v, want %d MiB", batch, phase.Fixed(), fit, fixed)
			}
		}
	}
}
