package toyfleet

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// formulaReserve returns the reserve that the unpinned formula gives a length, or 0 if none covers it.
func (r *Rig) formulaReserve(length int) (reserve proto.Bytes) {
	a := r.FullAdviser()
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
func warningsOf(a answer.Recommendation) string {
	return strings.Join(a.WarningList().Only(warning.NotCovered, warning.OutOfDate).Messages(), "")
}

func updateFirmware(gpus ...*GPU) {
	for _, g := range gpus {
		g.Odd.Context = Firmware
	}
}

// Two of three GPUs have the new firmware, and are checked. A sweep then runs on the third, which is updated last.
func TestASweepDuringAStagedUpdateCoversTheUpdatedGPUs(t *testing.T) {
	memory := NewCardMemory()
	updated := NewRig(t, memory, sim.Driver)
	updateFirmware(updated.GPUs...)
	updated.SweepMatrix("long", "seq_len: [384], driver: installed")
	want := updated.QuotaOf(384).Reserve

	r := NewRig(t, memory, SameDriver(3)...)
	r.Sweep("")
	first := r.GPUs[:2]
	last := r.GPUs[2]
	updateFirmware(first...)
	r.check(first...)
	first[0].Busy = true // they are back in production
	first[1].Busy = true
	r.SweepMatrix("long", "seq_len: [384], driver: installed")
	first[0].Busy = false
	first[1].Busy = false
	look := func(when string) {
		if a := r.QuotaOf(384); a.Reserve < want {
			t.Errorf("%s, length 384 gets a reserve of %s; the updated GPUs need %s",
				when, a.Reserve.InMiB(), want.InMiB())
		}
	}
	look("with two of three GPUs updated")
	updateFirmware(last)
	r.check()
	look("with all GPUs updated and checked")
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.Settle()
	look("after matrix submit --remeasure")
}

// ECC is turned on everywhere. Then a cell that was only predicted is certified, which takes test runs but no recording.
func TestATestRunDoesNotBringBackTheLargerCard(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.SubmitMatrix("more", "seq_len: [80], driver: installed", "checks: 0, certify: none", false)
	r.Settle()
	count := func() answer.Replicas {
		replicas, err := r.FullAdviser().ReplicasOn(QuestionAbout(64), 0)
		r.Must(err)
		return replicas
	}
	for _, g := range r.GPUs {
		g.Odd.ECC = 9 * proto.GiB
	}
	r.check()
	want := count()
	r.SweepMatrix("more", "seq_len: [80], driver: installed")
	if got := count(); got.Replicas > want.Replicas || got.Card > want.Card {
		t.Errorf("with ECC on, %d replicas fit in %s; after a test run the answer is %d replicas in %s (card_total %s, warning %q)",
			want.Replicas, want.Card.InMiB(), got.Replicas, got.Card.InMiB(), got.At.CardTotal.InMiB(), warningsOf(got.At))
	}
}

// Measuring one matrix again shows the update. The operator then removes that sweep, and asks about another matrix.
func TestRemovingASweepLowersNoOtherMatrix(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.SweepMatrix("wide", "seq_len: [80, 96], driver: installed")
	updateFirmware(r.GPUs...)
	again := r.Submit(true, "")
	r.Settle()
	before := r.QuotaOf(96)
	formula := r.formulaReserve(96)
	r.RemoveSweep(again)
	if after := r.QuotaOf(96); after.Reserve < before.Reserve {
		t.Errorf("the GPUs have not changed, but the reserve of length 96 fell from %s to %s",
			before.Reserve.InMiB(), after.Reserve.InMiB())
	}
	if after := r.formulaReserve(96); after < formula-4*proto.MiB {
		t.Errorf("its formula fell from %s to %s", formula.InMiB(), after.InMiB())
	}
}

// The fleet moves to a second driver and gets new firmware. Then the same cards get a third driver, which has no sweep yet.
func TestANewDriverKeepsTheFirmwareIncrease(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	install := func(driver string) {
		for _, g := range r.GPUs {
			g.Driver, g.ContextOffset = driver, 48*proto.MiB
		}
		r.Settle()
	}
	r.Sweep("")
	r.SweepMatrix("long", "seq_len: [384], driver: installed")
	install(NextDriver)
	r.Sweep("")
	updateFirmware(r.GPUs...)
	r.check()
	before := r.QuotaOf(384)
	install("590.44.01")
	if after := r.QuotaOf(384); after.Reserve < before.Reserve {
		t.Errorf("the same cards needed a reserve of %s for length 384; under a new driver they get %s (%s; warning %q)",
			before.Reserve.InMiB(), after.Reserve.InMiB(), after.DriverSummary(), warningsOf(after))
	}
}

// After an update, the formulas are fitted once more from old recordings, because a matrix is removed. Then all is
// measured again. The test reads the formula whenever background work, such as a fit, is about to begin.
func TestAFormulaNeverDipsDuringARefit(t *testing.T) {
	r, wide := twoMatrices(t, NewCardMemory())
	updateFirmware(r.GPUs...)
	r.check()
	r.RemoveSweep(wide)
	before := r.formulaReserve(64)
	lowest := before
	r.Term = r.Leader.NewTerm(func(work func()) {
		lowest = min(lowest, r.formulaReserve(64))
		work()
	})
	r.Submit(true, "")
	r.Settle()
	if after := r.formulaReserve(64); lowest < min(before, after)-4*proto.MiB {
		t.Errorf("the formula's reserve for length 64 went from %s to %s, and to %s once the fit had ended", before.InMiB(), lowest.InMiB(), after.InMiB())
	}
}

func TestAnswersReturnAfterARollbackAndANewSweep(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	before := r.QuotaOf(64)
	formula := r.formulaReserve(64)
	updateFirmware(r.GPUs...)
	r.Settle()
	if got := r.QuotaOf(64); got.Reserve != before.Reserve+Firmware || r.formulaReserve(64) != formula+Firmware {
		t.Fatalf("without a check the reserve went from %s to %s, and the formula from %s to %s",
			before.Reserve, got.Reserve, formula, r.formulaReserve(64))
	}
	r.Submit(true, "")
	r.Settle()
	for _, g := range r.GPUs {
		g.Odd.Context = 0
	}
	r.Settle()
	if !r.QuotaOf(64).HasReason(warning.OutOfDate) || len(r.Outdated()) != 1 {
		t.Fatalf("after the rollback nothing says that the results are too high: %v", r.Outdated())
	}
	_, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true})
	r.Must(err)
	r.Settle()
	if got := r.QuotaOf(64); got.Reserve != before.Reserve || r.formulaReserve(64) != formula || warningsOf(got) != "" {
		t.Errorf("the reserve is %s and was %s; the formula gives %s and gave %s; warnings: %q",
			got.Reserve, before.Reserve, r.formulaReserve(64), formula, warningsOf(got))
	}
}

