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
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func dismiss(r *toyfleet.Rig, id proto.MatrixID) {
	r.T.Helper()
	isDismissed, err := r.Leader.Dismiss(r.T.Context(), id, "operator")
	r.Must(err)
	if !isDismissed {
		r.T.Fatalf("%s was not dismissed", id)
	}
}

// fleetChanges are those after which one command must bring every answer back, with words that the finding has.
var fleetChanges = map[string]struct {
	says string
	do   func(*toyfleet.Rig)
}{
	"a driver": {"not measured on the H200 with driver " + toyfleet.NextDriver, func(r *toyfleet.Rig) {
		r.Upgrade(toyfleet.NextDriver)
	}},
	"a driver on one": {"with driver " + toyfleet.NextDriver, func(r *toyfleet.Rig) {
		r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
	}},
	"a torch":    {"and torch " + toyfleet.NewTorch, func(r *toyfleet.Rig) { r.ChangeAll(toyfleet.WithNewTorch) }},
	"a firmware": {"before the firmware or software changed", func(r *toyfleet.Rig) { r.ChangeAll(withFirmware) }},
	"a torch on one GPU": {"and torch " + toyfleet.NewTorch, func(r *toyfleet.Rig) {
		toyfleet.WithNewTorch(r.GPUs[0])
		r.RestLong()
	}},
	"a driver and a torch on one GPU": {"and torch " + toyfleet.NewTorch, func(r *toyfleet.Rig) {
		toyfleet.WithNewTorch(r.GPUs[0])
		r.Upgrade(toyfleet.NextDriver)
	}},
	"an edit of the script": {"the job has changed on host-gpu-000", func(r *toyfleet.Rig) {
		r.Install(toyfleet.SmallScript + "#edited")
		r.RestLong()
	}},
	"an edit and a driver": {"the job has changed", func(r *toyfleet.Rig) {
		r.Install(toyfleet.SmallScript + "#edited")
		r.Upgrade(toyfleet.NextDriver)
	}},
}

func withFirmware(g *toyfleet.GPU) { g.Odd.Context += toyfleet.Firmware }

func TestOneCommandBringsEverySweepBack(t *testing.T) {
	for name, change := range fleetChanges {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
			r.Install(toyfleet.SmallScript)
			r.SweepToy(toyfleet.Proteins)
			r.SweepToy(toyfleet.Vision)
			r.WantBehind("")
			r.WantQuietNight()

			change.do(r)
			r.Elect()
			r.WantBehind(change.says, "proteins", "vision")
			r.Night()
			r.WantBehind("")
			wantAnswers(r, 64, 80)
			r.WantQuietNight()
		})
	}
}

func TestAFailingJobIsTriedOnceForEachChange(t *testing.T) {
	for name, change := range fleetChanges {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
			r.Install(toyfleet.SmallScript)
			r.SweepToy(toyfleet.Proteins)
			r.Toy.Spoil = toyfleet.Crash
			change.do(r)
			if r.Night() == 0 {
				t.Fatal("the job was not tried")
			}
			r.Elect()
			r.WantBehind("its runs failed there", "proteins")
			r.WantQuietNight()

			r.Toy.Spoil = nil
			r.StartRemeasure(coordinator.SubmitRequest{Again: true})
			r.RestLong()
			r.WantBehind("")
		})
	}
}

func TestASecondFirmwareIsANewChange(t *testing.T) {
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	r.SweepToy(toyfleet.Proteins)
	r.Toy.Spoil = toyfleet.Crash
	for range 2 {
		r.ChangeAll(withFirmware)
		if r.Night() == 0 {
			t.Fatal("the job was not tried")
		}
		r.WantQuietNight()
	}
}

func TestAJobThatHasNeverRunHasNoAnswersToLose(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.Toy.Spoil = toyfleet.Crash
	r.SweepToy(toyfleet.Proteins)
	r.Upgrade(toyfleet.NextDriver)
	r.WantBehind("")
	r.WantQuietNight()
}

