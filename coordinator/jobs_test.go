package coordinator

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// newJobRig returns two GPUs whose small script has been swept, and its reserve.
func newJobRig(t *testing.T, memory *cardMemory, policy string) (*rig, proto.Bytes) {
	r := newRig(t, memory, sameDriver(2)...)
	r.install(smallScript)
	r.sweep(policy)
	r.takeRuns()
	return r, r.quotaOf(64).Card
}

// wantChangedOn fails unless the answer names exactly these GPUs, for a changed job.py.
func (r *rig) wantChangedOn(gpus ...*rigGPU) {
	r.t.Helper()
	a := r.quotaOf(64)
	if len(a.NotCoveredGPUs) != len(gpus) || !strings.Contains(strings.Join(a.NotCovered, ""), "(job.py)") {
		r.t.Fatalf("the answer names %+v: %q", a.NotCoveredGPUs, a.NotCovered)
	}
	for i, g := range gpus {
		if named := a.NotCoveredGPUs[i]; named.Agent != g.id || named.Reason != proto.UncoveredJobChanged {
			r.t.Fatalf("the answer names %+v, want %s", named, g.id)
		}
	}
}

// wantLarger fails unless the answer is well above a reserve and names no GPU. It returns the new one.
func (r *rig) wantLarger(small proto.Bytes) proto.Bytes {
	r.t.Helper()
	a := r.quotaOf(64)
	if a.Card < small+proto.GiB || a.NotCovered != nil {
		r.t.Fatalf("the reserve is %s, and was %s; not covered are %q", a.Card, small, a.NotCovered)
	}
	return a.Card
}

func (r *rig) wantSweeps(want int) {
	r.t.Helper()
	if view := r.replica.View(); len(view.Sweeps) != want {
		r.t.Fatalf("want %d sweeps: %+v", want, view.SweepList())
	}
}

// takeRuns returns the cells that the agents have run since it was last called.
func (r *rig) takeRuns() (ran []proto.Cell) {
	for _, g := range r.gpus {
		if g.job != nil {
			ran = append(ran, g.job.ran...)
			g.job.ran = nil
		}
	}
	return ran
}

func (r *rig) describeFleet() jobstatus.Fleet {
	online, _ := r.Agents(r.t.Context())
	survey := jobchange.NewSurvey(r.replica.View())
	return jobstatus.Fleet{Survey: survey, Policies: &rollout.Policies{}, Online: online, Now: r.now}
}

func (r *rig) jobStatuses() []jobstatus.Status { return jobstatus.List(r.describeFleet()) }

// wantFinding fails unless there is one finding about jobs and it has all these texts, or none without texts.
func (r *rig) wantFinding(texts ...string) {
	r.t.Helper()
	found := jobstatus.Findings(r.jobStatuses())
	isMissing := func(text string) bool { return !strings.Contains(fmt.Sprint(found[0].Kind, found[0]), text) }
	if len(found) != min(1, len(texts)) || slices.ContainsFunc(texts, isMissing) {
		r.t.Fatalf("the findings are %q, want %q", found, texts)
	}
}

func (r *rig) rollouts() []rollout.Comparison {
	return new(rollout.History).List(r.replica.View(), r.known())
}

func TestChangedJobs(t *testing.T) {
	t.Parallel()
	memory := newCardMemory()
	for name, test := range map[string]func(*testing.T, *cardMemory){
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
		"a cluster with an older coordinator sweeps on":  testMixedCoordinators,
		"a variable that was ignored is measured again":  testIgnoredVariable,
		"a removed job is forgotten, by the agents, too": testRemovedJob,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testPlainSubmission(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, "")
	r.install(largeScript)
	r.restLong()
	r.wantChangedOn(r.gpus...)
	if found := rollout.FindChangedJobs(r.replica.View(), r.now); len(found) != 1 || found[0].Changed != "job.py" {
		t.Errorf("the changed jobs are %+v", found)
	}
	r.wantFinding("job_changed", "(job.py)", "submit the matrix rig again")
	if ran := r.takeRuns(); ran != nil {
		t.Errorf("without a policy, the fleet ran %v", ran)
	}
	id := r.sweep("")
	r.wantLarger(small)
	r.wantFinding()
	report, _ := r.replica.View().Report(id)
	if len(report.Copies) != 1 || report.Copies[0].Parts["file job.py"] == "" {
		t.Errorf("the sweep says that it ran %+v", report.Copies)
	}
	if rollouts := r.rollouts(); len(rollouts) != 1 || rollouts[0].After != id {
		t.Errorf("the rollouts are %+v", rollouts)
	}
	if found := rollout.FindChangedJobs(r.replica.View(), r.now); found != nil {
		t.Errorf("after the sweep, the changed jobs are %+v", found)
	}
}

func testHarmlessEdit(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, withPolicy)
	before := r.replica.View()
	r.install(smallScript + "# tidied")
	r.step()
	r.wantChangedOn(r.gpus...)
	r.wantFinding()
	r.elect()
	r.restLong()
	r.wantCovered("after the spot check", small)
	r.wantUntouched(before)
	if ran := r.takeRuns(); len(ran) != 2 {
		t.Errorf("the spot check ran %v", ran)
	}
}