func TestAGPUThatCannotMeasureItselfKeepsItsContextAndIsNamed(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	g := r.GPUs[0]
	r.Sweep("")
	updateFirmware(g)
	r.Settle()
	before := r.QuotaOf(64)
	g.Offline = true
	r.Settle()
	g.Offline = false
	g.NoBaseline = true
	g.Busy = true
	r.Settle()
	got := r.QuotaOf(64)
	if got.Reserve != before.Reserve || !strings.Contains(strings.Join(got.NotCovered(), ""), g.Info().Host) {
		t.Errorf("the reserve went from %s to %s, and not covered are %q",
			before.Reserve, got.Reserve, got.NotCovered())
	}
	g.NoBaseline = false
	g.Busy = false
	r.Settle()
	if got := r.QuotaOf(64); got.NotCovered() != nil {
		t.Errorf("once it has measured itself: %q", got.NotCovered())
	}
}

func TestOfflineGPUsDoNotOutvoteAllOnlineOnes(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.check()
	before := r.QuotaOf(64).Reserve
	for _, g := range r.GPUs {
		r.SignOff(g)
	}
	updateFirmware(r.Add(sim.Driver), r.Add(sim.Driver))
	r.Settle()
	r.check()
	if got := r.QuotaOf(64); got.Reserve != before+Firmware || r.Verdict(r.GPUs[3]).SetAside {
		t.Errorf("the reserve went from %s to %s, and the verdict is %+v", before, got.Reserve, r.Verdict(r.GPUs[3]))
	}
	id := r.Submit(true, "")
	r.Settle()
	r.wantState(id, "settled")
}

