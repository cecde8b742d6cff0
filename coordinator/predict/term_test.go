package predict

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// No fit ends here. The group of the second driver waits, since it can reuse the first one's replays.
func TestSlowFitHoldsUpNoOtherSettings(t *testing.T) {
	var fits []plan.Fit
	for _, g := range []proto.Group{{Driver: "1"}, {Driver: "2"}, {Driver: "1", ChunkSize: 64}, {Driver: "1", Env: map[string]string{"A": "b"}}} {
		fits = append(fits, plan.Fit{Key: registry.KeyOf(proto.Coefficients{Group: g}), Group: g, Inputs: "cells"})
	}
	term := newBench(t).predictor().Begin(func(func()) {})
	term.Start(t.Context(), plan.Agenda{Predict: slices.Values([]plan.Replay{}), Build: slices.Values([]plan.Build{}), Fit: slices.Values(fits)})
	for i, want := range []bool{true, false, true, true} {
		if started := term.fitted[fits[i].Key].inputs != ""; started != want {
			t.Errorf("%+v has started: %t", fits[i].Group, started)
		}
	}
}

// heldFit returns a fleet whose sweep of many sizes is due for its fit.
func heldFit(t *testing.T) (*simFleet, plan.Fit) {
	f := fleetOf(t, func(int, int) int { return 30 })
	var cells []proto.Cell
	for _, length := range []int{64, 96, 128, 192, 3000} {
		for _, batch := range []int{2, 4} {
			cells = append(cells, proto.Cell{Workload: proto.Workload{Name: "my:job"}, GPU: sim.GPU, Driver: sim.Driver, SeqLen: length, Batch: batch,
				QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep})
		}
	}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Origin: proto.OriginSimulated, Cells: cells, Search: checks(0)}})
	for len(plan.Next(f.replica.View()).Fit) == 0 {
		f.round()
	}
	return f, plan.Next(f.replica.View()).Fit[0]
}

func TestAFitOfOutdatedInputsIsCancelled(t *testing.T) {
	f, current := heldFit(t)
	outdated := current
	outdated.Inputs = "earlier cells"
	var jobs []func()
	term := f.predict.Begin(func(work func()) { jobs = append(jobs, work) })
	start := func(fit plan.Fit) {
		term.Start(t.Context(), plan.Agenda{Predict: slices.Values([]plan.Replay{}), Build: slices.Values([]plan.Build{}), Fit: slices.Values([]plan.Fit{fit})})
	}
	start(outdated)
	start(current)
	jobs[0]()
	(<-term.Done())()
	if start(current); len(f.replica.View().Coefficients) > 0 || len(jobs) != 2 {
		t.Errorf("%d groups have formulas, and %d fits were started", len(f.replica.View().Coefficients), len(jobs))
	}
}

// A plan may hold an older copy of the sweep, which is no sign that the fit has added check runs.
func TestAFitThatGivesNothingIsNotRepeated(t *testing.T) {
	f, fit := heldFit(t)
	fit.Sweep = new(*f.replica.View().Sweeps["s"])
	fit.Records = fit.Records[:1]
	fit.Inputs = ""
	var jobs []func()
	term := f.predict.Begin(func(work func()) { jobs = append(jobs, work) })
	agenda := plan.Agenda{Predict: slices.Values([]plan.Replay{}), Build: slices.Values([]plan.Build{}),
		Fit: slices.Values([]plan.Fit{fit})}
	term.Start(t.Context(), agenda)
	jobs[0]()
	(<-term.Done())()
	term.Start(t.Context(), agenda)
	if len(f.replica.View().Coefficients) > 0 || len(jobs) != 1 {
		t.Errorf("%d groups have formulas, and %d fits were started", len(f.replica.View().Coefficients), len(jobs))
	}
}

func TestASlowFitCommitsADraftFirst(t *testing.T) {
	f, fit := heldFit(t)
	var replays []int
	var due []bool
	err := f.predict.fitLimits(t.Context(), fit, func(limits []proto.Coefficients, _ []registry.AddCheck) error {
		err := f.predict.commit(t.Context(), fit, limits, nil)
		replays, due = append(replays, limits[0].LimitModel().Checked.Replays), append(due, len(plan.Next(f.replica.View()).Fit) > 0)
		if limit, _ := capAt(limits, 2001, 3); limit < f.quota(2001, 3) {
			t.Errorf("commit %d gives only %s", len(due), limit)
		}
		return err
	})
	if err != nil || !slices.Equal(due, []bool{true, false}) || replays[0] >= replays[1] {
		t.Fatalf("after each commit, a fit was due: %v; replays %v; %v", due, replays, err)
	}

}
