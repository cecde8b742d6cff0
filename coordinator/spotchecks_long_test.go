//go:build long

package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobstatus"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	threeLengths = "seq_len: [64, 66, 68], driver: installed"
	uncertified  = "checks: 0, certify: none"
	// largeReserve lies between the reserves of the small and the large script, at any length of these tests.
	largeReserve = 11 * proto.GiB
)

func (r *rig) submitPolicy(axes, search string) proto.MatrixID {
	r.t.Helper()
	const text = "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}\n%s"
	source := fmt.Sprintf(text, search, axes, withPolicy)
	reply, err := r.c.Submit(r.t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.must(err)
	return reply.Matrix.ID
}

// newPolicyRig returns GPUs whose small script has been swept under a policy, without test runs.
func newPolicyRig(t *testing.T, memory *cardMemory, gpus int, axes string) *rig {
	r := newRig(t, memory, sameDriver(gpus)...)
	r.install(smallScript)
	r.submitPolicy(axes, uncertified)
	r.settle()
	r.takeRuns()
	return r
}

// wantEnoughOrNamed holds the answers for some cells against the script of each GPU. It reports whether any warns.
func (r *rig) wantEnoughOrNamed(cells ...proto.Cell) (warns bool) {
	r.t.Helper()
	adviser := r.fullAdviser()
	for _, cell := range cells {
		for _, g := range r.gpus {
			cell.GPU = g.info().Stack.GPU
			q := questionAbout(cell.SeqLen)
			q.GPU = cell.GPU
			q.Env = cell.Env
			a, err := adviser.Recommend(q)
			r.must(err)
			isNamed := slices.ContainsFunc(a.NotCoveredGPUs, func(u proto.UncoveredGPU) bool { return u.Agent == g.id })
			if g.job.isLarge(cell) && a.Card < largeReserve && !isNamed {
				r.t.Fatalf("%s gets %s on %s, which has %q", cell, a.Card, g.id, g.job.script)
			}
			warns = warns || a.NotCovered != nil
		}
	}
	return warns
}

func atLengths(lengths ...int) []proto.Cell {
	return lists.Map(lengths, func(length int) proto.Cell { return proto.Cell{SeqLen: length} })
}

// follow lets the fleet work for three minutes. Its answers must be enough or warn after each step, and it must say
// what it is doing while they warn. In the end none may warn.
func (r *rig) follow(cells ...proto.Cell) {
	r.t.Helper()
	for range 36 {
		r.step()
		r.wantFinding()
		if r.wantEnoughOrNamed(cells...) && jobstatus.ListActivities(r.jobStatuses()) == nil {
			r.t.Fatalf("answers warn, and nothing is under way: %+v", r.jobStatuses())
		}
	}
	if r.wantEnoughOrNamed(cells...) {
		r.t.Fatalf("answers still warn: %+v", r.replica.View().SweepList())
	}
}

func (r *rig) wantWarning(length int, text string) {
	r.t.Helper()
	warnings := strings.Join(r.quotaOf(length).NotCovered, "\n")
	if !strings.Contains(warnings, text) || (text == "") != (warnings == "") {
		r.t.Fatalf("length %d has the warnings %q, want %q", length, warnings, text)
	}
}

func (r *rig) lastSpotCheck() *registry.SpotCheck {
	checks := r.replica.View().Jobs.ListSpotChecks(func(*registry.SpotCheck) bool { return true })
	return checks[len(checks)-1]
}

func TestSpotChecks(t *testing.T) {
	t.Parallel()
	memory := newCardMemory()
	for name, test := range map[string]func(*testing.T, *cardMemory){
		"a change at a middle size is measured":               testMiddleSize,
		"a change under one of the settings is measured":      testOneSetting,
		"a change on one GPU model is measured":               testOneModel,
		"a change in another matrix is measured":              testOtherMatrix,
		"a warning lasts until the answer's cells have run":   testWarningLasts,
		"a copy is checked in cells that are swept later":     testLaterCells,
		"a newer copy or a rollback ends a check":             testEditDuringCheck,
		"a submission takes over a check's recordings":        testSubmissionDuringCheck,
		"a cancelled check stays cancelled":                   testCancelledCheck,
		"a check without an agent has a finding":              testCheckWithoutAgent,
		"a crash at one size keeps that size's warning":       testCrashAtOneSize,
		"a job whose allocations vary keeps its version":      testVaryingJob,
		"a large job reaches the daily limit of checks":       testCheckLimit,
		"warnings name what changed on that host":             testOwnChanges,
		"results without digests do not pass for an edit":     testUndigestedResults,
		"results of 0.8.0 agents are recorded again":          testResultsOfOlderRules,
		"an answer notes how long an agent has been stopped":  testStoppedAgents,
		"answers come from the torch in use after a rollback": testTorchRollback,
		"checks wait for a coordinator of 0.8.0":              testOlderCoordinator,
		"a GPU can be checked during a spot check":            testGPUCheckDuringSpotCheck,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testMiddleSize(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(largeScript + onlyAt(66))
	r.follow(atLengths(64, 66, 68)...)
	lengths := lists.Map(r.takeRuns(), func(c proto.Cell) int { return c.SeqLen })
	if !slices.Equal(lengths, []int{68, 66, 64, 66, 66}) {
		t.Errorf("the check and the sweep together ran the lengths %v", lengths)
	}
	r.wantSweeps(2)
	if all := r.rollouts(); len(all) != 1 {
		t.Errorf("the rollouts are %+v", all)
	}
}

func testOneSetting(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 2, "seq_len: 64, driver: installed, env: [{}, "+modeEnv+", {OTHER: x}]")
	r.install(largeScript + onlyWithMode)
	r.follow(proto.Cell{SeqLen: 64}, proto.Cell{SeqLen: 64, Env: map[string]string{"MODE": "eval"}})
}

// The second model gets the edit together with the first, or only after the first has found it harmless.
func testOneModel(t *testing.T, memory *cardMemory) {
	for _, isLate := range []bool{false, true} {
		r := newRig(t, memory, sameDriver(2)...)
		r.gpus[1].model = secondModel
		r.install(smallScript)
		r.submitPolicy("seq_len: [64, 66], driver: installed", uncertified)
		r.settle()
		edited := largeScript + onlyOn(secondModel)
		if isLate {
			r.install(edited, r.gpus[0])
			r.follow(atLengths(64, 66)...)
			r.wantSweeps(1)
		}
		r.install(edited)
		r.follow(atLengths(64, 66)...)
	}
}

func testOtherMatrix(t *testing.T, memory *cardMemory) {
	const ends, middle = "seq_len: [64, 68], driver: installed", "seq_len: 66, driver: installed"
	r := newPolicyRig(t, memory, 1, ends)
	r.sweepMatrix("other", middle)
	r.install(largeScript + onlyAt(66))
	r.follow(atLengths(64, 66, 68)...)

	r = newRig(t, memory, sameDriver(1)...)
	r.install(smallScript)
	r.sweepMatrix("rig", ends)
	r.sweepMatrix("other", middle)
	r.install(largeScript + onlyAt(66))
	r.sweepMatrix("rig", ends)
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("submit the matrix other again")
	r.sweepMatrix("other", middle)
	r.follow(atLengths(64, 66, 68)...)
}

func testWarningLasts(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(smallScript + "# tidied")
	for len(r.gpus[0].job.ran) == 0 {
		r.step()
	}
	r.gpus[0].busy = true
	r.step()
	r.wantWarning(68, "")
	for _, length := range []int{64, 66, 67} {
		r.wantWarning(length, "(job.py); a spot check has run 1 of 3 cells")
	}
	r.gpus[0].busy = false
	r.follow(atLengths(64, 66, 68)...)
	r.wantWarning(67, "")

	r.install(largeScript + onlyAt(66))
	r.submitPolicy(threeLengths, uncertified)
	r.step()
	r.step()
	r.gpus[0].busy = true
	r.step()
	r.wantWarning(67, "its sweep has finished 2 of 3 cells")
}

func testLaterCells(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, "seq_len: 64, driver: installed")
	r.install(largeScript + onlyAt(66))
	r.follow(atLengths(64)...)
	r.install(smallScript)
	r.sweepMatrix("more", "seq_len: 66, driver: installed")
	r.install(largeScript + onlyAt(66))
	r.follow(atLengths(64, 66)...)
}

func testEditDuringCheck(t *testing.T, memory *cardMemory) {
	for _, next := range []string{smallScript, smallScript + "# again", largeScript + onlyAt(68)} {
		r := newPolicyRig(t, memory, 1, threeLengths)
		r.install(smallScript + "# tidied")
		r.step()
		r.step()
		first := r.lastSpotCheck().Sweep
		r.install(next)
		r.elect()
		r.follow(atLengths(64, 66, 68)...)
		view := r.replica.View()
		check := view.Jobs.SpotChecks[first]
		if check.Outcome != registry.SpotCheckInterrupted || view.Sweeps[first] != nil {
			t.Errorf("after %q the first check is %+v", next, check)
		}
		if len(r.tasks) > 0 {
			t.Errorf("after %q the queue still has %v", next, r.tasks)
		}
	}
}

func testSubmissionDuringCheck(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(largeScript)
	r.step()
	r.step()
	r.submitPolicy(threeLengths, uncertified)
	r.follow(atLengths(64, 66, 68)...)
	if ran := r.takeRuns(); len(ran) != 4 { // the check had asked for the largest cell a second time
		t.Errorf("the check and the sweep together ran %v", ran)
	}
}

func testCancelledCheck(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	before := r.replica.View()
	r.install(smallScript + "# tidied")
	r.step()
	r.step()
	r.cancelSpotCheck()
	r.restLong()
	r.wantUntouched(before)
	r.wantWarning(65, "(job.py)")
	r.wantFinding("submit the matrix rig again")
}

func testCheckWithoutAgent(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(smallScript + "# tidied")
	r.step()
	r.leave(r.gpus[0])
	r.wantFinding("no agent")
	r.wait(time.Hour)
	r.restLong()
	r.wantFinding("no agent")
	r.wantSweeps(1)
	r.gpus[0].offline = false
	r.signedOff = nil
	r.follow(atLengths(64, 66, 68)...)
	if ran := r.takeRuns(); len(ran) != 3 {
		t.Errorf("both checks together ran %v", ran)
	}
}

func testCrashAtOneSize(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(brokenScript + onlyAt(66))
	r.settle()
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("its runs fail", "forgotten")
	r.submitPolicy(threeLengths, uncertified)
	r.restLong()
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("its runs fail", "--again")
}

func testVaryingJob(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(2)...)
	r.install(smallScript)
	for _, g := range r.gpus {
		g.job.noise = func() proto.Bytes { return proto.Bytes(r.random.IntN(25)) * 10 * proto.MiB }
	}
	r.submitPolicy(threeLengths, uncertified)
	r.settle()
	for edit := range 3 {
		r.install(fmt.Sprint(smallScript, "# edit ", edit))
		r.follow(atLengths(66)...)
		r.wantSweeps(1)
		r.must(r.findAnswerBelowRun())
	}
	r.install(largeScript + onlyAt(66))
	r.follow(atLengths(66)...)
}

