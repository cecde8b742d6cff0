package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const laterDriver = "590.44" + sim.SyntheticSuffix

var (
	proteins = toyMatrix{name: "proteins", axes: "seq_len: [64, 80]"}
	// vision is another job, since its variable is none of the allocator's.
	vision = toyMatrix{name: "vision", axes: "seq_len: [40, 48], env: [" + modeEnv + "]"}
)

// upgrade gives some GPUs, or all, a driver, and lets the fleet notice.
func (r *rig) upgrade(driver string, gpus ...*rigGPU) {
	if len(gpus) == 0 {
		gpus = r.gpus
	}
	for _, g := range gpus {
		g.Driver = driver
		g.ContextOffset = map[string]proto.Bytes{nextDriver: 400 * proto.MiB, laterDriver: 500 * proto.MiB}[driver]
	}
	r.settle()
}

func (r *rig) changeAll(change func(*rigGPU)) {
	for _, g := range r.gpus {
		change(g)
	}
	r.restLong()
}

func (r *rig) describeBehind() string {
	listed := r.listBehind()
	finding := health.Finding{Sweeps: &listed}
	return strings.Join(append(finding.Lines(), finding.Details()...), "\n")
}

// wantBehind fails unless the finding lists exactly these names, and says some words of them.
func (r *rig) wantBehind(words string, names ...string) {
	r.t.Helper()
	got := lists.Map(r.listBehind(), func(s health.Sweep) string { return s.Matrix.Name })
	if text := r.describeBehind(); !slices.Equal(got, names) || !strings.Contains(text, words) {
		r.t.Fatalf("the finding says %q, want %q of %q", text, words, names)
	}
}

// night runs matrix submit --remeasure, and returns how many runs of cells it has caused.
func (r *rig) night() int {
	r.t.Helper()
	before := r.countCellRuns()
	r.startRemeasure(SubmitRequest{})
	r.restLong()
	return r.countCellRuns() - before
}

func (r *rig) countCellRuns() (runs int) {
	for _, g := range r.gpus {
		runs += g.cellRuns
	}
	return runs
}

func (r *rig) wantQuietNight() {
	r.t.Helper()
	if started := r.startRemeasure(SubmitRequest{}); len(started) > 0 {
		r.t.Fatalf("a night without a change starts %s", started[0].Matrix.ID)
	}
}

// wantAnswers fails unless the quotas and the formula for all GPUs are trusted and enough, over a range of lengths.
func (r *rig) wantAnswers(shortest, longest int) {
	r.t.Helper()
	o := &oracle{history: history{rig: r}}
	for length := shortest; length <= longest; length++ {
		size := facts.Size{SeqLen: length, Batch: 1}
		q := oracleQuestion{Size: size, model: sim.GPU, driver: quota.AllDrivers, kind: proto.QuotaAllocator}
		if doubts := o.findDoubts(q); len(doubts) > 0 {
			r.t.Fatalf("%v is not trusted: %q", q, doubts.Messages())
		}
		o.checkQuota(q)
	}
}

func (r *rig) dismiss(id proto.MatrixID) {
	r.t.Helper()
	isDismissed, err := r.c.Dismiss(r.t.Context(), id, "operator")
	r.must(err)
	if !isDismissed {
		r.t.Fatalf("%s was not dismissed", id)
	}
}

// fleetChanges are those after which one command must bring every answer back, with words that the finding has.
var fleetChanges = map[string]struct {
	says string
	do   func(*rig)
}{
	"a driver": {"not measured on the H200 with driver " + nextDriver, func(r *rig) {
		r.upgrade(nextDriver)
	}},
	"a driver on one":    {"with driver " + nextDriver, func(r *rig) { r.upgrade(nextDriver, r.gpus[0]) }},
	"a torch":            {"and torch " + newTorch, func(r *rig) { r.changeAll(withNewTorch) }},
	"a firmware":         {"before the firmware or software changed", func(r *rig) { r.changeAll(withFirmware) }},
	"a torch on one GPU": {"and torch " + newTorch, func(r *rig) { withNewTorch(r.gpus[0]); r.restLong() }},
	"a driver and a torch on one GPU": {"and torch " + newTorch, func(r *rig) {
		withNewTorch(r.gpus[0])
		r.upgrade(nextDriver)
	}},
	"an edit of the script": {"the job has changed on host-gpu-000", func(r *rig) {
		r.install(smallScript + "#edited")
		r.restLong()
	}},
	"an edit and a driver": {"the job has changed", func(r *rig) {
		r.install(smallScript + "#edited")
		r.upgrade(nextDriver)
	}},
}

func withNewTorch(g *rigGPU) { g.Odd.Torch = newTorch }
func withFirmware(g *rigGPU) { g.Odd.Context += firmware }

