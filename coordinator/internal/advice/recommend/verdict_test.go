package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCheckRunsJudgeAModelThatIsTooHigh(t *testing.T) {
	// The toy job needs 300 MiB, 1 MiB for each token and 4 KiB for each pair of them.
	needAt := func(length int) int { return 300 + length + length*length/256 }
	for name, c := range map[string]struct {
		runs, capPercent int
		basis            answer.Basis
		upperBound       bool
	}{
		"exact":                       {6, 106, answer.BasisProgram, false},
		"a little too high":           {6, 120, answer.BasisProgram, true},
		"far too high":                {6, 190, answer.BasisNeighbour, false},
		"far too high, but few tests": {5, 190, answer.BasisProgram, true},
	} {
		records := []*registry.Record{
			cell(64, 1, recorded(700), certified(needAt(64))),
			cell(256, 1, recorded(700), certified(needAt(256))),
		}
		for _, length := range []int{96, 128, 160, 192, 224, 240}[:c.runs] {
			toy, _ := withModels(fleetOf(records[:2]...)).Answer(job(length, 1))
			need := int(toy.Boundary / mib)
			records = append(records, cell(length, 1, recorded(700), predicted(need),
				settled(proto.CellPredicted, need), checked(1, need*c.capPercent/100)))
		}
		r, err := withModels(fleetOf(records...)).Answer(job(200, 1))
		if err != nil || r.Basis != c.basis || r.UpperBound != c.upperBound {
			t.Errorf("%s: the basis is %s, an upper bound: %t, %v", name, r.Basis, r.UpperBound, err)
		}
		if need := bytesOf(needAt(200)); r.Quota < need || r.Quota > need*125/100 {
			t.Errorf("%s: a cap of %s for %s", name, r.Quota, need)
		}
	}
}

// Between runs that rise in steps, an estimate is all that the next larger run needed. That is no better than a model.
func TestAModelThatIsTooHighIsKeptWhereTheRunsRiseInSteps(t *testing.T) {
	withStepAfter128 := func(length int) recordEdit {
		tensors := 300 + length
		if length > 128 {
			tensors += 150
		}
		return lastRun(func(run *registry.Run) { run.Meters.PeakAllocated = new(bytesOf(tensors)) })
	}

	records := []*registry.Record{
		cell(64, 1, recorded(700), withStepAfter128(64), certified(380)),
		cell(256, 1, recorded(700), withStepAfter128(256), certified(812)),
	}
	for _, length := range []int{96, 128, 160, 192, 224, 240} {
		toy, _ := withModels(fleetOf(records[:2]...)).Answer(job(length, 1))
		need := int(toy.Boundary / mib)
		records = append(records, cell(length, 1, recorded(700), withStepAfter128(length), predicted(need),
			settled(proto.CellPredicted, need), checked(1, need*190/100)))
	}

	r, err := withModels(fleetOf(records...)).Answer(job(200, 1))
	if err != nil || r.Basis != answer.BasisProgram {
		t.Errorf("the basis is %s, with the margins %v and the error %v", r.Basis, r.Margins, err)
	}
}
