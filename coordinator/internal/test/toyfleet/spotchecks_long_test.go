//go:build long

package toyfleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// newPolicyRig returns GPUs whose small script has been swept under a policy, without test runs.
func newPolicyRig(t *testing.T, memory *CardMemory, gpus int, axes string) *Rig {
	r := NewRig(t, memory, SameDriver(gpus)...)
	r.Install(SmallScript)
	r.SubmitPolicy(axes, Uncertified)
	r.Settle()
	r.takeRuns()
	return r
}

// wantEnoughOrNamed holds the answers for some cells against the script of each GPU. It reports whether any warns.
func (r *Rig) wantEnoughOrNamed(cells ...proto.Cell) (warns bool) {
	r.T.Helper()
	adviser := r.FullAdviser()
	for _, cell := range cells {
		for _, g := range r.GPUs {
			cell.GPU = g.Info().Stack.GPU
			q := QuestionAbout(cell.SeqLen)
			q.GPU = cell.GPU
			q.Env = cell.Env
			a, err := adviser.Recommend(q)
			r.Must(err)
			isNamed := slices.ContainsFunc(a.NotCoveredGPUs, func(u proto.UncoveredGPU) bool { return u.Agent == g.ID })
			if g.Job.IsLarge(cell) && a.Reserve < largeReserve && !isNamed {
				r.T.Fatalf("%s gets %s on %s, which has %q", cell, a.Reserve, g.ID, g.Job.Script)
			}
			warns = warns || a.NotCovered() != nil
		}
	}
	return warns
}

// follow lets the fleet work for three minutes. Its answers must be enough or warn after each step, and it must say
// what it is doing while they warn. In the end none may warn.
func (r *Rig) follow(cells ...proto.Cell) {
	r.T.Helper()
	for range 36 {
		r.Step()
		r.wantFinding()
		if r.wantEnoughOrNamed(cells...) && jobstatus.ListActivities(r.JobStatuses()) == nil {
			r.T.Fatalf("answers warn, and nothing is under way: %+v", r.JobStatuses())
		}
	}
	if r.wantEnoughOrNamed(cells...) {
		r.T.Fatalf("answers still warn: %+v", r.Replica.View().SweepList())
	}
}

func (r *Rig) wantWarning(length int, text string) {
	r.T.Helper()
	warnings := strings.Join(r.QuotaOf(length).NotCovered(), "\n")
	if !strings.Contains(warnings, text) || (text == "") != (warnings == "") {
		r.T.Fatalf("length %d has the warnings %q, want %q", length, warnings, text)
	}
}

func (r *Rig) lastSpotCheck() *registry.SpotCheck {
	checks := r.Replica.View().Jobs.ListSpotChecks(func(*registry.SpotCheck) bool { return true })
	return checks[len(checks)-1]
}

func TestSpotChecks(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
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
		"a GPU can be checked during a spot check":            testGPUCheckDuringSpotCheck,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testMiddleSize(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(LargeScript + OnlyAt(66))
	r.follow(AtLengths(64, 66, 68)...)
	lengths := lists.Map(r.takeRuns(), func(c proto.Cell) int { return c.SeqLen })
	if !slices.Equal(lengths, []int{68, 66, 64, 66, 66}) {
		t.Errorf("the check and the sweep together ran the lengths %v", lengths)
	}
	r.wantSweeps(2)
	if all := r.rollouts(); len(all) != 1 {
		t.Errorf("the rollouts are %+v", all)
	}
}

func testOneSetting(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, "seq_len: 64, driver: installed, env: [{}, "+ModeEnv+", {OTHER: x}]")
	r.Install(LargeScript + OnlyWithMode)
	r.follow(proto.Cell{SeqLen: 64}, proto.Cell{SeqLen: 64, Env: map[string]string{"MODE": "eval"}})
}

