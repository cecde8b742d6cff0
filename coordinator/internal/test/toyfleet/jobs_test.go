package toyfleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// newJobRig returns two GPUs whose small script has been swept, and its reserve.
func newJobRig(t *testing.T, memory *CardMemory, policy string) (*Rig, proto.Bytes) {
	r := NewRig(t, memory, SameDriver(2)...)
	r.Install(SmallScript)
	r.Sweep(policy)
	r.takeRuns()
	return r, r.QuotaOf(64).Reserve
}

// wantChangedOn fails unless the answer names exactly these GPUs, for a changed job.py.
func (r *Rig) wantChangedOn(gpus ...*GPU) {
	r.T.Helper()
	a := r.QuotaOf(64)
	if len(a.NotCoveredGPUs) != len(gpus) || !strings.Contains(strings.Join(a.NotCovered(), ""), "(job.py)") {
		r.T.Fatalf("the answer names %+v: %q", a.NotCoveredGPUs, a.NotCovered())
	}
	for i, g := range gpus {
		if named := a.NotCoveredGPUs[i]; named.Agent != g.ID || named.Reason != proto.UncoveredJobChanged {
			r.T.Fatalf("the answer names %+v, want %s", named, g.ID)
		}
	}
}

// wantLarger fails unless the answer is well above a reserve and names no GPU. It returns the new one.
func (r *Rig) wantLarger(small proto.Bytes) proto.Bytes {
	r.T.Helper()
	a := r.QuotaOf(64)
	if a.Reserve < small+proto.GiB || a.NotCovered() != nil {
		r.T.Fatalf("the reserve is %s, and was %s; not covered are %q", a.Reserve, small, a.NotCovered())
	}
	return a.Reserve
}

func (r *Rig) wantSweeps(want int) {
	r.T.Helper()
	if view := r.Replica.View(); len(view.Sweeps) != want {
		r.T.Fatalf("want %d sweeps: %+v", want, view.SweepList())
	}
}

// takeRuns returns the cells that the agents have run since it was last called.
func (r *Rig) takeRuns() (ran []proto.Cell) {
	for _, g := range r.GPUs {
		if g.Job != nil {
			ran = append(ran, g.Job.ran...)
			g.Job.ran = nil
		}
	}
	return ran
}

// wantFinding fails unless there is one finding about jobs and it has all these texts, or none without texts.
func (r *Rig) wantFinding(texts ...string) {
	r.T.Helper()
	found := jobstatus.Findings(r.JobStatuses())
	isMissing := func(text string) bool { return !strings.Contains(fmt.Sprint(found[0].Kind, found[0]), text) }
	if len(found) != min(1, len(texts)) || slices.ContainsFunc(texts, isMissing) {
		r.T.Fatalf("the findings are %q, want %q", found, texts)
	}
}

func (r *Rig) rollouts() []rollout.Comparison {
	return new(rollout.History).List(r.Replica.View(), r.known())
}

func TestChangedJobs(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
		"a plain submission measures an edit anew":       testPlainSubmission,
		"a harmless edit costs a run for each cell":      testHarmlessEdit,
		"a policy follows an edit and its rollback":      testEditAndRollback,
		"hosts with different copies get the largest":    testDifferentCopies,
		"an edit during a sweep mixes nothing":           testEditDuringSweep,
		"a spot check waits for a slow import":           testSlowImport,
		"a broken script starts no sweep":                testBrokenScript,
		"the daily limit holds":                          testDailyLimit,
		"an interval finds new weights":                  testInterval,
		"results of 0.7.0 get their digests in silence":  testUpgrade,
		"a variable that was ignored is measured again":  testIgnoredVariable,
		"a removed job is forgotten, by the agents, too": testRemovedJob,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testPlainSubmission(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, "")
	r.Install(LargeScript)
	r.RestLong()
	r.wantChangedOn(r.GPUs...)
	r.wantFinding("job_changed", "(job.py)", "submit the matrix rig again")
	if ran := r.takeRuns(); ran != nil {
		t.Errorf("without a policy, the fleet ran %v", ran)
	}
	id := r.Sweep("")
	r.wantLarger(small)
	r.wantFinding()
	report, _ := r.Replica.View().Report(id)
	if len(report.Copies) != 1 || report.Copies[0].Parts["file job.py"] == "" {
		t.Errorf("the sweep says that it ran %+v", report.Copies)
	}
	if rollouts := r.rollouts(); len(rollouts) != 1 || rollouts[0].After != id {
		t.Errorf("the rollouts are %+v", rollouts)
	}
}