// Another program rewrites one of the job's 250 files every minute.
func testCheckLimit(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(1)...)
	r.install(smallScript)
	files := proto.Parts{}
	for i := range 250 {
		files[proto.Part(fmt.Sprintf("file src/model/layers/module_%03d.py", i))] = "0123456789abcdef"
	}
	files["file status.json"] = "0"
	r.gpus[0].job.files = files
	r.submitPolicy("seq_len: 64, driver: installed", uncertified)
	r.settle()
	r.takeRuns()
	for minute := range jobchange.MaxChecksPerDay + 5 {
		files["file status.json"] = fmt.Sprint(minute + 1)
		r.wait(time.Minute)
		for range 3 {
			r.step()
		}
	}
	if ran := r.takeRuns(); len(ran) != jobchange.MaxChecksPerDay {
		t.Errorf("%d runs in an hour", len(ran))
	}
	r.wantFinding("(status.json)", "48 spot checks")
	r.wait(25 * time.Hour)
	r.follow(atLengths(64)...)
	if kept := r.replica.View().Jobs.SpotChecks; len(kept) != 1 {
		t.Errorf("a day later the registry has %d spot checks", len(kept))
	}
}

func testOwnChanges(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(2)...)
	r.install(smallScript)
	for _, g := range r.gpus {
		g.job.files = proto.Parts{"file config.yaml": "1", "file stats.json": "1"}
	}
	r.submitPolicy("seq_len: 64, driver: installed", uncertified)
	r.settle()
	r.install(largeScript, r.gpus[1])
	r.follow(atLengths(64)...)
	const versions = "the first version on host-gpu-000; version "
	notes := strings.Join(r.quotaOf(64).WarningList().Messages(), "\n")
	remarks := strings.Join(jobstatus.ListRemarks(r.jobStatuses(), r.now), "\n")
	if !strings.Contains(notes, versions) || !strings.Contains(remarks, versions) {
		t.Errorf("the answer says %q, and the status %q", notes, remarks)
	}
	for edit, name := range []string{"stats.json", "config.yaml", "stats.json", "config.yaml"} {
		g := r.gpus[edit/2]
		g.job.files[proto.NewPart(proto.PartFile, name)] = "2"
		r.step()
		r.wantWarning(64, fmt.Sprintf("GPU of %s, where the job has changed (%s)", g.info().Host, name))
		r.restLong()
	}
}

