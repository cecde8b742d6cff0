package coordinator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// submitMatrix submits a matrix of ESMFold. axes and search are the insides of those two keys.
func (r *rig) submitMatrix(name, axes, search string, remeasure bool) proto.MatrixID {
	r.t.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: %s\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}\n", name, search, axes)
	reply, err := r.c.Submit(r.t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure})
	r.must(err)
	return reply.Matrix.ID
}

// sweepMatrix runs a matrix without check runs to its end.
func (r *rig) sweepMatrix(name, axes string) proto.MatrixID {
	r.t.Helper()
	id := r.submitMatrix(name, axes, "checks: 0", false)
	r.settle()
	return id
}

func (r *rig) removeSweep(id proto.MatrixID) {
	r.t.Helper()
	_, err := r.c.Retract(r.t.Context(), RetractRequest{Sweep: id, Remove: true})
	r.must(err)
	r.settle()
}

// fullAdviser answers as the API does.
func (r *rig) fullAdviser() quota.Adviser {
	programs := r.c.Programs()
	return quota.Adviser{View: r.replica.View(), Now: r.now, Agents: r.known, Library: quota.Library{
		Family: func(d proto.Digest) (*allocator.Family, error) { return programs.Family(r.t.Context(), r.memory, d) },
		Recording: func(d proto.Digest) (*allocator.Program, error) {
			return programs.Recording(r.t.Context(), r.memory, d)
		}}}
}