func TestOneCommandBringsEverySweepBack(t *testing.T) {
	for name, change := range fleetChanges {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newToyRig(t, sameDriver(2)...)
			r.install(smallScript)
			r.sweepToy(proteins)
			r.sweepToy(vision)
			r.wantBehind("")
			r.wantQuietNight()

			change.do(r)
			r.elect()
			r.wantBehind(change.says, "proteins", "vision")
			r.night()
			r.wantBehind("")
			r.wantAnswers(64, 80)
			r.wantQuietNight()
		})
	}
}

func TestAFailingJobIsTriedOnceForEachChange(t *testing.T) {
	for name, change := range fleetChanges {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newToyRig(t, sameDriver(2)...)
			r.install(smallScript)
			r.sweepToy(proteins)
			r.toy.spoil = crash
			change.do(r)
			if r.night() == 0 {
				t.Fatal("the job was not tried")
			}
			r.elect()
			r.wantBehind("its runs failed there", "proteins")
			r.wantQuietNight()

			r.toy.spoil = nil
			r.startRemeasure(SubmitRequest{Again: true})
			r.restLong()
			r.wantBehind("")
		})
	}
}

func TestASecondFirmwareIsANewChange(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(proteins)
	r.toy.spoil = crash
	for range 2 {
		r.changeAll(withFirmware)
		if r.night() == 0 {
			t.Fatal("the job was not tried")
		}
		r.wantQuietNight()
	}
}

func TestAJobThatHasNeverRunHasNoAnswersToLose(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.toy.spoil = crash
	r.sweepToy(proteins)
	r.upgrade(nextDriver)
	r.wantBehind("")
	r.wantQuietNight()
}

func TestANewCardIsOnlyForTheMatricesThatTargetIt(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.sweepToy(toyMatrix{name: "pinned", axes: vision.axes, more: "target: {gpu: " + sim.GPU + "}"})
	old := r.gpus[0].cellRuns
	r.add(sim.Driver).model = secondModel
	r.settle()
	r.wantBehind("not measured on the H200 NVL", "proteins")
	started := r.startRemeasure(SubmitRequest{})
	r.restLong()
	r.wantBehind("")
	runs := r.gpus[1].cellRuns
	// The number of check runs is an estimate.
	isAnnounced := len(started) == 1 && started[0].Runs <= runs && 3*started[0].Runs >= 2*runs
	if !isAnnounced || r.gpus[0].cellRuns != old {
		t.Errorf("started %+v; the new card has made %d runs, and the old one %d more",
			started, runs, r.gpus[0].cellRuns-old)
	}
}

func TestOnlyTheOutdatedCellsRun(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(toyMatrix{name: "wide", axes: "seq_len: [64, 72, 80]", search: "checks: 0"})
	r.changeAll(withFirmware)
	r.sweepToy(toyMatrix{name: "narrow", axes: "seq_len: [64, 72]", search: "checks: 0", remeasure: true})
	r.toy.runs = nil
	r.night()
	r.wantBehind("")
	lengths := lists.Distinct(r.toy.runs, func(run *toyRun) int { return run.Cell.SeqLen })
	if fmt.Sprint(lengths) != "[80]" {
		t.Errorf("the lengths %v have run", lengths)
	}
}

func TestASweepThatAnotherCoversIsNotListed(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "wide", axes: "seq_len: [48, 64, 96]", more: withPolicy})
	r.sweepToy(toyMatrix{name: "inside", axes: "seq_len: [70, 74]"})
	r.sweepToy(toyMatrix{name: "outside", axes: "seq_len: [90, 120]"})
	r.upgrade(nextDriver)
	r.restLong()
	r.wantBehind("", "outside")
	r.night()
	r.wantAnswers(48, 120)
}

func TestCancelledAndRetractedSweepsAreLeftOut(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.retractAll(r.sweepToy(vision))
	id := r.submitToy(proteins)
	for range 4 {
		r.step()
	}
	_, err := r.c.Cancel(t.Context(), id)
	r.must(err)
	r.upgrade(nextDriver)
	r.wantBehind("")
	r.wantQuietNight()
}

func TestADismissalLastsUntilTheNextChange(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	id := r.sweepToy(proteins)
	r.upgrade(nextDriver, r.gpus[0])
	r.dismiss(id)
	r.upgrade(nextDriver)
	r.elect()
	r.wantBehind("")
	r.wantQuietNight()
	if _, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1}); err != nil {
		t.Errorf("its results are gone: %v", err)
	}
	r.upgrade(laterDriver, r.gpus[0])
	r.wantBehind(laterDriver, "proteins")
}

func TestTheOutdatedCellsOfADismissedSweepRunForOthers(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	unused := r.sweepToy(toyMatrix{name: "unused", axes: "seq_len: [40, 48]"})
	r.sweepToy(proteins)
	r.growAndShow(32)
	run := r.replica.View().Inventory.Increases.LastGrownRun()
	r.wantBehind("Run "+string(run.Task)+" showed at length 80", "proteins", "short", "unused")
	r.dismiss(unused)
	r.night()
	r.wantAnswers(64, 80)
	r.upgrade(sim.Driver)
	r.wantBehind("")
}