func testUndigestedResults(t *testing.T, memory *cardMemory) {
	upgraded := func() *rig {
		r := newRig(t, memory, sameDriver(2)...)
		r.sweep("")
		r.wantFinding()
		r.install(smallScript)
		r.restLong()
		r.wantWarning(64, "")
		r.wantFinding("results_unwatched", "submit the matrix rig again")
		if ran := r.takeRuns(); len(ran) != 1 {
			t.Errorf("to learn the job's files, the fleet ran %v", ran)
		}
		return r
	}
	r := upgraded()
	r.install(largeScript)
	r.restLong()
	r.wantChangedOn(r.gpus...)
	r.sweep("")
	r.follow(atLengths(64, 65)...)
	r.sweepMatrix("more", "seq_len: 66, driver: installed")
	r.wantUnmixed()

	r = upgraded()
	r.sweep("")
	r.wantFinding()
	r.takeRuns()
	r.sweep("")
	if ran := r.takeRuns(); ran != nil {
		t.Errorf("the second submission ran %v", ran)
	}
}

func testResultsOfOlderRules(t *testing.T, memory *cardMemory) {
	for policy, runs := range map[string]int{"": 1, withPolicy: 2} {
		r, small := newJobRig(t, memory, policy)
		upgrade := func(g *rigGPU) {
			g.job.files = proto.Parts{proto.PartRules: fmt.Sprint(proto.WatchRules), "install layers": "a"}
			for range 12 {
				r.step()
				r.wantCovered("during the upgrade", small)
			}
		}
		upgrade(r.gpus[0])
		r.wantFinding()
		upgrade(r.gpus[1])
		if ran := r.takeRuns(); len(ran) != runs {
			t.Errorf("with the policy %q, the upgrade ran %v", policy, ran)
		}
		if policy == "" {
			r.wantFinding("results_unwatched", "1 cell")
			r.sweep("")
		}
		r.wantFinding()
		r.gpus[0].job.files["install layers"] = "b"
		r.step()
		r.wantWarning(64, "layers (reinstalled)")
	}
}