func questionAbout(length int) quota.Question {
	return quota.Question{Subject: quota.Subject{Workload: "esmfold", Driver: "all"}, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
}

func (r *rig) quotaOf(length int) quota.Recommendation {
	r.t.Helper()
	a, err := r.fullAdviser().Recommend(questionAbout(length))
	r.must(err)
	return a
}

// formulaReserve returns the reserve that the unpinned formula gives a length, or 0 if none covers it.
func (r *rig) formulaReserve(length int) (reserve proto.Bytes) {
	a := r.fullAdviser()
	for _, set := range a.View.Coefficients {
		for _, c := range a.Formulas(set) {
			if c.Target == proto.TargetReserve && c.Domain.Contains(length, 1) {
				reserve = max(reserve, c.Bytes(length, 1))
			}
		}
	}
	return reserve
}

// warningsOf returns what an answer says against itself.
func warningsOf(a quota.Recommendation) string {
	return strings.Join(a.NotCovered, "") + a.OutOfDate
}

func updateFirmware(gpus ...*rigGPU) {
	for _, g := range gpus {
		g.Odd.Context = firmware
	}
}

// Two of three GPUs have the new firmware, and are checked. A sweep then runs on the third, which is updated last.
func TestASweepDuringAStagedUpdateCoversTheUpdatedGPUs(t *testing.T) {
	memory := newCardMemory()
	updated := newRig(t, memory, sim.Driver)
	updateFirmware(updated.gpus...)
	updated.sweepMatrix("long", "seq_len: [384], driver: installed")
	want := updated.quotaOf(384).Card

	r := newRig(t, memory, sameDriver(3)...)
	r.sweep("")
	first, last := r.gpus[:2], r.gpus[2]
	updateFirmware(first...)
	r.check(first...)
	first[0].busy, first[1].busy = true, true // they are back in production
	r.sweepMatrix("long", "seq_len: [384], driver: installed")
	first[0].busy, first[1].busy = false, false
	look := func(when string) {
		if a := r.quotaOf(384); a.Card < want {
			t.Errorf("%s, length 384 gets a reserve of %s; the updated GPUs need %s", when, a.Card.InMiB(), want.InMiB())
		}
	}
	look("with two of three GPUs updated")
	updateFirmware(last)
	r.check()
	look("with all GPUs updated and checked")
	r.startRemeasure(SubmitRequest{})
	r.settle()
	look("after matrix submit --remeasure")
}

// ECC is turned on everywhere. Then a cell that was only predicted is certified, which takes test runs but no recording.
func TestATestRunDoesNotBringBackTheLargerCard(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	r.submitMatrix("more", "seq_len: [80], driver: installed", "checks: 0, certify: none", false)
	r.settle()
	count := func() quota.Replicas {
		replicas, err := r.fullAdviser().ReplicasOn(questionAbout(64), 0)
		r.must(err)
		return replicas
	}
	for _, g := range r.gpus {
		g.Odd.ECC = 9 * proto.GiB
	}
	r.check()
	want := count()
	r.sweepMatrix("more", "seq_len: [80], driver: installed")
	if got := count(); got.Replicas > want.Replicas || got.Card > want.Card {
		t.Errorf("with ECC on, %d replicas fit in %s; after a test run the answer is %d replicas in %s (card_total %s, warning %q)",
			want.Replicas, want.Card.InMiB(), got.Replicas, got.Card.InMiB(), got.At.CardTotal.InMiB(), warningsOf(got.At))
	}
}

// Measuring one matrix again shows the update. The operator then removes that sweep, and asks about another matrix.
func TestRemovingASweepLowersNoOtherMatrix(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	r.sweepMatrix("wide", "seq_len: [80, 96], driver: installed")
	updateFirmware(r.gpus...)
	again := r.submit(true, "")
	r.settle()
	before, formula := r.quotaOf(96), r.formulaReserve(96)
	r.removeSweep(again)
	if after := r.quotaOf(96); after.Card < before.Card {
		t.Errorf("the GPUs have not changed, but the reserve of length 96 fell from %s to %s", before.Card.InMiB(), after.Card.InMiB())
	}
	if after := r.formulaReserve(96); after < formula-4*proto.MiB {
		t.Errorf("its formula fell from %s to %s", formula.InMiB(), after.InMiB())
	}
}

// The fleet moves to a second driver and gets new firmware. Then the same cards get a third driver, which has no sweep yet.
func TestANewDriverKeepsTheFirmwareIncrease(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	install := func(driver string) {
		for _, g := range r.gpus {
			g.Driver, g.ContextOffset = driver, 48*proto.MiB
		}
		r.settle()
	}
	r.sweep("")
	r.sweepMatrix("long", "seq_len: [384], driver: installed")
	install(nextDriver)
	r.sweep("")
	updateFirmware(r.gpus...)
	r.check()
	before := r.quotaOf(384)
	install("590.44.01")
	if after := r.quotaOf(384); after.Card < before.Card {
		t.Errorf("the same cards needed a reserve of %s for length 384; under a new driver they get %s (%s; warning %q)",
			before.Card.InMiB(), after.Card.InMiB(), after.DriverSummary(), warningsOf(after))
	}
}

// After an update, the formulas are fitted once more from old recordings, because a matrix is removed. Then all is
// measured again. The test reads the formula whenever background work, such as a fit, is about to begin.
func TestAFormulaNeverDipsDuringARefit(t *testing.T) {
	r, wide := twoMatrices(t, newCardMemory())
	updateFirmware(r.gpus...)
	r.check()
	r.removeSweep(wide)
	before := r.formulaReserve(64)
	lowest := before
	r.term = r.c.NewTerm(func(work func()) {
		lowest = min(lowest, r.formulaReserve(64))
		work()
	})
	r.submit(true, "")
	r.settle()
	if after := r.formulaReserve(64); lowest < min(before, after)-4*proto.MiB {
		t.Errorf("the formula's reserve for length 64 went from %s to %s, and to %s once the fit had ended", before.InMiB(), lowest.InMiB(), after.InMiB())
	}
}

func TestAnswersReturnAfterARollbackAndANewSweep(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	before, formula := r.quotaOf(64), r.formulaReserve(64)
	updateFirmware(r.gpus...)
	r.settle()
	if got := r.quotaOf(64); got.Card != before.Card+firmware || r.formulaReserve(64) != formula+firmware {
		t.Fatalf("without a check the reserve went from %s to %s, and the formula from %s to %s", before.Card, got.Card, formula, r.formulaReserve(64))
	}
	r.submit(true, "")
	r.settle()
	for _, g := range r.gpus {
		g.Odd.Context = 0
	}
	r.settle()
	if r.quotaOf(64).OutOfDate == "" || len(r.outdated()) != 1 {
		t.Fatalf("after the rollback nothing says that the results are too high: %v", r.outdated())
	}
	_, err := r.c.Submit(t.Context(), SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true})
	r.must(err)
	r.settle()
	if got := r.quotaOf(64); got.Card != before.Card || r.formulaReserve(64) != formula || warningsOf(got) != "" {
		t.Errorf("the reserve is %s and was %s; the formula gives %s and gave %s; warnings: %q", got.Card, before.Card, r.formulaReserve(64), formula, warningsOf(got))
	}
}