func TestANewDriverDoesNotClearAnOddGPU(t *testing.T) {
	r, odd := oddFleet(t, NewCardMemory())
	upgrade := func(g *GPU) {
		g.Driver = NextDriver
		g.ContextOffset = 48 * proto.MiB
		r.Settle()
		r.Sweep("")
		r.check()
	}
	before := r.QuotaOf(64).Reserve
	upgrade(odd)
	r.want(odd, proto.GPUDiffers, "no normal GPU has its new ones yet")
	upgrade(r.GPUs[1])
	r.want(odd, proto.GPUDiffers, "64 MiB larger")
	if got := r.QuotaOf(64); got.Reserve != before+48*proto.MiB || !strings.Contains(warningsOf(got), odd.Info().Host) {
		t.Errorf("the reserve went from %s to %s, with the warnings %q", before, got.Reserve, warningsOf(got))
	}
	odd.Odd.Context = 0
	r.Settle()
	r.want(odd, proto.GPUGood, "")
}

// Two of three upgraded GPUs are back in production before their agents could measure the new driver's context.
func TestContextsOfTheOldDriverDoNotOutvoteTheNewOne(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	before := r.QuotaOf(64).Reserve
	idle := r.GPUs[0]
	for _, g := range r.GPUs {
		g.Driver = NextDriver
		g.ContextOffset = 48 * proto.MiB
		g.NoBaseline = g != idle
		g.Busy = g != idle
	}
	r.Settle()
	if got := r.Verdict(idle); got.Verdict == proto.GPUDiffers {
		t.Fatalf("the only GPU that has measured the new driver differs: %s", got.Why)
	}
	r.Sweep("")
	if got := r.QuotaOf(64).Reserve; got != before+48*proto.MiB {
		t.Errorf("the reserve went from %s to %s", before.InMiB(), got.InMiB())
	}
}

func TestAnOddGPUIsCoveredUntilANormalOneHasMeasuredTheNewDriver(t *testing.T) {
	r, odd := oddFleet(t, NewCardMemory())
	before := r.QuotaOf(64).Reserve
	for _, g := range r.GPUs {
		g.Driver = NextDriver
		g.ContextOffset = 48 * proto.MiB
		g.NoBaseline = g != odd
		g.Busy = g != odd
	}
	r.Settle()
	r.Sweep("")
	need := before + 48*proto.MiB + odd.Odd.Context
	if got := r.QuotaOf(64).Reserve; got < need {
		t.Errorf("the reserve is %s, and the GPU that ran the cells needs %s", got.InMiB(), need.InMiB())
	}
	for _, g := range r.GPUs {
		g.NoBaseline = false
		g.Busy = false
	}
	r.Settle()
	if got := r.Verdict(odd); !got.SetAside {
		t.Errorf("all GPUs have measured the new driver, and the verdict is %+v", got)
	}
}

// An agent of release 0.6.0 shows its context only in its runs, so it must get some.
func TestAGPUIsJudgedByTheContextOfItsPresentDriver(t *testing.T) {
	for _, oddity := range []proto.Bytes{0, Firmware} {
		r := NewRig(t, NewCardMemory(), sim.Driver, sim.Driver, NextDriver)
		g := r.GPUs[2]
		r.Sweep("")
		g.Driver = sim.Driver
		g.ContextOffset = 0
		g.Odd.Context = oddity
		g.NoBaseline = true
		r.Settle()
		if got := r.Verdict(g); got.Verdict == proto.GPUDiffers {
			t.Fatalf("it differs before it has run under this driver: %s", got.Why)
		}
		ran := g.CellRuns
		r.SweepMatrix("wide", "seq_len: [80, 96], driver: installed")
		if got := r.Verdict(g); g.CellRuns == ran || got.SetAside != (oddity > 0) {
			t.Errorf("with a context that is %s larger, it made %d runs and its verdict is %+v",
				oddity.InMiB(), g.CellRuns-ran, got)
		}
	}
}

