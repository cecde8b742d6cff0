package coordinator

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// oddity is a way in which a card can differ, and what its verdict must say.
type oddity struct {
	name    string
	make    func(size proto.Bytes) sim.Oddities
	reading proto.GPUReading
	cause   string
}

func oddities() []oddity {
	return []oddity{
		{"ecc", func(size proto.Bytes) sim.Oddities { return sim.Oddities{ECC: size} }, proto.ReadingUsable, "ECC is on"},
		{"context", func(size proto.Bytes) sim.Oddities { return sim.Oddities{Context: size} }, proto.ReadingContext, "other CUDA settings"},
		{"display", func(size proto.Bytes) sim.Oddities { return sim.Oddities{Display: size} }, proto.ReadingOccupied, "a display or a leftover process"},
	}
}

func (r *rig) want(g *rigGPU, verdict proto.GPUVerdict, why string) {
	r.t.Helper()
	if got := r.verdict(g); got.Verdict != verdict || !strings.Contains(got.Why, why) {
		r.t.Fatalf("%s: %+v, want %s with %q", g.id, got, verdict, why)
	}
}

func (r *rig) wantState(id proto.MatrixID, state string) {
	r.t.Helper()
	if report, _ := r.replica.View().Report(id); report.State != state {
		r.t.Fatalf("sweep %s is %s, want %s", id, report.State, state)
	}
}

func sameDriver(n int) []string { return slices.Repeat([]string{sim.Driver}, n) }

func TestAnOddGPULeavesNoMarkOnTheAnswers(t *testing.T) {
	memory := newCardMemory()
	clean := newRig(t, memory, sameDriver(3)...)
	clean.sweep("")
	torch := oddity{name: "torch", make: func(proto.Bytes) sim.Oddities { return sim.Oddities{Torch: "2.12.0"} }}
	for _, kind := range append(oddities(), torch) {
		verdict := proto.GPUDiffers
		if kind.name == torch.name { // another torch is no fault, but must not leak into the others' results either
			verdict = proto.GPUGood
		}
		t.Run(kind.name, func(t *testing.T) {
			r := newRig(t, memory, sameDriver(3)...)
			odd := r.gpus[0]
			odd.Odd = kind.make(400 * proto.MiB)
			r.gpus[1].offline, r.gpus[2].offline = true, true
			id := r.submit(false, "")
			for odd.cellRuns < 5 { // both recordings, and the test runs of one cell at least
				r.step()
			}
			r.gpus[1].offline, r.gpus[2].offline, odd.offline = false, false, true
			for r.step() {
			}
			odd.offline = false
			r.check()
			r.wantState(id, registry.SweepSettled)
			if got, want := r.answers(sim.Driver), clean.answers(sim.Driver); got != want {
				t.Errorf("the answers are\n%s\nand without the odd GPU\n%s", got, want)
			}
			r.want(odd, verdict, kind.cause)
			r.want(r.gpus[1], proto.GPUGood, "")
			r.check() // with the boundaries of the new runs
			r.want(odd, verdict, kind.cause)
		})
	}
}

// oddFleet is three GPUs after a sweep and a check. The first has a larger context.
func oddFleet(t *testing.T, memory *cardMemory) (r *rig, odd *rigGPU) {
	r = newRig(t, memory, sameDriver(3)...)
	r.gpus[0].Odd.Context = 64 * proto.MiB
	r.sweep("")
	r.check()
	r.want(r.gpus[0], proto.GPUDiffers, "64 MiB larger")
	return r, r.gpus[0]
}