func TestANewCardIsOnlyForTheMatricesThatTargetIt(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Proteins)
	r.SweepToy(toyfleet.Matrix{Name: "pinned", Axes: toyfleet.Vision.Axes, More: "target: {gpu: " + sim.GPU + "}"})
	old := r.GPUs[0].CellRuns
	r.Add(sim.Driver).Model = toyfleet.SecondModel
	r.Settle()
	r.WantBehind("not measured on the H200 NVL", "proteins")
	started := r.StartRemeasure(coordinator.SubmitRequest{})
	r.RestLong()
	r.WantBehind("")
	runs := r.GPUs[1].CellRuns
	// The number of check runs is an estimate.
	isAnnounced := len(started) == 1 && started[0].Runs <= runs && 3*started[0].Runs >= 2*runs
	if !isAnnounced || r.GPUs[0].CellRuns != old {
		t.Errorf("started %+v; the new card has made %d runs, and the old one %d more",
			started, runs, r.GPUs[0].CellRuns-old)
	}
}

func TestOnlyTheOutdatedCellsRun(t *testing.T) {
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	r.SweepToy(toyfleet.Matrix{Name: "wide", Axes: "seq_len: [64, 72, 80]", Search: "checks: 0"})
	r.ChangeAll(withFirmware)
	r.SweepToy(toyfleet.Matrix{Name: "narrow", Axes: "seq_len: [64, 72]", Search: "checks: 0", Remeasure: true})
	r.Toy.Runs = nil
	r.Night()
	r.WantBehind("")
	lengths := lists.Distinct(r.Toy.Runs, func(run *toyfleet.Run) int { return run.Cell.SeqLen })
	if fmt.Sprint(lengths) != "[80]" {
		t.Errorf("the lengths %v have run", lengths)
	}
}

func TestASweepThatAnotherCoversIsNotListed(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "wide", Axes: "seq_len: [48, 64, 96]", More: toyfleet.WithPolicy})
	r.SweepToy(toyfleet.Matrix{Name: "inside", Axes: "seq_len: [70, 74]"})
	r.SweepToy(toyfleet.Matrix{Name: "outside", Axes: "seq_len: [90, 120]"})
	r.Upgrade(toyfleet.NextDriver)
	r.RestLong()
	r.WantBehind("", "outside")
	r.Night()
	wantAnswers(r, 48, 120)
}

func TestCancelledAndRetractedSweepsAreLeftOut(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.RetractAll(r.SweepToy(toyfleet.Vision))
	id := r.SubmitToy(toyfleet.Proteins)
	for range 4 {
		r.Step()
	}
	_, err := r.Leader.Cancel(t.Context(), id)
	r.Must(err)
	r.Upgrade(toyfleet.NextDriver)
	r.WantBehind("")
	r.WantQuietNight()
}

func TestADismissalLastsUntilTheNextChange(t *testing.T) {
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	id := r.SweepToy(toyfleet.Proteins)
	r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
	dismiss(r, id)
	r.Upgrade(toyfleet.NextDriver)
	r.Elect()
	r.WantBehind("")
	r.WantQuietNight()
	if _, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1}); err != nil {
		t.Errorf("its results are gone: %v", err)
	}
	r.Upgrade(toyfleet.LaterDriver, r.GPUs[0])
	r.WantBehind(toyfleet.LaterDriver, "proteins")
}

func TestTheOutdatedCellsOfADismissedSweepRunForOthers(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	unused := r.SweepToy(toyfleet.Matrix{Name: "unused", Axes: "seq_len: [40, 48]"})
	r.SweepToy(toyfleet.Proteins)
	r.GrowAndShow(32)
	run := r.Replica.View().Inventory.Increases.LastGrownRun()
	r.WantBehind("Run "+string(run.Task)+" showed at length 80", "proteins", "short", "unused")
	dismiss(r, unused)
	r.Night()
	wantAnswers(r, 64, 80)
	r.Upgrade(sim.Driver)
	r.WantBehind("")
}

func TestAMatrixOutlivesItsFirstSweep(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	first := r.SweepToy(toyfleet.Proteins)
	r.Upgrade(toyfleet.NextDriver)
	r.Night()
	preview, err := r.Leader.Retract(t.Context(), coordinator.RetractRequest{Sweep: first, Remove: true, DryRun: true})
	r.Must(err)
	if !preview.Preview.NoAnswerChanges {
		t.Errorf("the preview for the old driver's sweep is %+v", preview.Preview)
	}
	r.RemoveSweep(first)
	wantAnswers(r, 64, 80)
	r.Upgrade(toyfleet.LaterDriver)
	r.WantBehind(toyfleet.LaterDriver, "proteins")

	request := coordinator.RetractRequest{Sweep: r.Outdated()[0], Remove: true, DryRun: true}
	preview, err = r.Leader.Retract(t.Context(), request)
	r.Must(err)
	if preview.Preview.NoAnswerChanges {
		t.Errorf("the preview for the sweep that answers stand on is %+v", preview.Preview)
	}
}