func TestAnswersFollowATorchRolloutAndItsRollback(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep(WithPolicy)
	r.SweepMatrix("wide", "seq_len: [96], driver: installed")
	before := r.QuotaOf(64)
	g := r.GPUs[0]
	g.Odd.Torch = "2.12.0"
	r.Settle()
	r.want(g, proto.GPUGood, "")
	if got := r.QuotaOf(64); got.Reserve <= before.Reserve || got.NotCovered() != nil {
		t.Errorf("under both versions the reserve is %s, and was %s; not covered are %q",
			got.Reserve, before.Reserve, got.NotCovered())
	}
	if got := r.QuotaOf(96); !strings.Contains(strings.Join(got.NotCovered(), ""), g.Info().Host) {
		t.Errorf("a size that only the old torch has run does not name the upgraded GPU: %q", got.NotCovered())
	}
	g.Odd.Torch = ""
	r.Settle()
	if got := r.QuotaOf(64); got.Reserve != before.Reserve || warningsOf(got) != "" {
		t.Errorf("after the rollback the reserve is %s, want %s; warnings: %q",
			got.Reserve, before.Reserve, warningsOf(got))
	}
	if got := r.QuotaOf(80); got.NotCovered() != nil || got.Torch != g.Torch() {
		t.Errorf("after the rollback a size between the cells is for torch %q, with the warnings %q",
			got.Torch, got.NotCovered())
	}
}

// One matrix is predicted from the other's recordings, and is not fitted again when those are replaced.
func TestAFormulaFallsWithTheRecordingsOfAnotherMatrix(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	measure := func(name string) {
		env := map[string]string{"plain": "{}", "split": `{PYTORCH_CUDA_ALLOC_CONF: "max_split_size_mb:128"}`}[name]
		r.SubmitMatrix(name, "seq_len: [64, 65], driver: installed, env: ["+env+"]", "checks: 0", true)
		r.Settle()
	}
	measure("plain")
	measure("split")
	before := r.formulaReserve(64)
	updateFirmware(r.GPUs...)
	measure("plain")
	r.GPUs[0].Odd.Context = 0
	measure("split")
	measure("plain")
	if got := r.formulaReserve(64); got != before {
		t.Errorf("the largest formula gives %s, and gave %s on the same GPU", got.InMiB(), before.InMiB())
	}
}

func TestAFractionForASmallerCardNamesTheLargerOnes(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, NextDriver)
	r.Sweep("")
	r.GPUs[0].Odd.ECC = 9 * proto.GiB
	r.Settle()
	got := strings.Join(r.QuotaOf(64).NotCovered(), "")
	if !strings.Contains(got, r.GPUs[1].Info().Host) || strings.Contains(got, r.GPUs[0].Info().Host) {
		t.Errorf("not covered are %q", got)
	}
}

func TestASweepEndsAlthoughEachGPUIsOddInItsOwnWay(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	updateFirmware(r.GPUs[1])
	r.GPUs[2].Odd.ECC = 8 * proto.GiB
	r.Settle()
	for _, g := range r.GPUs[1:] {
		g.Driver = NextDriver
		g.ContextOffset = 48 * proto.MiB
	}
	r.Settle()
	r.Wait(proto.SetAsideFor)
	r.wantState(r.Sweep(""), "settled")
}

func TestTheListOfDriversNamesAnOddGPU(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, sim.Driver, sim.Driver)
	r.Sweep(WithPolicy)
	odd := func() string {
		view := r.Replica.View()
		model := view.Inventory.GPUs[r.GPUs[0].ID].Stack.GPU
		return quota.Adviser{View: view}.DriverLister()([]string{answer.AllDrivers}, proto.OriginSimulated,
			model)[0].Odd
	}
	if got := odd(); got != "" {
		t.Errorf("all GPUs are alike, but: %s", got)
	}
	r.GPUs[2].Odd.Context = 400 * proto.MiB
	r.check()
	if got := odd(); !strings.Contains(got, "may not hold on the GPU of ") || !strings.Contains(got, "400 MiB larger") {
		t.Errorf("the odd GPU is described as %q", got)
	}
}