// wantUntouched fails if there are other sweeps, cells, formulas or revisions than in an earlier view.
func (r *rig) wantUntouched(before registry.View) {
	r.t.Helper()
	after := r.replica.View()
	hasSameFormulas := maps.Equal(before.Coefficients, after.Coefficients) && registry.Same(before.Served, after.Served)
	if !maps.Equal(before.Sweeps, after.Sweeps) || before.Records.Len() != after.Records.Len() || !hasSameFormulas {
		r.t.Fatalf("the sweeps are %+v, after %q", after.SweepList(), jobstatus.ListRemarks(r.jobStatuses(), r.now))
	}
}

func testEditAndRollback(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, withPolicy)
	r.install(largeScript)
	r.restLong()
	large := r.wantLarger(small)
	made := r.replica.View().Sweeps[r.rollouts()[0].After].Rollout
	if made.Trigger.Kind != proto.TriggerNewJob || made.Job.Changed != "job.py" || r.rollouts()[0].RolledBack {
		t.Errorf("the sweep has %+v and %+v", made.Trigger, made.Job)
	}
	r.install(smallScript)
	r.step()
	r.wantCovered("after the rollback", small)
	if all := r.rollouts(); len(all) != 2 || !all[0].RolledBack || !all[1].IsReturn {
		t.Errorf("after the rollback, the rollouts are %+v", all)
	}
	r.install(largeScript)
	r.step()
	r.wantCovered("after the second attempt", large)
	r.restLong()
	r.wantSweeps(2)
}

func testDifferentCopies(t *testing.T, memory *cardMemory) {
	for _, policy := range []string{"", withPolicy} {
		r, small := newJobRig(t, memory, policy)
		r.install(largeScript, r.gpus[1])
		r.step()
		r.wantChangedOn(r.gpus[1])
		if policy == "" {
			r.submit(false, "")
		}
		r.restLong()
		r.wantLarger(small)
		r.wantUnmixed()
		r.check()
		r.wantLarger(small)
	}
}

func testEditDuringSweep(t *testing.T, memory *cardMemory) {
	_, small := newJobRig(t, memory, "")
	for _, policy := range []string{"", withPolicy} {
		r := newRig(t, memory, sameDriver(1)...)
		r.install(smallScript)
		first := r.submit(false, policy)
		r.step()
		r.install(largeScript)
		r.restLong()
		report, _ := r.replica.View().Report(first)
		if report.Counts.Cancelled != 2 || !strings.Contains(report.Cells[0].Reason, "job.py") {
			t.Fatalf("the first sweep has %+v", report.Cells)
		}
		if policy == "" {
			r.sweep("")
		}
		r.wantLarger(small)
		r.install(smallScript)
		if policy == "" {
			r.submit(false, "")
		}
		r.restLong()
		r.wantCovered("after the rollback", small)
		r.wantUnmixed()
	}
}

func testSlowImport(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, withPolicy)
	setDeaf := func(deaf bool) {
		for _, g := range r.gpus {
			g.deaf = deaf
		}
	}
	r.install(smallScript + "# tidied")
	setDeaf(true)
	r.restLong()
	setDeaf(false)
	r.restLong()
	r.wantCovered("two minutes later", small)
}

func testBrokenScript(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, withPolicy)
	r.install(brokenScript)
	r.settle()
	r.wantChangedOn(r.gpus...)
	r.wantSweeps(1)
	for range 24 * 6 {
		r.wantFinding("job_changed", "its runs fail", "forgotten")
		r.wait(10 * time.Minute)
		r.step()
		r.wantFinding("its runs fail")
		r.settle()
	}
	if ran := r.takeRuns(); len(ran) > 20*4 {
		t.Errorf("a day of crashes took %d runs", len(ran))
	}
	r.install(smallScript + "# repaired")
	r.settle()
	r.wantCovered("after the repair", small)
	r.wantFinding()
}

