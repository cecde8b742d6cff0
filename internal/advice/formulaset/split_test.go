package formulaset

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/fit"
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

func TestLengthsCloseTogetherGiveNoSplit(t *testing.T) {
	var points []fit.Point
	for length := 1564; length <= 1576; length += 2 {
		wobble := int64(length%3) << 20
		allocated := 8032<<20 + int64(length*length)*(4000+32*int64(length)) + wobble
		points = append(points, fit.Point{SeqLen: length, Batch: 1, Allocated: allocated, Weights: 8000 << 20})
	}
	stored := fitPoints(t, "1", points)
	if earlier := (Set{stored, reserveFor("1", 1576)}).WithSplit(nil)[1]; earlier.Split == nil {
		t.Error("a fit that an earlier release has stored lost its split")
	}
	model, err := json.Marshal(FindDoubts(stored, 700*proto.MiB, 0, nil))
	if err != nil {
		t.Fatal(err)
	}
	stored.Model = model
	reserve := Set{stored, reserveFor("1", 1576)}.WithSplit(nil)[1]
	if reserve.Split != nil || !strings.Contains(strings.Join(reserve.Notes, ""), "cannot tell them apart") {
		t.Errorf("the split is %+v, with the notes %q", reserve.Split, reserve.Notes)
	}
}

func TestAMemoryModelConfirmsAnUncertainOverhead(t *testing.T) {
	peak := fitAllocated(t, "1", 8000<<20)
	for i := range peak.Terms {
		peak.Terms[i].Lo = 0
	}
	for fixed, want := range map[proto.Bytes]bool{8027 * proto.MiB: false, 8100 * proto.MiB: true} {
		doubts := FindDoubts(peak, 700*proto.MiB, 0, []proto.Bytes{8032 * proto.MiB, fixed})
		if doubts.UncertainOverhead != want {
			t.Errorf("a model with %s of fixed memory leaves %+v", fixed, doubts)
		}
	}
}

func TestAConstantBelowTheWeightsIsJudgedWithoutThem(t *testing.T) {
	fitted := proto.Term{Name: "weights", Value: 7884 * mib, Lo: 7878 * mib, Hi: 8077 * mib}
	peak := proto.Coefficients{Terms: []proto.Term{fitted}}
	for weights, want := range map[proto.Bytes]bool{0: false, 8045 * proto.MiB: true} {
		if doubts := FindDoubts(peak, 700*proto.MiB, weights, nil); doubts.UncertainOverhead != want {
			t.Errorf("weights of %s leave %+v", weights, doubts)
		}
	}
}

func TestAnOverheadsErrorIsAShareOfTheTrueAmount(t *testing.T) {
	for tooHigh, want := range map[float64]bool{35: false, 37: true} { // 37 MiB are 4.9 % of 759, but 5.1 % of 722
		fitted := proto.Term{Name: "weights", Value: 8059 * mib, Lo: (8059 - tooHigh) * mib, Hi: 8059 * mib}
		peak := proto.Coefficients{Terms: []proto.Term{fitted}}
		if doubts := FindDoubts(peak, 700*proto.MiB, 8000*proto.MiB, nil); doubts.UncertainOverhead != want {
			t.Errorf("a constant that may be %v MiB too high leaves %+v", tooHigh, doubts)
		}
	}
}

func TestBreakdownSaysOnceWhyThereIsNoSplit(t *testing.T) {
	badFit := fitAllocated(t, "1", 8000<<20)
	badFit.ResidualMaxRel = 0.1
	for _, waste := range []float64{0, 2 * wasteful} {
		reserve := reserveFor("1", 500)
		reserve.ResidualMaxRel = waste
		notes := Set{badFit, reserve, reserve}.WithSplit(nil).Breakdown().Notes
		if len(notes) != 1 || !strings.Contains(notes[0], "no single sum fits") {
			t.Errorf("a formula that is up to %v too high has the notes %q", waste, notes)
		}
	}
}

func TestFitTellsWeightsFromOverhead(t *testing.T) {
	weighed := fitAllocated(t, "1", 8000<<20)
	badFit := weighed
	badFit.ResidualMaxRel = 0.1
	const sum = "8000 MiB weights + 732 MiB fixed overhead + activations 0.5*B*L"
	for name, c := range map[string]struct {
		set    Set
		family []Set
		want   string
	}{
		"measured weights": {Set{weighed, reserveFor("1", 500)}, nil, sum + " (worst error 0.00 %)"},
		"a command": {Set{fitAllocated(t, "1", 0), reserveFor("1", 500)}, nil,
			"8032 MiB weights and other fixed memory + 700 MiB CUDA context + activations 0.5*B*L " +
				"(worst error 0.00 %)"},
		"a narrower fit": {Set{weighed, reserveFor("1", 600)}, nil,
			sum + " (worst error 0.00 % at lengths 100-500, batches 1-1)"},
		"several drivers":     {Set{reserveFor("1,2", 500)}, []Set{{weighed}}, sum + " (worst error 0.00 %)"},
		"only another driver": {Set{reserveFor("2,3", 500)}, []Set{{weighed}}, ""},
		"a bad fit":           {Set{badFit, reserveFor("1", 500)}, nil, ""},
	} {
		served := c.set.WithSplit(c.family)
		if got := served.Breakdown().DescribeFit(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		last := len(served) - 1
		if served[last].Bytes(300, 1) != c.set[last].Bytes(300, 1) || c.set[last].Split != nil {
			t.Errorf("%s: the split has changed the formula", name)
		}
	}
}