func testStoppedAgents(t *testing.T, memory *cardMemory) {
	r, small := newJobRig(t, memory, withPolicy)
	r.leave(r.gpus[0])
	r.install(largeScript, r.gpus[0])
	r.wait(3 * time.Hour)
	r.restLong()
	r.wantCovered("with an agent stopped", small)
	const note = "the agent of host-gpu-000 is stopped, and has not looked at the job's files for 3 hours"
	if notes := r.quotaOf(64).WarningList().Messages(); !slices.Contains(notes, note) {
		t.Errorf("the notes are %q", notes)
	}
}

func testTorchRollback(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 2, "seq_len: [64, 65, 66, 67, 68], driver: installed")
	answers := func() map[int]proto.Bytes {
		caps := map[int]proto.Bytes{}
		for length := 64; length <= 68; length++ {
			r.wantWarning(length, "")
			caps[length] = r.quotaOf(length).AllocatorCap
		}
		return caps
	}
	before := answers()
	trial := r.gpus[1]
	trial.Odd.Torch = newTorch
	trial.job.heavy = true
	r.restLong()
	if during := answers(); during[64] < before[64]+proto.GiB {
		t.Fatalf("the caps were %v, and are %v during the trial", before, during)
	}
	trial.Odd.Torch = ""
	trial.job.heavy = false
	r.restLong()
	if after := answers(); !maps.Equal(after, before) {
		t.Errorf("the caps were %v, and are %v after the trial", before, after)
	}
}

func testOlderCoordinator(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(1)...)
	r.must(r.setMember("b", 7))
	r.install(smallScript)
	r.submitPolicy(threeLengths, uncertified)
	r.settle()
	r.install(largeScript)
	r.restLong()
	r.wantWarning(64, "(job.py)")
	r.wantFinding("until all coordinators are upgraded")
	r.submitPolicy(threeLengths, uncertified)
	r.restLong()
	r.wantWarning(64, "")
	r.install(smallScript + "# written anew")
	r.restLong()
	r.must(r.replica.View().ReadableByMembers())
	r.must(r.setMember("b", registry.NewestCommandVersion()))
	r.follow(atLengths(64, 66, 68)...)
	if reserve := r.quotaOf(64).Card; reserve > largeReserve {
		t.Errorf("after the upgrade the reserve is still %s", reserve)
	}
}

func testGPUCheckDuringSpotCheck(t *testing.T, memory *cardMemory) {
	r, _ := newJobRig(t, memory, "rollout: {on: new-stack, spot_check: 1h}")
	r.wait(time.Hour)
	r.step()
	if !r.lastSpotCheck().IsRunning() {
		t.Fatal("no spot check runs")
	}
	r.check()
	for _, g := range r.gpus {
		if got := r.verdict(g); got.Verdict != proto.GPUGood {
			t.Errorf("%s: %+v", g.id, got)
		}
	}
}