// The second model gets the edit together with the first, or only after the first has found it harmless.
func testOneModel(t *testing.T, memory *CardMemory) {
	for _, isLate := range []bool{false, true} {
		r := NewRig(t, memory, SameDriver(2)...)
		r.GPUs[1].Model = SecondModel
		r.Install(SmallScript)
		r.SubmitPolicy("seq_len: [64, 66], driver: installed", Uncertified)
		r.Settle()
		edited := LargeScript + OnlyOn(SecondModel)
		if isLate {
			r.Install(edited, r.GPUs[0])
			r.follow(AtLengths(64, 66)...)
			r.wantSweeps(1)
		}
		r.Install(edited)
		r.follow(AtLengths(64, 66)...)
	}
}

func testOtherMatrix(t *testing.T, memory *CardMemory) {
	const ends, middle = "seq_len: [64, 68], driver: installed", "seq_len: 66, driver: installed"
	r := newPolicyRig(t, memory, 1, ends)
	r.SweepMatrix("other", middle)
	r.Install(LargeScript + OnlyAt(66))
	r.follow(AtLengths(64, 66, 68)...)

	r = NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.SweepMatrix("rig", ends)
	r.SweepMatrix("other", middle)
	r.Install(LargeScript + OnlyAt(66))
	r.SweepMatrix("rig", ends)
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("submit the matrix other again")
	r.SweepMatrix("other", middle)
	r.follow(AtLengths(64, 66, 68)...)
}

func testWarningLasts(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(SmallScript + "# tidied")
	for len(r.GPUs[0].Job.ran) == 0 {
		r.Step()
	}
	r.GPUs[0].Busy = true
	r.Step()
	r.wantWarning(68, "")
	for _, length := range []int{64, 66, 67} {
		r.wantWarning(length, "(job.py); a spot check has run 1 of 3 cells")
	}
	r.GPUs[0].Busy = false
	r.follow(AtLengths(64, 66, 68)...)
	r.wantWarning(67, "")

	r.Install(LargeScript + OnlyAt(66))
	r.SubmitPolicy(threeLengths, Uncertified)
	r.Step()
	r.Step()
	r.GPUs[0].Busy = true
	r.Step()
	r.wantWarning(67, "its sweep has finished 2 of 3 cells")
}

func testLaterCells(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, "seq_len: 64, driver: installed")
	r.Install(LargeScript + OnlyAt(66))
	r.follow(AtLengths(64)...)
	r.Install(SmallScript)
	r.SweepMatrix("more", "seq_len: 66, driver: installed")
	r.Install(LargeScript + OnlyAt(66))
	r.follow(AtLengths(64, 66)...)
}

func testEditDuringCheck(t *testing.T, memory *CardMemory) {
	for _, next := range []string{SmallScript, SmallScript + "# again", LargeScript + OnlyAt(68)} {
		r := newPolicyRig(t, memory, 1, threeLengths)
		r.Install(SmallScript + "# tidied")
		r.Step()
		r.Step()
		first := r.lastSpotCheck().Sweep
		r.Install(next)
		r.Elect()
		r.follow(AtLengths(64, 66, 68)...)
		view := r.Replica.View()
		check := view.Jobs.SpotChecks[first]
		if check.Outcome != registry.SpotCheckInterrupted || view.Sweeps[first] != nil {
			t.Errorf("after %q the first check is %+v", next, check)
		}
		if len(r.Tasks) > 0 {
			t.Errorf("after %q the queue still has %v", next, r.Tasks)
		}
	}
}

func testSubmissionDuringCheck(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(LargeScript)
	r.Step()
	r.Step()
	r.SubmitPolicy(threeLengths, Uncertified)
	r.follow(AtLengths(64, 66, 68)...)
	if ran := r.takeRuns(); len(ran) != 4 { // the check had asked for the largest cell a second time
		t.Errorf("the check and the sweep together ran %v", ran)
	}
}

func testCancelledCheck(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	before := r.Replica.View()
	r.Install(SmallScript + "# tidied")
	r.Step()
	r.Step()
	r.cancelSpotCheck()
	r.RestLong()
	r.wantUntouched(before)
	r.wantWarning(65, "(job.py)")
	r.wantFinding("submit the matrix rig again")
}