func TestNothingIsStartedForAnOfflineGPU(t *testing.T) {
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	r.SweepToy(toyfleet.Proteins)
	away := r.GPUs[0]
	r.SignOff(away)
	r.Settle()
	r.WantBehind("")

	away.Offline = false
	r.Departed = nil
	r.Upgrade(toyfleet.NextDriver, away)
	r.SignOff(away)
	r.Settle()
	r.WantBehind("start or free an agent there", "proteins")
	r.WantQuietNight()
	away.Offline = false
	r.Departed = nil
	r.Settle()
	r.Night()
	r.WantBehind("")
}

func TestEachVariantComesBack(t *testing.T) {
	r := toyfleet.NewRig(t, toyfleet.NewCardMemory(), sim.Driver)
	r.SubmitVariants(toyfleet.TwoRecycles, "")
	r.Settle()
	r.Upgrade(toyfleet.NextDriver)
	r.WantBehind(toyfleet.NextDriver, "rig")
	if started := r.StartRemeasure(coordinator.SubmitRequest{}); len(started) != 1 || started[0].New != 4 {
		t.Errorf("started %+v, want one sweep with the cells of both variants", started)
	}
	r.Settle()
	r.WantBehind("")
}

func TestARuleForADriverStillHolds(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: rules\nworkload: {name: %q}\n"+
		"axes: {seq_len: [64, 72, 80], driver: [%s, %s]}\nexclude: [{driver: %[3]s, seq_len: 80}]\n",
		toyfleet.Workload, sim.Driver, toyfleet.NextDriver)
	_, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	r.Settle()
	r.Upgrade(toyfleet.NextDriver)
	r.WantQuietNight()
}

func TestAnOriginLimitsTheRequest(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Proteins)
	r.Upgrade(toyfleet.NextDriver)
	for _, want := range []struct {
		origin proto.Origin
		sweeps int
	}{{proto.OriginMeasured, 0}, {proto.OriginSimulated, 1}} {
		started := r.StartRemeasure(coordinator.SubmitRequest{Origin: want.origin, OnlyOrigin: true})
		if len(started) != want.sweeps {
			t.Errorf("for %s, %+v was started", want.origin, started)
		}
	}
}

func TestAnotherTeamsRunUnderANewTorchVouchesForNothing(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Proteins)
	r.ChangeAll(toyfleet.WithNewTorch)
	const axes = `seq_len: [96], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.SweepToy(toyfleet.Matrix{Name: "other", Axes: axes})
	a, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: 71, Batch: 1})
	if err != nil || !a.WarningList().Has(warning.NotCovered) {
		t.Errorf("the answer has the cap %s and the reasons %v, %v", a.AllocatorCap, a.Reasons, err)
	}
}

func TestAnUnmeasuredDriverIsOneSentenceWithBothCodes(t *testing.T) {
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(30)...)
	r.SweepToy(toyfleet.Proteins)
	r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
	for _, drivers := range []string{answer.AllDrivers, sim.Driver + ",590.44"} {
		a, err := r.ToyAnswers().Quota(drivers, facts.Size{SeqLen: 64, Batch: 1})
		r.Must(err)
		doubts := a.WarningList().Doubts()
		hasBothCodes := doubts.Has(warning.StandIn) && doubts.Has(warning.NotCovered)
		if !hasBothCodes || len(a.Warnings()) != 1 || !slices.Equal(a.NotCovered(), a.Warnings()) {
			t.Errorf("for %s the reasons are %+v", drivers, a.Reasons)
		}
	}
}

func TestAPlanIsKeptWhileNothingChanges(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Proteins)
	first := r.PlanBehind()
	r.Settle()
	if r.PlanBehind() != first {
		t.Error("the plan was made again")
	}
}

// wantAnswers fails unless the quotas and the formula for all GPUs are trusted and enough, over a range of lengths.
func wantAnswers(r *toyfleet.Rig, shortest, longest int) {
	r.T.Helper()
	o := &oracle{Rig: r}
	for length := shortest; length <= longest; length++ {
		size := facts.Size{SeqLen: length, Batch: 1}
		q := oracleQuestion{Size: size, model: sim.GPU, driver: answer.AllDrivers, kind: proto.QuotaAllocator}
		if doubts := o.findDoubts(q); len(doubts) > 0 {
			r.T.Fatalf("%v is not trusted: %q", q, doubts.Messages())
		}
		o.checkQuota(q)
	}
}