func TestAGPUThatCannotMeasureItselfKeepsItsContextAndIsNamed(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	g := r.gpus[0]
	r.sweep("")
	updateFirmware(g)
	r.settle()
	before := r.quotaOf(64)
	g.offline = true
	r.settle()
	g.offline, g.noBaseline, g.busy = false, true, true
	r.settle()
	if got := r.quotaOf(64); got.Card != before.Card || !strings.Contains(strings.Join(got.NotCovered, ""), g.info().Host) {
		t.Errorf("the reserve went from %s to %s, and not covered are %q", before.Card, got.Card, got.NotCovered)
	}
	g.noBaseline, g.busy = false, false
	r.settle()
	if got := r.quotaOf(64); got.NotCovered != nil {
		t.Errorf("once it has measured itself: %q", got.NotCovered)
	}
}

func TestOfflineGPUsDoNotOutvoteAllOnlineOnes(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	r.check()
	before := r.quotaOf(64).Card
	for _, g := range r.gpus {
		r.signOff(g)
	}
	updateFirmware(r.add(sim.Driver), r.add(sim.Driver))
	r.settle()
	r.check()
	if got := r.quotaOf(64); got.Card != before+firmware || r.verdict(r.gpus[3]).SetAside {
		t.Errorf("the reserve went from %s to %s, and the verdict is %+v", before, got.Card, r.verdict(r.gpus[3]))
	}
	id := r.submit(true, "")
	r.settle()
	r.wantState(id, "settled")
}

func TestANewDriverDoesNotClearAnOddGPU(t *testing.T) {
	r, odd := oddFleet(t, newCardMemory())
	upgrade := func(g *rigGPU) {
		g.Driver, g.ContextOffset = nextDriver, 48*proto.MiB
		r.settle()
		r.sweep("")
		r.check()
	}
	before := r.quotaOf(64).Card
	upgrade(odd)
	r.want(odd, proto.GPUDiffers, "no normal GPU has its new ones yet")
	upgrade(r.gpus[1])
	r.want(odd, proto.GPUDiffers, "64 MiB larger")
	if got := r.quotaOf(64); got.Card != before+48*proto.MiB || !strings.Contains(warningsOf(got), odd.info().Host) {
		t.Errorf("the reserve went from %s to %s, with the warnings %q", before, got.Card, warningsOf(got))
	}
	odd.Odd.Context = 0
	r.settle()
	r.want(odd, proto.GPUGood, "")
}

// Two of three upgraded GPUs are back in production before their agents could measure the new driver's context.
func TestContextsOfTheOldDriverDoNotOutvoteTheNewOne(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	before, idle := r.quotaOf(64).Card, r.gpus[0]
	for _, g := range r.gpus {
		g.Driver, g.ContextOffset, g.noBaseline, g.busy = nextDriver, 48*proto.MiB, g != idle, g != idle
	}
	r.settle()
	if got := r.verdict(idle); got.Verdict == proto.GPUDiffers {
		t.Fatalf("the only GPU that has measured the new driver differs: %s", got.Why)
	}
	r.sweep("")
	if got := r.quotaOf(64).Card; got != before+48*proto.MiB {
		t.Errorf("the reserve went from %s to %s", before.InMiB(), got.InMiB())
	}
}

func TestAnOddGPUIsCoveredUntilANormalOneHasMeasuredTheNewDriver(t *testing.T) {
	r, odd := oddFleet(t, newCardMemory())
	before := r.quotaOf(64).Card
	for _, g := range r.gpus {
		g.Driver, g.ContextOffset, g.noBaseline, g.busy = nextDriver, 48*proto.MiB, g != odd, g != odd
	}
	r.settle()
	r.sweep("")
	if got, need := r.quotaOf(64).Card, before+48*proto.MiB+odd.Odd.Context; got < need {
		t.Errorf("the reserve is %s, and the GPU that ran the cells needs %s", got.InMiB(), need.InMiB())
	}
	for _, g := range r.gpus {
		g.noBaseline, g.busy = false, false
	}
	r.settle()
	if got := r.verdict(odd); !got.SetAside {
		t.Errorf("all GPUs have measured the new driver, and the verdict is %+v", got)
	}
}