func testHarmlessEdit(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, WithPolicy)
	before := r.Replica.View()
	r.Install(SmallScript + "# tidied")
	r.Step()
	r.wantChangedOn(r.GPUs...)
	r.wantFinding()
	r.Elect()
	r.RestLong()
	r.wantCovered("after the spot check", small)
	r.wantUntouched(before)
	if ran := r.takeRuns(); len(ran) != 2 {
		t.Errorf("the spot check ran %v", ran)
	}
}

// wantUntouched fails if there are other sweeps, cells, formulas or revisions than in an earlier view.
func (r *Rig) wantUntouched(before registry.View) {
	r.T.Helper()
	after := r.Replica.View()
	hasSameFormulas := maps.Equal(before.Coefficients, after.Coefficients) && registry.Same(before.Served, after.Served)
	if !maps.Equal(before.Sweeps, after.Sweeps) || before.Records.Len() != after.Records.Len() || !hasSameFormulas {
		r.T.Fatalf("the sweeps are %+v, after %q", after.SweepList(), jobstatus.ListRemarks(r.JobStatuses(), r.Now))
	}
}

func testEditAndRollback(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, WithPolicy)
	r.Install(LargeScript)
	r.RestLong()
	large := r.wantLarger(small)
	made := r.Replica.View().Sweeps[r.rollouts()[0].After].Rollout
	if made.Trigger.Kind != proto.TriggerNewJob || made.Job.Changed != "job.py" || r.rollouts()[0].RolledBack {
		t.Errorf("the sweep has %+v and %+v", made.Trigger, made.Job)
	}
	r.Install(SmallScript)
	r.Step()
	r.wantCovered("after the rollback", small)
	if all := r.rollouts(); len(all) != 2 || !all[0].RolledBack || !all[1].IsReturn {
		t.Errorf("after the rollback, the rollouts are %+v", all)
	}
	r.Install(LargeScript)
	r.Step()
	r.wantCovered("after the second attempt", large)
	r.RestLong()
	r.wantSweeps(2)
}

func testDifferentCopies(t *testing.T, memory *CardMemory) {
	for _, policy := range []string{"", WithPolicy} {
		r, small := newJobRig(t, memory, policy)
		r.Install(LargeScript, r.GPUs[1])
		r.Step()
		r.wantChangedOn(r.GPUs[1])
		if policy == "" {
			r.Submit(false, "")
		}
		r.RestLong()
		r.wantLarger(small)
		r.wantUnmixed()
		r.check()
		r.wantLarger(small)
	}
}

func testEditDuringSweep(t *testing.T, memory *CardMemory) {
	_, small := newJobRig(t, memory, "")
	for _, policy := range []string{"", WithPolicy} {
		r := NewRig(t, memory, SameDriver(1)...)
		r.Install(SmallScript)
		first := r.Submit(false, policy)
		r.Step()
		r.Install(LargeScript)
		r.RestLong()
		report, _ := r.Replica.View().Report(first)
		if report.Counts.Cancelled != 2 || !strings.Contains(report.Cells[0].Reason, "job.py") {
			t.Fatalf("the first sweep has %+v", report.Cells)
		}
		if policy == "" {
			r.Sweep("")
		}
		r.wantLarger(small)
		r.Install(SmallScript)
		if policy == "" {
			r.Submit(false, "")
		}
		r.RestLong()
		r.wantCovered("after the rollback", small)
		r.wantUnmixed()
	}
}