func testCheckWithoutAgent(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(SmallScript + "# tidied")
	r.Step()
	r.Leave(r.GPUs[0])
	r.wantFinding("no agent")
	r.Wait(time.Hour)
	r.RestLong()
	r.wantFinding("no agent")
	r.wantSweeps(1)
	r.GPUs[0].Offline = false
	r.Departed = nil
	r.follow(AtLengths(64, 66, 68)...)
	if ran := r.takeRuns(); len(ran) != 3 {
		t.Errorf("both checks together ran %v", ran)
	}
}

func testCrashAtOneSize(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(brokenScript + OnlyAt(66))
	r.Settle()
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("its runs fail", "forgotten")
	r.SubmitPolicy(threeLengths, Uncertified)
	r.RestLong()
	r.wantWarning(64, "")
	r.wantWarning(66, "(job.py)")
	r.wantFinding("its runs fail", "--again")
}

func testVaryingJob(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(2)...)
	r.Install(SmallScript)
	for _, g := range r.GPUs {
		g.Job.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(25)) * 10 * proto.MiB }
	}
	r.SubmitPolicy(threeLengths, Uncertified)
	r.Settle()
	for edit := range 3 {
		r.Install(fmt.Sprint(SmallScript, "# edit ", edit))
		r.follow(AtLengths(66)...)
		r.wantSweeps(1)
		r.Must(r.FindAnswerBelowRun())
	}
	r.Install(LargeScript + OnlyAt(66))
	r.follow(AtLengths(66)...)
}

// Another program rewrites one of the job's 250 files every minute.
func testCheckLimit(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	files := proto.Parts{}
	for i := range 250 {
		files[proto.Part(fmt.Sprintf("file src/model/layers/module_%03d.py", i))] = "0123456789abcdef"
	}
	files["file status.json"] = "0"
	r.GPUs[0].Job.files = files
	r.SubmitPolicy("seq_len: 64, driver: installed", Uncertified)
	r.Settle()
	r.takeRuns()
	for minute := range jobchange.MaxChecksPerDay + 5 {
		files["file status.json"] = fmt.Sprint(minute + 1)
		r.Wait(time.Minute)
		for range 3 {
			r.Step()
		}
	}
	if ran := r.takeRuns(); len(ran) != jobchange.MaxChecksPerDay {
		t.Errorf("%d runs in an hour", len(ran))
	}
	r.wantFinding("(status.json)", "48 spot checks")
	r.Wait(25 * time.Hour)
	r.follow(AtLengths(64)...)
	if kept := r.Replica.View().Jobs.SpotChecks; len(kept) != 1 {
		t.Errorf("a day later the registry has %d spot checks", len(kept))
	}
}

func testOwnChanges(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(2)...)
	r.Install(SmallScript)
	for _, g := range r.GPUs {
		g.Job.files = proto.Parts{"file config.yaml": "1", "file stats.json": "1"}
	}
	r.SubmitPolicy("seq_len: 64, driver: installed", Uncertified)
	r.Settle()
	r.Install(LargeScript, r.GPUs[1])
	r.follow(AtLengths(64)...)
	const versions = "the first version on host-gpu-000; version "
	notes := strings.Join(r.QuotaOf(64).WarningList().Messages(), "\n")
	remarks := strings.Join(jobstatus.ListRemarks(r.JobStatuses(), r.Now), "\n")
	if !strings.Contains(notes, versions) || !strings.Contains(remarks, versions) {
		t.Errorf("the answer says %q, and the status %q", notes, remarks)
	}
	for edit, name := range []string{"stats.json", "config.yaml", "stats.json", "config.yaml"} {
		g := r.GPUs[edit/2]
		g.Job.files[proto.NewPart(proto.PartFile, name)] = "2"
		r.Step()
		r.wantWarning(64, fmt.Sprintf("GPU of %s, where the job has changed (%s)", g.Info().Host, name))
		r.RestLong()
	}
}

