package toyfleet

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// countGrowthSweeps returns how many sweeps a policy has started because the job had grown.
func (r *Rig) countGrowthSweeps() (count int) {
	for _, s := range r.Replica.View().Sweeps {
		if trigger := rollout.Trigger(s); trigger != nil && trigger.Kind == proto.TriggerGrowth {
			count++
		}
	}
	return count
}

func TestAPolicyMeasuresAGrownJobAgain(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80]", More: "rollout: {on: new-stack, max_per_day: 1}"})
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [88, 96]"})
	all := LengthsBetween(64, 96, 1)

	r.GrowAndShow(32)
	r.WantTrusted("after the first growth", all)
	if count := r.countGrowthSweeps(); count != 2 {
		t.Errorf("%d sweeps were started, want one for each matrix", count)
	}

	r.GrowAndShow(24)
	r.Survey("after the second growth", all)
	if count := r.countGrowthSweeps(); count != 2 || len(r.Outdated()) == 0 {
		t.Errorf("%d sweeps were started although the daily limit was reached; out of date are %v", count, r.Outdated())
	}
	r.Wait(24 * time.Hour)
	r.RestLong()
	r.WantTrusted("on the next day", all)
}

func TestASweepForGrowthStartsNoOther(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 72, 80]", More: WithPolicy})
	r.Toy.CountWeights = func(meters *proto.Meters, weights proto.Bytes) {
		meters.Weights = &weights
		r.Toy.Weights += 100 * proto.MiB
	}
	r.GrowAndShow(32)
	started := r.countGrowthSweeps()
	for range 3 {
		r.Wait(24 * time.Hour)
		r.RestLong()
	}
	if count := r.countGrowthSweeps(); started == 0 || count != started {
		t.Errorf("a job that grows with every run got %d sweeps on the first day, and %d in all", started, count)
	}
}

func TestAGrownJobThatCrashesIsTriedOnce(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80]", More: WithPolicy})
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen >= 64 {
			Crash(task, result)
		}
	}
	r.GrowAndShow(32)
	r.Wait(24 * time.Hour)
	r.RestLong()
	r.Survey("after the crashes", LengthsBetween(64, 80, 1))
	if count := r.countGrowthSweeps(); count != 1 {
		t.Errorf("%d sweeps were started", count)
	}
}

func TestWithoutAPolicyTheWarningNamesTheRunAndTheCommand(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80]"})
	r.GrowAndShow(32)
	a, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: 80, Batch: 1})
	r.Must(err)
	text := strings.Join(a.WarningList().Only(warning.OutOfDate).Messages(), "\n")
	run := r.Replica.View().Inventory.Increases.LastGrownRun()
	for _, want := range []string{"run " + string(run.Task) + " showed at length 80", "matrix submit --remeasure"} {
		if !strings.Contains(text, want) {
			t.Errorf("the warning lacks %q: %q", want, text)
		}
	}
	if count := r.countGrowthSweeps(); count != 0 {
		t.Errorf("%d sweeps were started without a policy", count)
	}
}

func TestGrowthBesideACoordinatorOfTheLastRelease(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Must(r.SetMember("old", LastReleaseFormat))
	all := LengthsBetween(64, 80, 1)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80]", More: WithPolicy})
	r.GrowAndShow(32)
	r.Survey("after the growth", all)
	r.WantTrusted("after the policy's sweep", all)
	r.RemoveSweep(r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [72]"}))

	var snapshot strings.Builder
	r.Must(r.Replica.View().WriteSnapshot(&snapshot))
	header, _, _ := strings.Cut(snapshot.String(), "\n")
	if !strings.Contains(header, `"version":`+strconv.Itoa(LastReleaseFormat)) {
		t.Errorf("the old coordinator cannot read the snapshot: %s", header)
	}
}

func TestAnUpgradedLeaderFindsGrowthThatOldRunsHaveShown(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	all := LengthsBetween(64, 80, 1)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80]"})
	r.GrowAndShow(32)
	asOldReleaseLeftIt := r.Replica.View()
	asOldReleaseLeftIt.Inventory.Increases = nil
	asOldReleaseLeftIt.Inventory.RunsCompared = false
	r.Must(r.Replica.Restore(asOldReleaseLeftIt))
	r.Elect()
	r.Step()
	r.Survey("after the upgrade", all)
	r.remeasureAll()
	r.WantTrusted("after --remeasure", all)
}