func TestAGPUThatIsSetAside(t *testing.T) {
	memory := newCardMemory()
	t.Run("stays so while it is checked again, and if that fails", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		runs := odd.cellRuns
		odd.deaf = true // as an agent that has only just started
		r.startCheck(odd)
		r.step()
		if v := r.verdict(odd); !v.Running || !v.SetAside {
			t.Fatalf("%+v", v)
		}
		r.wait(2 * time.Minute)
		r.step()
		r.want(odd, proto.GPUDiffers, "A newer check could not be completed: its agent reported no result")
		want := r.answers(sim.Driver)
		r.submit(true, "")
		r.settle()
		if got := r.answers(sim.Driver); odd.cellRuns == runs || got != want {
			t.Errorf("after %d runs on the odd GPU the answers are\n%s\nwant\n%s", odd.cellRuns-runs, got, want)
		}
	})
	t.Run("works again once it is repaired and checked", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		r.gpus[1].busy, r.gpus[2].busy = true, true
		id := r.submit(true, "")
		r.settle()
		r.wantState(id, registry.SweepRunning)
		odd.Odd = sim.Oddities{}
		r.check(odd)
		r.want(odd, proto.GPUGood, "")
		r.wait(proto.SetAsideFor)
		r.settle()
		r.wantState(id, registry.SweepSettled)
	})
	t.Run("is checked again by itself when its software changes", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		odd.Odd.Torch, odd.checkRuns = "2.12.0", 0
		r.settle()
		r.want(odd, proto.GPUDiffers, "context is 64 MiB larger")
	})
	t.Run("leaves its results out of date if it is forgotten before another GPU is online", func(t *testing.T) {
		r := newRig(t, memory, sameDriver(3)...)
		r.sweep("")
		r.check()
		want, odd := r.answers(sim.Driver), r.gpus[0]
		r.gpus[1].offline, r.gpus[2].offline, odd.Odd.ECC, odd.deaf = true, true, proto.GiB, true
		r.elect()
		r.submit(true, "")
		for range 12 { // a leader that makes no audit, and so does not know of the change
			_, err := r.term.Round(t.Context(), false)
			r.must(err)
			if task, ok := r.pull(odd); ok {
				r.must(r.term.TakeResult(t.Context(), r.run(odd, task)))
			}
		}
		if r.answers(sim.Driver) == want {
			t.Fatal("the odd GPU has changed nothing")
		}
		odd.deaf = false
		r.settle()
		odd.offline = true
		_, err := r.c.Forget(t.Context(), []proto.AgentID{odd.id})
		r.must(err)
		r.gpus[1].offline = false
		r.settle()
		_, err = r.c.Submit(t.Context(), SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true})
		r.must(err)
		r.settle()
		if got := r.answers(sim.Driver); got != want {
			t.Errorf("the answers are\n%s\nwant\n%s", got, want)
		}
	})
}

func TestAChangeOnAllGPUsAsksForANewMeasurement(t *testing.T) {
	memory := newCardMemory()
	for _, change := range []sim.Oddities{{Context: 64 * proto.MiB}, {ECC: proto.GiB}} {
		r := newRig(t, memory, sameDriver(3)...)
		r.sweep("")
		r.check()
		before, runs := r.answers(sim.Driver), r.replica.View().Records.Len()
		for _, g := range r.gpus {
			g.Odd, g.cellRuns = change, 0
		}
		r.check()
		for _, g := range r.gpus {
			if r.want(g, proto.GPUDiffers, "--remeasure"); r.verdict(g).SetAside || g.cellRuns > 0 {
				t.Fatalf("%+v: %+v after %d runs of the %d cells", change, r.verdict(g), g.cellRuns, runs)
			}
		}
		r.submit(true, "")
		r.settle()
		for _, g := range r.gpus {
			r.want(g, proto.GPUGood, "")
		}
		if r.answers(sim.Driver) == before {
			t.Errorf("%+v: the answers are still\n%s", change, before)
		}
	}
}