func TestAMatrixOutlivesItsFirstSweep(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	first := r.sweepToy(proteins)
	r.upgrade(nextDriver)
	r.night()
	preview, err := r.c.Retract(t.Context(), RetractRequest{Sweep: first, Remove: true, DryRun: true})
	r.must(err)
	if !preview.Preview.NoAnswerChanges {
		t.Errorf("the preview for the old driver's sweep is %+v", preview.Preview)
	}
	r.removeSweep(first)
	r.wantAnswers(64, 80)
	r.upgrade(laterDriver)
	r.wantBehind(laterDriver, "proteins")

	preview, err = r.c.Retract(t.Context(), RetractRequest{Sweep: r.outdated()[0], Remove: true, DryRun: true})
	r.must(err)
	if preview.Preview.NoAnswerChanges {
		t.Errorf("the preview for the sweep that answers stand on is %+v", preview.Preview)
	}
}

func TestNothingIsStartedForAnOfflineGPU(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(proteins)
	away := r.gpus[0]
	r.signOff(away)
	r.settle()
	r.wantBehind("")

	away.offline = false
	r.signedOff = nil
	r.upgrade(nextDriver, away)
	r.signOff(away)
	r.settle()
	r.wantBehind("start or free an agent there", "proteins")
	r.wantQuietNight()
	away.offline = false
	r.signedOff = nil
	r.settle()
	r.night()
	r.wantBehind("")
}

func TestEachVariantComesBack(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	r.submitVariants(twoRecycles, "")
	r.settle()
	r.upgrade(nextDriver)
	r.wantBehind(nextDriver, "rig")
	if started := r.startRemeasure(SubmitRequest{}); len(started) != 1 || started[0].New != 4 {
		t.Errorf("started %+v, want one sweep with the cells of both variants", started)
	}
	r.settle()
	r.wantBehind("")
}

func TestARuleForADriverStillHolds(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: rules\nworkload: {name: %q}\n"+
		"axes: {seq_len: [64, 72, 80], driver: [%s, %s]}\nexclude: [{driver: %[3]s, seq_len: 80}]\n",
		toyWorkload, sim.Driver, nextDriver)
	_, err := r.c.Submit(t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.must(err)
	r.settle()
	r.upgrade(nextDriver)
	r.wantQuietNight()
}

func TestAnOriginLimitsTheRequest(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.upgrade(nextDriver)
	for _, want := range []struct {
		origin proto.Origin
		sweeps int
	}{{proto.OriginMeasured, 0}, {proto.OriginSimulated, 1}} {
		started := r.startRemeasure(SubmitRequest{Origin: want.origin, OnlyOrigin: true})
		if len(started) != want.sweeps {
			t.Errorf("for %s, %+v was started", want.origin, started)
		}
	}
}

func TestSweepsComeBackBesideAnOldCoordinator(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.must(r.setMember("old", lastReleaseFormat))
	id := r.sweepToy(proteins)
	r.upgrade(nextDriver)
	if _, err := r.c.Dismiss(t.Context(), id, ""); !strings.Contains(fmt.Sprint(err), registry.ErrOldMember.Error()) {
		t.Errorf("a dismissal gives %v", err)
	}
	r.night()
	r.wantBehind("")
}

func TestAnotherTeamsRunUnderANewTorchVouchesForNothing(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.changeAll(withNewTorch)
	const axes = `seq_len: [96], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.sweepToy(toyMatrix{name: "other", axes: axes})
	a, err := r.toyAnswers().quota(quota.AllDrivers, facts.Size{SeqLen: 71, Batch: 1})
	if err != nil || !a.WarningList().Has(warning.NotCovered) {
		t.Errorf("the answer has the cap %s and the reasons %v, %v", a.AllocatorCap, a.Reasons, err)
	}
}

func TestAnUnmeasuredDriverIsOneSentenceWithBothCodes(t *testing.T) {
	r := newToyRig(t, sameDriver(30)...)
	r.sweepToy(proteins)
	r.upgrade(nextDriver, r.gpus[0])
	for _, drivers := range []string{quota.AllDrivers, sim.Driver + ",590.44"} {
		a, err := r.toyAnswers().quota(drivers, facts.Size{SeqLen: 64, Batch: 1})
		r.must(err)
		doubts := a.WarningList().Doubts()
		hasBothCodes := doubts.Has(warning.StandIn) && doubts.Has(warning.NotCovered)
		if !hasBothCodes || len(a.Warnings()) != 1 || !slices.Equal(a.NotCovered, a.Warnings()) {
			t.Errorf("for %s the reasons are %+v", drivers, a.Reasons)
		}
	}
}

func TestAPlanIsKeptWhileNothingChanges(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	first := r.planBehind()
	r.settle()
	if r.planBehind() != first {
		t.Error("the plan was made again")
	}
}