// An agent of release 0.6.0 shows its context only in its runs, so it must get some.
func TestAGPUIsJudgedByTheContextOfItsPresentDriver(t *testing.T) {
	for _, oddity := range []proto.Bytes{0, firmware} {
		r := newRig(t, newCardMemory(), sim.Driver, sim.Driver, nextDriver)
		g := r.gpus[2]
		r.sweep("")
		g.Driver, g.ContextOffset, g.Odd.Context, g.noBaseline = sim.Driver, 0, oddity, true
		r.settle()
		if got := r.verdict(g); got.Verdict == proto.GPUDiffers {
			t.Fatalf("it differs before it has run under this driver: %s", got.Why)
		}
		ran := g.cellRuns
		r.sweepMatrix("wide", "seq_len: [80, 96], driver: installed")
		if got := r.verdict(g); g.cellRuns == ran || got.SetAside != (oddity > 0) {
			t.Errorf("with a context that is %s larger, it made %d runs and its verdict is %+v", oddity.InMiB(), g.cellRuns-ran, got)
		}
	}
}

func TestAnswersFollowATorchRolloutAndItsRollback(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep(withPolicy)
	r.sweepMatrix("wide", "seq_len: [96], driver: installed")
	before, g := r.quotaOf(64), r.gpus[0]
	g.Odd.Torch = "2.12.0"
	r.settle()
	r.want(g, proto.GPUGood, "")
	if got := r.quotaOf(64); got.Card <= before.Card || got.NotCovered != nil {
		t.Errorf("under both versions the reserve is %s, and was %s; not covered are %q", got.Card, before.Card, got.NotCovered)
	}
	if got := r.quotaOf(96); !strings.Contains(strings.Join(got.NotCovered, ""), g.info().Host) {
		t.Errorf("a size that only the old torch has run does not name the upgraded GPU: %q", got.NotCovered)
	}
	g.Odd.Torch = ""
	r.settle()
	if got := r.quotaOf(64); got.Card != before.Card || warningsOf(got) != "" {
		t.Errorf("after the rollback the reserve is %s, want %s; warnings: %q", got.Card, before.Card, warningsOf(got))
	}
	if got := r.quotaOf(80); got.NotCovered != nil || got.Torch != g.Torch() {
		t.Errorf("after the rollback a size between the cells is for torch %q, with the warnings %q", got.Torch, got.NotCovered)
	}
}

// One matrix is predicted from the other's recordings, and is not fitted again when those are replaced.
func TestAFormulaFallsWithTheRecordingsOfAnotherMatrix(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	measure := func(name string) {
		env := map[string]string{"plain": "{}", "split": `{PYTORCH_CUDA_ALLOC_CONF: "max_split_size_mb:128"}`}[name]
		r.submitMatrix(name, "seq_len: [64, 65], driver: installed, env: ["+env+"]", "checks: 0", true)
		r.settle()
	}
	measure("plain")
	measure("split")
	before := r.formulaReserve(64)
	updateFirmware(r.gpus...)
	measure("plain")
	r.gpus[0].Odd.Context = 0
	measure("split")
	measure("plain")
	if got := r.formulaReserve(64); got != before {
		t.Errorf("the largest formula gives %s, and gave %s on the same GPU", got.InMiB(), before.InMiB())
	}
}

func TestAFractionForASmallerCardNamesTheLargerOnes(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver, nextDriver)
	r.sweep("")
	r.gpus[0].Odd.ECC = 9 * proto.GiB
	r.settle()
	got := strings.Join(r.quotaOf(64).NotCovered, "")
	if !strings.Contains(got, r.gpus[1].info().Host) || strings.Contains(got, r.gpus[0].info().Host) {
		t.Errorf("not covered are %q", got)
	}
}

func TestASweepEndsAlthoughEachGPUIsOddInItsOwnWay(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	updateFirmware(r.gpus[1])
	r.gpus[2].Odd.ECC = 8 * proto.GiB
	r.settle()
	for _, g := range r.gpus[1:] {
		g.Driver, g.ContextOffset = nextDriver, 48*proto.MiB
	}
	r.settle()
	r.wait(proto.SetAsideFor)
	r.wantState(r.sweep(""), "settled")
}

func TestTheListOfDriversNamesAnOddGPU(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver, sim.Driver, sim.Driver)
	r.sweep(withPolicy)
	odd := func() string {
		view := r.replica.View()
		return quota.Adviser{View: view}.DriverLister()([]string{quota.AllDrivers}, proto.OriginSimulated, view.Inventory.GPUs[r.gpus[0].id].Stack.GPU)[0].Odd
	}
	if got := odd(); got != "" {
		t.Errorf("all GPUs are alike, but: %s", got)
	}
	r.gpus[2].Odd.Context = 400 * proto.MiB
	r.check()
	if got := odd(); !strings.Contains(got, "may not hold on the GPU of ") || !strings.Contains(got, "400 MiB larger") {
		t.Errorf("the odd GPU is described as %q", got)
	}
}