func TestAPolicyChecksNewAndChangedGPUs(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	r.want(r.gpus[0], proto.GPUUnknown, "has not been checked")
	r.sweep(withPolicy)
	r.want(r.gpus[0], proto.GPUGood, "among the 3 GPUs")

	bought, upgraded := r.add(sim.Driver), r.gpus[1]
	bought.Odd.Display = 300 * proto.MiB
	upgraded.Driver, upgraded.ContextOffset = nextDriver, 48*proto.MiB
	r.settle()
	r.want(bought, proto.GPUDiffers, "300 MiB more are in use")
	r.want(upgraded, proto.GPUGood, "No other GPU")

	broken := r.add(sim.Driver)
	broken.crashes, bought.Odd = true, sim.Oddities{}
	r.settle()
	r.want(broken, proto.GPUUnknown, "ended twice as crash: segmentation fault")
	broken.crashes = false
	r.wait(7 * time.Hour)
	r.settle()
	r.want(broken, proto.GPUGood, "")
	r.want(bought, proto.GPUGood, "")

	entries := r.replica.Index
	r.wait(365 * 24 * time.Hour)
	r.elect()
	if r.settle(); r.replica.Index != entries || r.gpus[0].checkRuns != 4 {
		t.Errorf("an idle fleet wrote %d entries, and its first GPU made %d runs for checks", r.replica.Index-entries, r.gpus[0].checkRuns)
	}
}

// TestGradualTorchRollout upgrades five GPUs one by one. None is taken for broken, and both versions keep their formulas.
func TestGradualTorchRollout(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(5)...)
	first := r.sweep(withPolicy)
	before, _ := r.replica.View().Report(first)
	for upgraded, g := range r.gpus {
		g.Odd.Torch = "2.12.0"
		r.settle()
		for _, g := range r.gpus {
			r.want(g, proto.GPUGood, "")
		}
		view := r.replica.View()
		after, _ := view.Report(first)
		if !reflect.DeepEqual(after.Coefficients, before.Coefficients) || len(view.Coefficients) != 2 {
			t.Fatalf("with %d upgraded there are %d groups, and the old sweep has\n%v\nwant\n%v", upgraded+1, len(view.Coefficients), after.Coefficients, before.Coefficients)
		}
	}
}

func TestEveryCheckEnds(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(5)...)
	r.check(r.gpus[0])
	r.want(r.gpus[0], proto.GPUUnknown, "submit a matrix")
	r.sweep("")
	good, old, gone, changed := r.gpus[0], r.gpus[1], r.gpus[2], r.gpus[3]
	old.old = true
	r.startCheck()
	r.step()
	r.want(old, proto.GPUUnknown, "older than 0.6.0")
	gone.offline, changed.Driver = true, nextDriver
	for range 5 { // a new leader at each run
		r.elect()
		r.step()
	}
	r.want(good, proto.GPUGood, "")
	r.want(changed, proto.GPUUnknown, "since its driver")
	r.want(gone, proto.GPUUnknown, "is running")
	r.wait(checksWaitFor)
	r.step()
	r.want(gone, proto.GPUUnknown, "went offline")
	for id, gpu := range r.replica.View().Inventory.GPUs {
		if gpu.Check.IsRunning() {
			t.Errorf("the check of %s is still running", id)
		}
	}
	if good.checkRuns != 4 {
		t.Errorf("the good GPU made %d runs", good.checkRuns)
	}
	if err := r.c.CheckGPUs(t.Context(), []proto.AgentID{good.id, gone.id}); !errors.Is(err, ErrUnknownAgent) || r.verdict(good).Running {
		t.Errorf("a check of an offline GPU: %v", err)
	}
}

// An old agent does not hear that it is set aside, so ignoring its results would keep it running one task for ever.
func TestAnOldAgentOnAnOddGPUFinishesASweepAlone(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.gpus[0].old, r.gpus[0].Odd.ECC = true, proto.GiB
	r.step()
	r.gpus[1].offline, r.gpus[2].offline = true, true
	r.wantState(r.sweep(""), registry.SweepSettled)
	r.gpus[1].offline = false
	r.settle()
	if got := r.answers(sim.Driver); !strings.Contains(got, "card "+sim.Total.InMiB()) {
		t.Errorf("its results were not replaced:\n%s", got)
	}
}