func testSlowImport(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, WithPolicy)
	setDeaf := func(deaf bool) {
		for _, g := range r.GPUs {
			g.deaf = deaf
		}
	}
	r.Install(SmallScript + "# tidied")
	setDeaf(true)
	r.RestLong()
	setDeaf(false)
	r.RestLong()
	r.wantCovered("two minutes later", small)
}

func testBrokenScript(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, WithPolicy)
	r.Install(brokenScript)
	r.Settle()
	r.wantChangedOn(r.GPUs...)
	r.wantSweeps(1)
	for range 24 * 6 {
		r.wantFinding("job_changed", "its runs fail", "forgotten")
		r.Wait(10 * time.Minute)
		r.Step()
		r.wantFinding("its runs fail")
		r.Settle()
	}
	if ran := r.takeRuns(); len(ran) > 20*4 {
		t.Errorf("a day of crashes took %d runs", len(ran))
	}
	r.Install(SmallScript + "# repaired")
	r.Settle()
	r.wantCovered("after the repair", small)
	r.wantFinding()
}

func testDailyLimit(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, "rollout: {on: new-stack, max_per_day: 1}")
	r.Install(LargeScript)
	r.RestLong()
	r.Install(SmallScript + "# written anew")
	r.RestLong()
	r.wantSweeps(3) // with the spot check, whose runs wait for the new version's sweep
	r.wantChangedOn(r.GPUs...)
	r.wantFinding("job_changed", "max_per_day")
	r.Wait(24 * time.Hour)
	r.RestLong()
	r.wantCovered("a day later", small)
}

func testInterval(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, "rollout: {on: new-stack, spot_check: 12h}")
	r.Wait(12 * time.Hour)
	r.RestLong()
	for _, g := range r.GPUs {
		g.Job.Heavy = true
	}
	r.Wait(11 * time.Hour)
	r.RestLong()
	r.wantCovered("before the next check", small)
	if ran := r.takeRuns(); len(ran) != 2 {
		t.Errorf("the first check ran %v", ran)
	}
	r.Wait(time.Hour)
	r.RestLong()
	r.wantLarger(small)
}

func testUpgrade(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(2)...)
	r.Sweep(WithPolicy)
	small := r.QuotaOf(64).Reserve
	r.Install(SmallScript, r.GPUs[0])
	for range 10 {
		r.Step()
		r.wantCovered("during the upgrade", small)
	}
	r.RestLong()
	r.wantFinding()
	r.wantSweeps(1)
	r.Install(LargeScript, r.GPUs[0])
	r.Step()
	r.wantChangedOn(r.GPUs[0])
	r.RestLong()
	r.wantUnmixed()
	if a := r.QuotaOf(64); a.Reserve < small+proto.GiB || len(a.NotCoveredGPUs) != 1 {
		t.Errorf("beside an agent of 0.7.0, the reserve is %s: %q", a.Reserve, a.NotCovered())
	}
}

func testIgnoredVariable(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, "0.0.0-virtual", "0.0.0-virtual")
	r.SweepMatrix("env", "seq_len: 64, driver: installed, env: [{}, {TORCH_COMPILE_DISABLE: '1'}]")
	wantNamed := func(when string, gpus int) {
		t.Helper()
		q := QuestionAbout(64)
		q.Env = map[string]string{"TORCH_COMPILE_DISABLE": "1"}
		a, err := r.FullAdviser().Recommend(q)
		if err != nil || len(a.NotCoveredGPUs) != gpus || r.QuotaOf(64).NotCovered() != nil {
			t.Fatalf("%s: %q, %v", when, a.NotCovered(), err)
		}
	}
	r.Install(SmallScript, r.GPUs[0])
	r.RestLong()
	wantNamed("beside an agent of 0.7.0", 2)
	r.Install(SmallScript)
	r.RestLong()
	wantNamed("after the upgrade", 0)
}

func testRemovedJob(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.RemoveSweep(r.Sweep(""))
	if jobs := r.Replica.View().Jobs.Known; len(jobs) > 0 || len(r.GPUs[0].Job.watches) > 0 {
		t.Errorf("the registry has %v, and the agent %v", jobs, r.GPUs[0].Job.watches)
	}
}
