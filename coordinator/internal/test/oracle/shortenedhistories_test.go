package oracle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// These histories come from the oracle. They are written out, because a seed means another one whenever it gains a
// kind of step.

// surveyUntilAtRest looks at the trusted answers after every command, and not only once the fleet has finished.
func surveyUntilAtRest(r *toyfleet.Rig, s toyfleet.Sizes) {
	r.AfterCommand = func(registry.Command, registry.View) {
		r.Survey(fmt.Sprint("at raft index ", r.Replica.Index), s)
	}
	r.Settle()
	r.AfterCommand = nil
}

func TestCheckRunsVouchOnlyWhenAllHaveFinished(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	id := r.SubmitToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 80], batch: [1, 2]", Search: "certify: none"})
	lengths := toyfleet.Sizes{From: 41, To: 80, Step: 1, Batches: []int{1, 2}}
	for r.Step() {
		view := r.Replica.View()
		progress, _ := view.CheckProgress(view.Sweeps[id])
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 41, Batch: 1})
		if progress.Left > 0 && err == nil && a.Trusted {
			t.Fatalf("length 41 is trusted while %d check runs are left", progress.Left)
		}
	}
	r.WantTrusted("after the sweep", lengths)
}

func TestAWiderSweepVouchesOnlyOnceTheModelHasItsRuns(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.PadsToPower, At: 1})
	r.SweepToy(toyfleet.Matrix{Name: "short", Axes: "seq_len: [48, 64]", Search: "certify: none"})
	r.SubmitToy(toyfleet.Matrix{Name: "long", Axes: "seq_len: [48, 64, 80]"})
	lengths := toyfleet.LengthsBetween(65, 80, 5)
	surveyUntilAtRest(r, lengths)
	r.WantTrusted("after both sweeps", lengths)
}

// The newer sweep pays for the check runs of both.
func TestCheckRunsCoverAnEarlierAndWiderSweep(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SubmitToy(toyfleet.Matrix{Name: "wide", Axes: "seq_len: [32, 64, 128], batch: [1, 4]", Search: "certify: none"})
	r.SweepToy(toyfleet.Matrix{Name: "narrow", Axes: "seq_len: [24, 28]", Search: "certify: none"})
	r.WantTrusted("after both sweeps", toyfleet.Sizes{From: 32, To: 128, Step: 12, Batches: []int{1, 3}})
}

func TestRemeasureStartsFailedCellsOnlyOnce(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	m := toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 48]", Search: "certify: none"}
	r.SweepToy(m)
	r.Upgrade(toyfleet.NextDriver)
	r.Toy.Spoil = toyfleet.Crash
	m.Remeasure = true
	r.SweepToy(m)
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [32, 48]", Remeasure: true, Again: true})
	r.Toy.Spoil = nil
	if started := r.StartRemeasure(coordinator.SubmitRequest{Again: true}); len(started) > 2 {
		t.Fatalf("two matrices get %d sweeps", len(started))
	}
	r.RestLong()
	wantAnswers(r, 40, 48)
}

func TestAReportedSizeGoesWithAWrongSweep(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "right", Axes: "seq_len: [40, 80]", Search: "certify: none",
		More: toyfleet.WithPolicy})
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 73, Batch: 1})
	r.Must(err)
	asked := jobreport.Question{Workload: toyfleet.Workload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: 73, Batch: 1}
	report := jobreport.Report{Question: asked, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}
	r.Leader.TakeJobReport(report, "team")
	r.RestLong()
	if len(r.Replica.View().ListReportSweeps()) != 1 {
		t.Fatal("the reported size was not measured")
	}
	r.Toy.Weights -= 400 * proto.MiB
	wrong := r.SweepToy(toyfleet.Matrix{Name: "wrong", Axes: "seq_len: [32, 40]", Remeasure: true, Again: true})
	r.Toy.Weights += 400 * proto.MiB
	r.RetractAll(wrong)
	reported := toyfleet.LengthsBetween(73, 73, 1)
	r.Survey("after the retraction", reported)
	r.RestLong()
	r.WantTrusted("at rest", reported)
}

func TestARemeasureLeavesTheCheckRunsOfAnotherTorch(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	m := toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 80]", Search: "certify: none"}
	r.SweepToy(m)
	r.SignOff(r.GPUs[0])
	r.GPUs[1].Odd.Torch = toyfleet.NewTorch
	r.RestLong()
	r.SweepToy(m)
	wantAnswers(r, 40, 80)
	m.Remeasure = true
	r.SweepToy(m)
	wantAnswers(r, 40, 80)
}

func TestRemeasureCuresCellsThatWereTestedUnderAnotherTorch(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 80]", Search: "certify: none"})
	r.SubmitToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [40, 80]", Search: "certify: edges"})
	r.ChangeAll(toyfleet.WithNewTorch)
	r.ChangeAll(func(g *toyfleet.GPU) { g.Odd.Torch = "" })
	r.WantBehind("not measured", "a", "b")
	r.Night()
	r.WantBehind("")
	wantAnswers(r, 40, 80)
	r.WantQuietNight()
}