func TestAllDriversRestsOnTheInventory(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver, nextDriver)
	upgraded := r.gpus[1]
	r.must(r.setMember("old", 4))
	r.sweep("")
	high, low := r.answers(nextDriver), r.answers(sim.Driver)
	wantAll := func(want, when string) {
		t.Helper()
		r.settle()
		if got := r.answers(quota.AllDrivers); got != want || high == low {
			t.Fatalf("%s:\n%s\nwant\n%s", when, got, want)
		}
	}
	beforeUpgrade := r.replica.View()
	if err := r.c.CheckGPUs(t.Context(), []proto.AgentID{upgraded.id}); !errors.Is(err, registry.ErrOldMember) || len(beforeUpgrade.Inventory.GPUs) > 0 {
		t.Fatalf("beside an old coordinator: %v, %v", err, beforeUpgrade.Inventory)
	}
	upgraded.offline = true
	r.must(r.setMember("old", registry.NewestCommandVersion()))
	wantAll(high, "after an upgrade while the GPU is offline")

	forget := func() {
		t.Helper()
		r.wait(time.Second)
		if ids, err := r.c.Forget(t.Context(), []proto.AgentID{upgraded.id, "unknown"}); err != nil || len(ids) != 1 {
			t.Fatal(ids, err)
		}
	}
	forget()
	r.elect()
	wantAll(low, "after it was forgotten")
	forgotten := r.replica.View()

	r.signOff(upgraded)
	if got := r.answers(quota.AllDrivers); got != high {
		t.Errorf("before the leader has stored the sign-off:\n%s", got)
	}
	forget()
	wantAll(low, "after it was forgotten before the leader had stored it")
	r.signedOff = nil
	r.signOff(upgraded)
	wantAll(high, "after its agent came and went between two audits")
	r.must(r.replica.Restore(forgotten))
	r.signedOff = nil
	wantAll(high, "after a backup without it was restored")

	r.signOff(upgraded)
	forget()
	wantAll(low, "after it was forgotten right after it signed off")
	r.must(r.replica.Restore(beforeUpgrade))
	wantAll(high, "after a backup without an inventory was restored")

	if _, err := r.c.Forget(t.Context(), []proto.AgentID{r.gpus[0].id}); !errors.As(err, new(*RefusedError)) {
		t.Errorf("forgetting an online GPU: %v", err)
	}
}

func (r *rig) setMember(id string, version int) error {
	member := registry.Member{ID: id, API: "http://" + id, CommandVersion: version}
	_, err := r.replica.Propose(r.t.Context(), registry.Command{Version: 1, SetMember: &registry.SetMember{Member: member}})
	return err
}

func TestACheckEndsAfterARestore(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(2)...)
	r.sweep("")
	r.startCheck()
	r.step()
	backup := r.replica.View()
	r.settle()
	r.must(r.replica.Restore(backup))
	r.settle()
	r.wait(checksWaitFor)
	r.settle()
	if v := r.verdict(r.gpus[0]); v.Running || v.Verdict == proto.GPUDiffers || r.gpus[0].checkRuns > inventory.MaxRuns {
		t.Errorf("%+v", v)
	}
	r.check()
	r.want(r.gpus[0], proto.GPUGood, "")
}

func TestAGPUThatCannotBeCheckedKeepsItsVerdict(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(2)...)
	r.sweep("")
	r.check()
	shared := r.gpus[0]
	r.startCheck(shared)
	shared.busy = true
	r.step()
	r.wait(checksWaitFor)
	r.settle()
	if r.want(shared, proto.GPUGood, "could not be completed: its agent is waiting"); !r.verdict(shared).Incomplete {
		t.Errorf("%+v", r.verdict(shared))
	}
	shared.busy = false
	r.settle()
	if got := r.verdict(shared); got.Verdict != proto.GPUGood || got.Incomplete || got.Runs != 4 {
		t.Errorf("once it is idle: %+v", got)
	}
	shared.crashes = true
	r.check(shared)
	r.want(shared, proto.GPUUnknown, "twice as crash")
}
