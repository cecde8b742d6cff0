package phasefit

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestEachSideOfAStepGetsAFitOfItsOwn(t *testing.T) {
	batches := []int{2, 4, 8}
	short := proto.Fit{Phases: []proto.Phase{sum(240, perToken(0.07, 1))}}
	long := proto.Fit{Phases: []proto.Phase{sum(240, perToken(0.15, 1), perToken(0.00004, 2))}}
	job := sampleModel(short, spread(512, 704, 6), batches)
	job.Samples = append(job.Samples, sampleModel(long, spread(705, 4096, 12), batches).Samples...)
	domains := []proto.Domain{
		{SeqLen: proto.Range{512, 704}, Batch: proto.Range{2, 8}},
		{SeqLen: proto.Range{705, 4096}, Batch: proto.Range{2, 8}},
	}
	whole, _ := Fit(job)
	sides := FitSides(job, domains, whole)
	if whole.MaxError <= Tolerance || len(sides) != 2 {
		t.Fatalf("got %+v, with the sides %+v", whole, sides)
	}
	for i, side := range sides {
		if side.Domain != domains[i] || side.MaxError > negligibleError || len(side.Phases) != 1 {
			t.Errorf("side %d is %+v", i, side)
		}
	}

	job = sampleModel(long, spread(512, 4096, 40), batches)
	whole, _ = Fit(job)
	if sides := FitSides(job, domains, whole); sides != nil {
		t.Errorf("a job that one sum follows gets the sides %+v", sides)
	}
}

func TestOneBatchSizeGivesNoTermInTheBatchAlone(t *testing.T) {
	truth := proto.Fit{Phases: []proto.Phase{sum(8000, perToken(0.05, 1), perToken(0.005, 2))}}
	job := sampleModel(truth, spread(60, 900, 40), []int{1})
	for i := range job.Samples { // as if a tensor had a constant part
		job.Samples[i].Fixed -= 5 * proto.MiB
	}
	fit, _ := Fit(job)
	isBatchAlone := func(term proto.PhaseTerm) bool { return term.BatchPower > 0 && term.LengthPower == 0 }
	if len(fit.Phases) != 1 || slices.ContainsFunc(fit.Phases[0].Terms, isBatchAlone) {
		t.Errorf("got %+v", fit)
	}
}