func testUndigestedResults(t *testing.T, memory *CardMemory) {
	upgraded := func() *Rig {
		r := NewRig(t, memory, SameDriver(2)...)
		r.Sweep("")
		r.wantFinding()
		r.Install(SmallScript)
		r.RestLong()
		r.wantWarning(64, "")
		r.wantFinding("results_unwatched", "submit the matrix rig again")
		if ran := r.takeRuns(); len(ran) != 1 {
			t.Errorf("to learn the job's files, the fleet ran %v", ran)
		}
		return r
	}
	r := upgraded()
	r.Install(LargeScript)
	r.RestLong()
	r.wantChangedOn(r.GPUs...)
	r.Sweep("")
	r.follow(AtLengths(64, 65)...)
	r.SweepMatrix("more", "seq_len: 66, driver: installed")
	r.wantUnmixed()

	r = upgraded()
	r.Sweep("")
	r.wantFinding()
	r.takeRuns()
	r.Sweep("")
	if ran := r.takeRuns(); ran != nil {
		t.Errorf("the second submission ran %v", ran)
	}
}

func testResultsOfOlderRules(t *testing.T, memory *CardMemory) {
	for policy, runs := range map[string]int{"": 1, WithPolicy: 2} {
		r, small := newJobRig(t, memory, policy)
		upgrade := func(g *GPU) {
			g.Job.files = proto.Parts{proto.PartRules: fmt.Sprint(proto.WatchRules), "install layers": "a"}
			for range 12 {
				r.Step()
				r.wantCovered("during the upgrade", small)
			}
		}
		upgrade(r.GPUs[0])
		r.wantFinding()
		upgrade(r.GPUs[1])
		if ran := r.takeRuns(); len(ran) != runs {
			t.Errorf("with the policy %q, the upgrade ran %v", policy, ran)
		}
		if policy == "" {
			r.wantFinding("results_unwatched", "1 cell")
			r.Sweep("")
		}
		r.wantFinding()
		r.GPUs[0].Job.files["install layers"] = "b"
		r.Step()
		r.wantWarning(64, "layers (reinstalled)")
	}
}

func testStoppedAgents(t *testing.T, memory *CardMemory) {
	r, small := newJobRig(t, memory, WithPolicy)
	r.Leave(r.GPUs[0])
	r.Install(LargeScript, r.GPUs[0])
	r.Wait(3 * time.Hour)
	r.RestLong()
	r.wantCovered("with an agent stopped", small)
	const note = "the agent of host-gpu-000 is stopped, and has not looked at the job's files for 3 hours"
	if notes := r.QuotaOf(64).WarningList().Messages(); !slices.Contains(notes, note) {
		t.Errorf("the notes are %q", notes)
	}
}

func testTorchRollback(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, "seq_len: [64, 65, 66, 67, 68], driver: installed")
	answers := func() map[int]proto.Bytes {
		caps := map[int]proto.Bytes{}
		for length := 64; length <= 68; length++ {
			r.wantWarning(length, "")
			caps[length] = r.QuotaOf(length).AllocatorCap
		}
		return caps
	}
	before := answers()
	trial := r.GPUs[1]
	trial.Odd.Torch = NewTorch
	trial.Job.Heavy = true
	r.RestLong()
	if during := answers(); during[64] < before[64]+proto.GiB {
		t.Fatalf("the caps were %v, and are %v during the trial", before, during)
	}
	trial.Odd.Torch = ""
	trial.Job.Heavy = false
	r.RestLong()
	if after := answers(); !maps.Equal(after, before) {
		t.Errorf("the caps were %v, and are %v after the trial", before, after)
	}
}

func testGPUCheckDuringSpotCheck(t *testing.T, memory *CardMemory) {
	r, _ := newJobRig(t, memory, "rollout: {on: new-stack, spot_check: 1h}")
	r.Wait(time.Hour)
	r.Step()
	if !r.lastSpotCheck().IsRunning() {
		t.Fatal("no spot check runs")
	}
	r.check()
	for _, g := range r.GPUs {
		if got := r.Verdict(g); got.Verdict != proto.GPUGood {
			t.Errorf("%s: %+v", g.ID, got)
		}
	}
}