func testDailyLimit(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, "rollout: {on: new-stack, max_per_day: 1}")
	r.install(largeScript)
	r.restLong()
	r.install(smallScript + "# written anew")
	r.restLong()
	r.wantSweeps(3) // with the spot check, whose runs wait for the new version's sweep
	r.wantChangedOn(r.gpus...)
	r.wantFinding("job_changed", "max_per_day")
	r.wait(24 * time.Hour)
	r.restLong()
	r.wantCovered("a day later", small)
}

func testInterval(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, "rollout: {on: new-stack, spot_check: 12h}")
	r.wait(12 * time.Hour)
	r.restLong()
	for _, g := range r.gpus {
		g.job.heavy = true
	}
	r.wait(11 * time.Hour)
	r.restLong()
	r.wantCovered("before the next check", small)
	if ran := r.takeRuns(); len(ran) != 2 {
		t.Errorf("the first check ran %v", ran)
	}
	r.wait(time.Hour)
	r.restLong()
	r.wantLarger(small)
}

func testUpgrade(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(2)...)
	r.sweep(withPolicy)
	small := r.quotaOf(64).Card
	r.install(smallScript, r.gpus[0])
	for range 10 {
		r.step()
		r.wantCovered("during the upgrade", small)
	}
	r.restLong()
	r.wantFinding()
	r.wantSweeps(1)
	r.install(largeScript, r.gpus[0])
	r.step()
	r.wantChangedOn(r.gpus[0])
	r.restLong()
	r.wantUnmixed()
	if a := r.quotaOf(64); a.Card < small+proto.GiB || len(a.NotCoveredGPUs) != 1 {
		t.Errorf("beside an agent of 0.7.0, the reserve is %s: %q", a.Card, a.NotCovered)
	}
}

func testMixedCoordinators(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(2)...)
	setVersion := func(version int) {
		member := registry.Member{ID: "b", API: "http://b", CommandVersion: version}
		r.must(r.propose(registry.Command{SetMember: &registry.SetMember{Member: member}}))
	}
	setVersion(6)
	r.install(smallScript)
	r.sweep(withPolicy)
	small := r.quotaOf(64).Card
	r.must(r.replica.View().ReadableByMembers())
	source := "apiVersion: oomfleet/v1\nname: b\nworkload: {name: esmfold}\naxes: {seq_len: 64}\n" +
		"rollout: {on: new-stack, spot_check: 1d}"
	_, err := r.c.Submit(t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	if !errors.Is(err, registry.ErrOldMember) {
		t.Errorf("a policy with an interval: %v", err)
	}
	setVersion(registry.NewestCommandVersion())
	r.restLong()
	r.wantCovered("after the upgrade", small)
	r.install(largeScript)
	r.restLong()
	r.wantLarger(small)
}

func testIgnoredVariable(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, "0.0.0-virtual", "0.0.0-virtual")
	r.sweepMatrix("env", "seq_len: 64, driver: installed, env: [{}, {TORCH_COMPILE_DISABLE: '1'}]")
	wantNamed := func(when string, gpus int) {
		t.Helper()
		q := questionAbout(64)
		q.Env = map[string]string{"TORCH_COMPILE_DISABLE": "1"}
		a, err := r.fullAdviser().Recommend(q)
		if err != nil || len(a.NotCoveredGPUs) != gpus || r.quotaOf(64).NotCovered != nil {
			t.Fatalf("%s: %q, %v", when, a.NotCovered, err)
		}
	}
	r.install(smallScript, r.gpus[0])
	r.restLong()
	wantNamed("beside an agent of 0.7.0", 2)
	r.install(smallScript)
	r.restLong()
	wantNamed("after the upgrade", 0)
}

func testRemovedJob(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(1)...)
	r.install(smallScript)
	r.removeSweep(r.sweep(""))
	if jobs := r.replica.View().Jobs.Known; len(jobs) > 0 || len(r.gpus[0].job.watches) > 0 {
		t.Errorf("the registry has %v, and the agent %v", jobs, r.gpus[0].job.watches)
	}
}
