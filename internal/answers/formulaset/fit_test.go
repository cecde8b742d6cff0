package formulaset

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// fitAllocated fits runs that take 8000 MiB of weights, 32 of workspaces, and half a MiB for each token.
func fitAllocated(t *testing.T, driver string, statedWeights int64) proto.Coefficients {
	t.Helper()
	var points []fit.Point
	for _, length := range []int{100, 200, 300, 400, 500} {
		allocated := int64(8032+length/2) << 20
		points = append(points, fit.Point{SeqLen: length, Batch: 1, Allocated: allocated, Weights: statedWeights})
	}
	return fitPoints(t, driver, points)
}

func fitPoints(t *testing.T, driver string, points []fit.Point) proto.Coefficients {
	t.Helper()
	models, err := fit.Fit(points, fit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	document, err := json.Marshal(models[0])
	if err != nil {
		t.Fatal(err)
	}
	peak := proto.Coefficients{Group: proto.Group{Driver: driver}, Model: document}
	if err := json.Unmarshal(document, &peak); err != nil {
		t.Fatal(err)
	}
	return peak
}

func reserveFor(drivers string, longest int) proto.Coefficients {
	return proto.Coefficients{
		Group:  proto.Group{Driver: drivers},
		Target: proto.TargetReserve,
		Domain: proto.Domain{SeqLen: proto.Range{100, longest}, Batch: proto.Range{1, 1}},
		Terms:  []proto.Term{{Name: "fixed", Value: 8032 * mib}, {Name: "context", Value: 700 * mib}},
	}
}

// withStored returns an allocated peak with more fields in its model.
func withStored(t *testing.T, peak proto.Coefficients, stored StoredFit) proto.Coefficients {
	t.Helper()
	model := readPeakModel(peak)
	model.StoredFit = stored
	var err error
	if peak.Model, err = json.Marshal(model); err != nil {
		t.Fatal(err)
	}
	return peak
}

func trainingFit() *proto.Fit {
	return &proto.Fit{
		Weights: 200 * proto.MiB, MaxError: 0.003,
		Domain: proto.Domain{SeqLen: proto.Range{100, 500}, Batch: proto.Range{1, 8}},
		Phases: []proto.Phase{
			{Name: "optimizer step", Terms: []proto.PhaseTerm{{Bytes: 1000 * mib}}},
			{Terms: []proto.PhaseTerm{{Bytes: 600 * mib}, {Bytes: mib, BatchPower: 1, LengthPower: 1}}},
		},
	}
}

func TestTheLinesOfAStoredFit(t *testing.T) {
	const small = "; the peak from batch 1 (lengths 100-400) to batch 4 (lengths 100-100)"
	const large = " + activations 1*B*L; the peak from batch 1 (lengths 401-500) to batch 8 (all lengths)"
	for name, c := range map[string]struct {
		change func(*proto.Fit)
		want   []string
	}{
		"two phases": {func(*proto.Fit) {}, []string{
			"200 MiB weights + 700 MiB CUDA context + the largest of 2 phases " +
				"(worst error 0.30 % against the memory model)",
			"optimizer step: 800 MiB fixed" + small,
			"phase 2: 400 MiB fixed" + large,
		}},
		"older recordings": {func(f *proto.Fit) { f.Weights = 0 }, []string{
			"700 MiB CUDA context + the largest of 2 phases (worst error 0.30 % against the memory model)",
			"optimizer step: 1000 MiB weights (not measured) and other fixed memory" + small,
			"phase 2: 600 MiB weights (not measured) and other fixed memory" + large,
		}},
		"a phase without all weights": {func(f *proto.Fit) { f.Weights = 900 * proto.MiB }, []string{
			"700 MiB CUDA context + the largest of 2 phases (worst error 0.30 % against the memory model)",
			"optimizer step: 1000 MiB weights and other fixed memory" + small,
			"phase 2: 600 MiB weights and other fixed memory" + large,
		}},
		"steps, and too few runs": {func(f *proto.Fit) {
			f.Phases = f.Phases[1:]
			f.Phases[0].Terms[1].LengthPower = 2
			f.Phases[0].Terms[1].LengthStep = 16
			f.RunsOnly = true
			f.AddSize = ChooseSizeToAdd(f.Domain)
		}, []string{
			"200 MiB weights + 1100 MiB fixed overhead + activations 1*B*floor(L/16)^2",
			"these sizes cannot tell overhead from activations: add length 50 at batch 1 to the sweep, " +
				"unless the job pads all inputs to one size",
		}},
		"steps, without a memory model": {func(f *proto.Fit) {
			f.Phases = f.Phases[1:]
			f.Phases[0].Terms[1].LengthStep = 16
			f.RunsOnly = true
		}, []string{
			"200 MiB weights + 1100 MiB fixed overhead + activations 1*B*floor(L/16) " +
				"(worst error 0.30 % against the runs, not known between them)",
		}},
		"an absurd import": {func(f *proto.Fit) { f.Phases[0].Terms[0].LengthPower = 1 << 60 }, []string{
			"8000 MiB weights + 732 MiB fixed overhead + activations 0.5*B*L",
			"these sizes cannot tell overhead from activations: add length 50 at batch 1 to the sweep, " +
				"unless the job pads all inputs to one size",
		}},
	} {
		stored := StoredFit{Fit: trainingFit(), HasNoSplit: true}
		c.change(stored.Fit)
		served := Set{withStored(t, fitAllocated(t, "1", 8000<<20), stored), reserveFor("1", 500)}.WithFit(nil)
		if got := served.Breakdown().DescribeFit(nil); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEachSideOfAJumpHasItsOwnLine(t *testing.T) {
	short := trainingFit()
	short.Phases = short.Phases[:1]
	short.Domain.SeqLen[1] = 200
	long := trainingFit()
	long.Phases = long.Phases[1:]
	long.Domain.SeqLen[0] = 201
	stored := StoredFit{Fit: trainingFit(), Sides: []proto.Fit{*short, *long}}
	served := Set{withStored(t, fitAllocated(t, "1", 8000<<20), stored), reserveFor("1", 500)}.WithFit(nil)
	want := []string{
		"200 MiB weights + 1500 MiB fixed overhead " +
			"(worst error 0.30 % against the memory model at lengths 100-200, batches 1-8)",
		"200 MiB weights + 1100 MiB fixed overhead + activations 1*B*L " +
			"(worst error 0.30 % against the memory model at lengths 201-500, batches 1-8)",
	}
	if got := served.Breakdown().DescribeFit(nil); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOneSizeAsksForAnother(t *testing.T) {
	got := Set{reserveFor("1", 100)}.WithFit(nil).Breakdown().DescribeFit(nil)
	if len(got) != 1 || !strings.Contains(got[0], "add length 50 at batch 1") {
		t.Errorf("got %q", got)
	}
}

func TestASweepOfOneLengthGetsAnotherBatchSize(t *testing.T) {
	got := ChooseSizeToAdd(proto.Domain{SeqLen: proto.Range{224, 224}, Batch: proto.Range{30, 32}})
	if *got != (proto.InputSize{SeqLen: 224, Batch: 15}) {
		t.Errorf("got %+v", got)
	}
}

func TestTheSumOfAnOlderReleaseIsOnePhase(t *testing.T) {
	const exact = " (worst error 0.00 % against the memory model)"
	weighed := fitAllocated(t, "1", 8000<<20)
	badFit := weighed
	badFit.ResidualMaxRel = 0.1
	const sum = "8000 MiB weights + 732 MiB fixed overhead + activations 0.5*B*L"
	for name, c := range map[string]struct {
		set    Set
		family []Set
		want   string
	}{
		"measured weights": {Set{weighed, reserveFor("1", 500)}, nil, sum + exact},
		"a command": {Set{fitAllocated(t, "1", 0), reserveFor("1", 500)}, nil,
			"8032 MiB weights (not measured) and other fixed memory + 700 MiB CUDA context + activations 0.5*B*L " +
				"(worst error 0.00 % against the memory model)"},
		"a narrower fit": {Set{weighed, reserveFor("1", 600)}, nil,
			sum + " (worst error 0.00 % against the memory model at lengths 100-500, batches 1-1)"},
		"several drivers":     {Set{reserveFor("1,2", 500)}, []Set{{weighed}}, sum + exact},
		"only another driver": {Set{reserveFor("2,3", 500)}, []Set{{weighed}}, ""},
		"a bad fit": {Set{badFit, reserveFor("1", 500)}, nil,
			sum + " (worst error 10.00 % against the memory model)"},
	} {
		served := c.set.WithFit(c.family)
		if got := strings.Join(served.Breakdown().DescribeFit(nil), "\n"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		last := len(served) - 1
		if served[last].Bytes(300, 1) != c.set[last].Bytes(300, 1) || c.set[last].Fit != nil {
			t.Errorf("%s: the fit has changed the formula", name)
		}
	}
}

func TestCoefficientsAreRoundedUpToFourDigits(t *testing.T) {
	for value, want := range map[float64]string{12345.6: "12346", 0.027341: "0.02735", 9.8731e-29: "9.874e-29"} {
		if got := formatRoundedUp(value); got != want {
			t.Errorf("%g is written %s, want %s", value, got, want)
		}
	}
}