func TestANewTorchChangesNoJobWithPredictedCells(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.Install(toyfleet.SmallScript)
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 48]", Search: "certify: none, checks: 0"})
	const axes = `seq_len: [40, 48], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.SweepToy(toyfleet.Matrix{Name: "predicted", Axes: axes, Search: "certify: none, checks: 0"})
	r.ChangeAll(toyfleet.WithNewTorch)
	if started := r.StartRemeasure(coordinator.SubmitRequest{}); len(started) != 2 {
		t.Fatalf("two matrices get %d sweeps, and the finding says %q", len(started), r.DescribeBehind())
	}
	r.RestLong()
	r.WantBehind("")
}

func TestCheckRunsWaitForTheRecordingsThatAreBeingReplaced(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	r.SweepToy(toyfleet.Matrix{Name: "slow", Axes: "seq_len: [32, 40, 80]", More: "quota: {kind: process}"})
	r.Toy.Weights -= 200 * proto.MiB
	r.AfterCommand = func(command registry.Command, before registry.View) {
		ordersChecks := command.SetCoefficients != nil && len(command.SetCoefficients.Checks) > 0
		for _, record := range before.Records.All() {
			if ordersChecks && record.InForce() != record {
				t.Errorf("check runs are ordered while %s is measured again", record.Cell)
			}
		}
	}
	r.SubmitToy(toyfleet.Matrix{Name: "quick", Axes: "seq_len: [36, 64]", Search: "certify: none"})
	r.SweepToy(toyfleet.Matrix{Name: "slow", Axes: "seq_len: [32, 40, 80]", More: "quota: {kind: process}",
		Remeasure: true, Again: true})
	r.RestLong()
	wantAnswers(r, 36, 64)
}

// Length 65 at batch 1 and length 38 at batch 2 seem to follow one switch, at 64 tokens. They follow two steps.
func TestTheFirstRunOfASideShowsNoFurtherStep(t *testing.T) {
	t.Parallel()
	lengths := toyfleet.Sizes{From: 60, To: 80, Step: 1, Batches: []int{1, 2}}
	sweep := func(search string) *toyfleet.Rig {
		r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.PadsToPower, At: 1})
		r.Toy.Buffers = 2 * proto.MiB
		r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 80], batch: [1, 2]", Search: search})
		return r
	}
	sweep("checks: 4").Survey("after four check runs", lengths)
	sweep("").WantTrusted("after the usual check runs", lengths)
}

// The narrow matrix spends all check runs. They find the step within it, and noise hides those above.
func TestCheckRunsOfANoisyJobThatJumpsVouchForNoLongerInput(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ step, shortest, longest int }{{16, 32, 80}, {16, 32, 64}, {16, 48, 96}, {32, 32, 96}} {
		r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.PadsToMultiple, At: c.step})
		r.Toy.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(31)) * 2 * proto.MiB }
		end := c.shortest + c.step
		narrow := fmt.Sprintf("seq_len: [%d, %d, %d]", c.shortest, c.shortest+c.step/2, end)
		wide := fmt.Sprintf("seq_len: [%d, %d]", c.shortest, c.longest)
		r.SweepToy(toyfleet.Matrix{Name: "narrow", Axes: narrow, Search: "checks: 4"})
		r.SweepToy(toyfleet.Matrix{Name: "wide", Axes: wide, Search: "checks: 0"})

		r.WantTrusted("among the check runs of "+narrow, toyfleet.LengthsBetween(c.shortest+1, end, 1))
		r.Survey("above the check runs of "+narrow, toyfleet.LengthsBetween(end+1, c.longest, 1))
	}
}

// The check runs that have found the jump are replaced. Length 63 at batch 2 was one of them before it was swept.
func TestNoCheckRunVouchesOnceTheOthersAreReplaced(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.RisesByTokens, At: 128})
	m := toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 64], batch: [2, 4]", Search: "certify: none"}
	r.SweepToy(m)
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [63], batch: [2]", Search: "certify: none"})
	m.Remeasure = true
	m.Again = true
	r.SubmitToy(m)
	lengths := toyfleet.Sizes{From: 34, To: 64, Step: 6, Batches: []int{3, 4}}
	for _, record := range r.Replica.View().Records.All() {
		if record.Check != nil {
			t.Errorf("length %d at batch %d still counts as a check run", record.Cell.SeqLen, record.Cell.Batch)
		}
	}
	surveyUntilAtRest(r, lengths)
	r.WantTrusted("after the sweep", lengths)
}

// The largest cell that was recorded is smaller than those that were only predicted, and than some check runs.
func TestANewSizeIsAJumpOnceTheLargestRecordedCellHasRunAgain(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.Falls, At: 48})
	m := toyfleet.Matrix{Name: "a", Axes: "seq_len: 32..64 step 2, batch: [1, 2]", Search: "certify: none"}
	r.SweepToy(m)
	m.Search = "certify: edges"
	r.SweepToy(m)
	if increases := r.Replica.View().Inventory.Increases; len(increases) > 0 {
		t.Errorf("the job has never changed, and gets the increase %+v", increases[0])
	}
}

func TestAJumpStaysKnownWhenTheRunWithMostTokensLiesBelowIt(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.Rises, At: 53})
	const search = "certify: none, checks: 0"
	id := r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 40, 53, 54, 56, 64], batch: 2", Search: search})
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [53], batch: 4", Search: search})
	if found := r.DescribeJumps(id); len(found) != 1 {
		t.Errorf("the job has the jumps %q, want one", found)
	}
}

func TestARunAtAnotherMatrixsBatchSizeShowsThatASideHasNoStep(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.Rises, At: 48})
	r.SweepToy(toyfleet.Matrix{
		Name:   "a",
		Axes:   "seq_len: [40, 80], batch: [2, 4]",
		Search: "checks: 4",
		More:   "quota: {kind: process}",
	})
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [40, 56], batch: 1"})
	r.SweepToy(toyfleet.Matrix{Name: "c", Axes: "seq_len: [32, 40, 56], batch: [1, 2]"})
	a, err := r.FullAdviser().Recommend(answer.Question{
		Subject: answer.Subject{Workload: toyfleet.Workload},
		SeqLen:  41,
		Batch:   4,
		Kind:    proto.QuotaProcess,
	})
	r.Must(err)
	if !a.Trusted {
		t.Errorf("length 41 at batch 4 is not trusted: %q", a.Messages())
	}
}

func TestADenseSweepKeepsNoPredictionOfItsFirstModel(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.PadsToPower, At: 1})
	const axes = "seq_len: 32..64 step 2, batch: [1, 2]"
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: axes, Search: "certify: none"})
	r.WantTrusted("after the sweep", toyfleet.Sizes{From: 34, To: 62, Step: 2, Batches: []int{1, 2}})
}

func TestADenseSweepKeepsNoHighPredictionOfItsFirstModelEither(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.Falls, At: 61})
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: 32..104 step 2", Search: "certify: none"})
	answers := r.ToyAnswers()
	for length := 64; length <= 104; length++ { // no check run can tell which side the swept length 62 is on
		size := facts.Size{SeqLen: length, Batch: 1}
		a, err := answers.Quota(answer.AllDrivers, size)
		r.Must(err)
		piece, _ := toyfleet.PieceAt(answers.Caps(answer.AllDrivers), size)
		need := r.FindBoundary(proto.Cell{SeqLen: length, Batch: 1})
		if most := max(a.AllocatorCap, piece.Bytes(length, 1)); most > need+need/3 {
			t.Errorf("length %d needs %s, and gets %s", length, need.InMiB(), most.InMiB())
		}
	}
}

func TestAMatrixThatAsksForACheckRunTakesNoTrustFromAnEditedJob(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.Install(toyfleet.SmallScript)
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 80]", More: toyfleet.WithPolicy})
	r.Install(toyfleet.SmallScript + "#1")
	r.RestLong()
	var checked int
	for _, record := range r.Replica.View().Records.All() {
		if record.IsCheck() {
			checked = max(checked, record.Cell.SeqLen)
		}
	}
	r.AfterCommand = func(registry.Command, registry.View) {
		r.WantTrusted(fmt.Sprint("at raft index ", r.Replica.Index), toyfleet.LengthsBetween(35, 75, 20))
	}
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: fmt.Sprintf("seq_len: [%d]", checked), Search: "checks: 0"})
}

func TestRemeasureRunsTheCellsThatOthersVouchFor(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "vouched", Axes: "seq_len: [44, 52]", Search: "certify: none"})
	r.SweepToy(toyfleet.Matrix{Name: "listed", Axes: "seq_len: [96, 112]", Search: "certify: none"})
	r.Upgrade(toyfleet.NextDriver)
	r.SweepToy(toyfleet.Matrix{Name: "wide", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	r.WantBehind("not measured", "listed")
	started := r.StartRemeasure(coordinator.SubmitRequest{})
	if len(started) != 2 || started[1].Matrix.Name != "vouched" {
		t.Errorf("started %+v", started)
	}
}

func TestAReportedSizeGoesWithAWrongSweepEvenIfItHasNotFinished(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "right", Axes: "seq_len: [40, 80]", Search: "certify: none",
		More: toyfleet.WithPolicy})
	r.Toy.Weights -= 400 * proto.MiB
	wrong := r.SweepToy(toyfleet.Matrix{Name: "wrong", Axes: "seq_len: [32, 36]", Search: "certify: none"})
	r.ReportOutOfMemory(facts.Size{SeqLen: 73, Batch: 1})
	isReported := func(run *toyfleet.Run) bool { return run.Cell.SeqLen == 73 }
	for !slices.ContainsFunc(r.Toy.Runs, isReported) {
		if !r.Step() {
			t.Fatal("the reported size was not measured")
		}
	}
	r.Toy.Weights += 400 * proto.MiB
	r.RetractAll(wrong)
	r.RestLong()
	r.WantTrusted("at rest", toyfleet.LengthsBetween(73, 73, 1))
}
