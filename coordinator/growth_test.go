package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// countGrowthSweeps returns how many sweeps a policy has started because the job had grown.
func (r *rig) countGrowthSweeps() (count int) {
	for _, s := range r.replica.View().Sweeps {
		if trigger := rollout.Trigger(s); trigger != nil && trigger.Kind == proto.TriggerGrowth {
			count++
		}
	}
	return count
}

// growAndShow gives the job larger weights, and has a team without a policy sweep a new, short length. The
// anchor of that sweep shows the growth.
func (r *rig) growAndShow(length int) {
	r.toy.weights += 1000 * proto.MiB
	r.sweepToy(toyMatrix{name: "short", axes: "seq_len: [" + describeInt(length) + "]"})
	r.restLong()
}

func TestAPolicyMeasuresAGrownJobAgain(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80]", more: "rollout: {on: new-stack, max_per_day: 1}"})
	r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [88, 96]"})
	all := lengthsBetween(64, 96, 1)

	r.growAndShow(32)
	r.wantTrusted("after the first growth", all)
	if count := r.countGrowthSweeps(); count != 2 {
		t.Errorf("%d sweeps were started, want one for each matrix", count)
	}

	r.growAndShow(24)
	r.survey("after the second growth", all)
	if count := r.countGrowthSweeps(); count != 2 || len(r.outdated()) == 0 {
		t.Errorf("%d sweeps were started although the daily limit was reached; out of date are %v", count, r.outdated())
	}
	r.wait(24 * time.Hour)
	r.restLong()
	r.wantTrusted("on the next day", all)
}

func TestASweepForGrowthStartsNoOther(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 72, 80]", more: withPolicy})
	r.toy.countWeights = func(meters *proto.Meters, weights proto.Bytes) {
		meters.Weights = &weights
		r.toy.weights += 100 * proto.MiB
	}
	r.growAndShow(32)
	started := r.countGrowthSweeps()
	for range 3 {
		r.wait(24 * time.Hour)
		r.restLong()
	}
	if count := r.countGrowthSweeps(); started == 0 || count != started {
		t.Errorf("a job that grows with every run got %d sweeps on the first day, and %d in all", started, count)
	}
}

func TestAGrownJobThatCrashesIsTriedOnce(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80]", more: withPolicy})
	r.toy.spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen >= 64 {
			crash(task, result)
		}
	}
	r.growAndShow(32)
	r.wait(24 * time.Hour)
	r.restLong()
	r.survey("after the crashes", lengthsBetween(64, 80, 1))
	if count := r.countGrowthSweeps(); count != 1 {
		t.Errorf("%d sweeps were started", count)
	}
}

func TestWithoutAPolicyTheWarningNamesTheRunAndTheCommand(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80]"})
	r.growAndShow(32)
	a, err := r.toyAnswers().quota(quota.AllDrivers, facts.Size{SeqLen: 80, Batch: 1})
	r.must(err)
	text := strings.Join(a.WarningList().Only(warning.OutOfDate).Messages(), "\n")
	run := r.replica.View().Inventory.Increases.LastGrownRun()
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
	r := newToyRig(t, sim.Driver)
	r.must(r.setMember("old", lastReleaseFormat))
	all := lengthsBetween(64, 80, 1)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80]", more: withPolicy})
	r.growAndShow(32)
	r.survey("after the growth", all)
	r.remeasureAll()
	r.wantTrusted("after --remeasure", all)
	r.removeSweep(r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [72]"}))

	var snapshot strings.Builder
	r.must(r.replica.View().WriteSnapshot(&snapshot))
	if header, _, _ := strings.Cut(snapshot.String(), "\n"); !strings.Contains(header, `"version":10`) {
		t.Errorf("the old coordinator cannot read the snapshot: %s", header)
	}
}

func TestAnUpgradedLeaderFindsGrowthThatOldRunsHaveShown(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	all := lengthsBetween(64, 80, 1)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80]"})
	r.growAndShow(32)
	asOldReleaseLeftIt := r.replica.View()
	asOldReleaseLeftIt.Inventory.Increases = nil
	asOldReleaseLeftIt.Inventory.RunsCompared = false
	r.must(r.replica.Restore(asOldReleaseLeftIt))
	r.elect()
	r.step()
	r.survey("after the upgrade", all)
	r.remeasureAll()
	r.wantTrusted("after --remeasure", all)
}
