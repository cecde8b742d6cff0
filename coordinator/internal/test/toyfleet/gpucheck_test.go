package toyfleet

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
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

func (r *Rig) want(g *GPU, verdict proto.GPUVerdict, why string) {
	r.T.Helper()
	if got := r.Verdict(g); got.Verdict != verdict || !strings.Contains(got.Why, why) {
		r.T.Fatalf("%s: %+v, want %s with %q", g.ID, got, verdict, why)
	}
}

func (r *Rig) wantState(id proto.MatrixID, state string) {
	r.T.Helper()
	if report, _ := r.Replica.View().Report(id); report.State != state {
		r.T.Fatalf("sweep %s is %s, want %s", id, report.State, state)
	}
}

func TestAnOddGPULeavesNoMarkOnTheAnswers(t *testing.T) {
	memory := NewCardMemory()
	clean := NewRig(t, memory, SameDriver(3)...)
	clean.Sweep("")
	torch := oddity{name: "torch", make: func(proto.Bytes) sim.Oddities { return sim.Oddities{Torch: "2.12.0"} }}
	for _, kind := range append(oddities(), torch) {
		verdict := proto.GPUDiffers
		if kind.name == torch.name { // another torch is no fault, but must not leak into the others' results either
			verdict = proto.GPUGood
		}
		t.Run(kind.name, func(t *testing.T) {
			r := NewRig(t, memory, SameDriver(3)...)
			odd := r.GPUs[0]
			odd.Odd = kind.make(400 * proto.MiB)
			r.GPUs[1].Offline = true
			r.GPUs[2].Offline = true
			id := r.Submit(false, "")
			for odd.CellRuns < 5 { // both recordings, and the test runs of one cell at least
				r.Step()
			}
			r.GPUs[1].Offline = false
			r.GPUs[2].Offline = false
			odd.Offline = true
			for r.Step() {
			}
			odd.Offline = false
			r.check()
			r.wantState(id, registry.SweepSettled)
			if got, want := r.answers(sim.Driver), clean.answers(sim.Driver); got != want {
				t.Errorf("the answers are\n%s\nand without the odd GPU\n%s", got, want)
			}
			r.want(odd, verdict, kind.cause)
			r.want(r.GPUs[1], proto.GPUGood, "")
			r.check() // with the boundaries of the new runs
			r.want(odd, verdict, kind.cause)
		})
	}
}

// oddFleet is three GPUs after a sweep and a check. The first has a larger context.
func oddFleet(t *testing.T, memory *CardMemory) (r *Rig, odd *GPU) {
	r = NewRig(t, memory, SameDriver(3)...)
	r.GPUs[0].Odd.Context = 64 * proto.MiB
	r.Sweep("")
	r.check()
	r.want(r.GPUs[0], proto.GPUDiffers, "64 MiB larger")
	return r, r.GPUs[0]
}

func TestAGPUThatIsSetAside(t *testing.T) {
	memory := NewCardMemory()
	t.Run("stays so while it is checked again, and if that fails", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		runs := odd.CellRuns
		odd.deaf = true // as an agent that has only just started
		r.StartCheck(odd)
		r.Step()
		if v := r.Verdict(odd); !v.Running || !v.SetAside {
			t.Fatalf("%+v", v)
		}
		r.Wait(2 * time.Minute)
		r.Step()
		r.want(odd, proto.GPUDiffers, "A newer check could not be completed: its agent reported no result")
		want := r.answers(sim.Driver)
		r.Submit(true, "")
		r.Settle()
		if got := r.answers(sim.Driver); odd.CellRuns == runs || got != want {
			t.Errorf("after %d runs on the odd GPU the answers are\n%s\nwant\n%s", odd.CellRuns-runs, got, want)
		}
	})
	t.Run("works again once it is repaired and checked", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		r.GPUs[1].Busy = true
		r.GPUs[2].Busy = true
		id := r.Submit(true, "")
		r.Settle()
		r.wantState(id, registry.SweepRunning)
		odd.Odd = sim.Oddities{}
		r.check(odd)
		r.want(odd, proto.GPUGood, "")
		r.Wait(proto.SetAsideFor)
		r.Settle()
		r.wantState(id, registry.SweepSettled)
	})
	t.Run("is checked again by itself when its software changes", func(t *testing.T) {
		r, odd := oddFleet(t, memory)
		odd.Odd.Torch, odd.checkRuns = "2.12.0", 0
		r.Settle()
		r.want(odd, proto.GPUDiffers, "context is 64 MiB larger")
	})
	t.Run("leaves its results out of date if it is forgotten before another GPU is online", func(t *testing.T) {
		r := NewRig(t, memory, SameDriver(3)...)
		r.Sweep("")
		r.check()
		want := r.answers(sim.Driver)
		odd := r.GPUs[0]
		r.GPUs[1].Offline = true
		r.GPUs[2].Offline = true
		odd.Odd.ECC = proto.GiB
		odd.deaf = true
		r.Elect()
		r.Submit(true, "")
		for range 12 { // a leader that makes no audit, and so does not know of the change
			_, err := r.Term.Round(t.Context(), false)
			r.Must(err)
			if task, ok := r.pull(odd); ok {
				r.Must(r.Term.TakeResult(t.Context(), r.run(odd, task)))
			}
		}
		if r.answers(sim.Driver) == want {
			t.Fatal("the odd GPU has changed nothing")
		}
		odd.deaf = false
		r.Settle()
		odd.Offline = true
		_, err := r.Leader.Forget(t.Context(), []proto.AgentID{odd.ID})
		r.Must(err)
		r.GPUs[1].Offline = false
		r.Settle()
		_, err = r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true})
		r.Must(err)
		r.Settle()
		if got := r.answers(sim.Driver); got != want {
			t.Errorf("the answers are\n%s\nwant\n%s", got, want)
		}
	})
}

func TestAChangeOnAllGPUsAsksForANewMeasurement(t *testing.T) {
	memory := NewCardMemory()
	for _, change := range []sim.Oddities{{Context: 64 * proto.MiB}, {ECC: proto.GiB}} {
		r := NewRig(t, memory, SameDriver(3)...)
		r.Sweep("")
		r.check()
		before := r.answers(sim.Driver)
		runs := r.Replica.View().Records.Len()
		for _, g := range r.GPUs {
			g.Odd = change
			g.CellRuns = 0
		}
		r.check()
		for _, g := range r.GPUs {
			if r.want(g, proto.GPUDiffers, "--remeasure"); r.Verdict(g).SetAside || g.CellRuns > 0 {
				t.Fatalf("%+v: %+v after %d runs of the %d cells", change, r.Verdict(g), g.CellRuns, runs)
			}
		}
		r.Submit(true, "")
		r.Settle()
		for _, g := range r.GPUs {
			r.want(g, proto.GPUGood, "")
		}
		if r.answers(sim.Driver) == before {
			t.Errorf("%+v: the answers are still\n%s", change, before)
		}
	}
}

func TestAPolicyChecksNewAndChangedGPUs(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.want(r.GPUs[0], proto.GPUUnknown, "has not been checked")
	r.Sweep(WithPolicy)
	r.want(r.GPUs[0], proto.GPUGood, "among the 3 GPUs")

	bought := r.Add(sim.Driver)
	upgraded := r.GPUs[1]
	bought.Odd.Display = 300 * proto.MiB
	upgraded.Driver = NextDriver
	upgraded.ContextOffset = 48 * proto.MiB
	r.Settle()
	r.want(bought, proto.GPUDiffers, "300 MiB more are in use")
	r.want(upgraded, proto.GPUGood, "No other GPU")

	broken := r.Add(sim.Driver)
	broken.crashes, bought.Odd = true, sim.Oddities{}
	r.Settle()
	r.want(broken, proto.GPUUnknown, "ended twice as crash: segmentation fault")
	broken.crashes = false
	r.Wait(7 * time.Hour)
	r.Settle()
	r.want(broken, proto.GPUGood, "")
	r.want(bought, proto.GPUGood, "")

	entries := r.Replica.Index
	r.Wait(365 * 24 * time.Hour)
	r.Elect()
	if r.Settle(); r.Replica.Index != entries || r.GPUs[0].checkRuns != 4 {
		t.Errorf("an idle fleet wrote %d entries, and its first GPU made %d runs for checks",
			r.Replica.Index-entries, r.GPUs[0].checkRuns)
	}
}

// TestGradualTorchRollout upgrades five GPUs one by one. None is taken for broken, and both versions keep their formulas.
func TestGradualTorchRollout(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(5)...)
	first := r.Sweep(WithPolicy)
	before, _ := r.Replica.View().Report(first)
	for upgraded, g := range r.GPUs {
		g.Odd.Torch = "2.12.0"
		r.Settle()
		for _, g := range r.GPUs {
			r.want(g, proto.GPUGood, "")
		}
		view := r.Replica.View()
		after, _ := view.Report(first)
		if !reflect.DeepEqual(after.Coefficients, before.Coefficients) || len(view.Coefficients) != 2 {
			t.Fatalf("with %d upgraded there are %d groups, and the old sweep has\n%v\nwant\n%v", upgraded+1, len(view.Coefficients), after.Coefficients, before.Coefficients)
		}
	}
}

func TestEveryCheckEnds(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(5)...)
	r.check(r.GPUs[0])
	r.want(r.GPUs[0], proto.GPUUnknown, "submit a matrix")
	r.Sweep("")
	good := r.GPUs[0]
	gone := r.GPUs[2]
	changed := r.GPUs[3]
	r.StartCheck()
	r.Step()
	gone.Offline = true
	changed.Driver = NextDriver
	for range 5 { // a new leader at each run
		r.Elect()
		r.Step()
	}
	r.want(good, proto.GPUGood, "")
	r.want(changed, proto.GPUUnknown, "since its driver")
	r.want(gone, proto.GPUUnknown, "is running")
	r.Wait(checksWaitFor)
	r.Step()
	r.want(gone, proto.GPUUnknown, "went offline")
	for id, gpu := range r.Replica.View().Inventory.GPUs {
		if gpu.Check.IsRunning() {
			t.Errorf("the check of %s is still running", id)
		}
	}
	if good.checkRuns != 4 {
		t.Errorf("the good GPU made %d runs", good.checkRuns)
	}
	err := r.Leader.CheckGPUs(t.Context(), []proto.AgentID{good.ID, gone.ID})
	if !errors.Is(err, coordinator.ErrUnknownAgent) || r.Verdict(good).Running {
		t.Errorf("a check of an offline GPU: %v", err)
	}
}

func TestAllDriversRestsOnTheInventory(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, NextDriver)
	upgraded := r.GPUs[1]
	r.Sweep("")
	high := r.answers(NextDriver)
	low := r.answers(sim.Driver)
	wantAll := func(want, when string) {
		t.Helper()
		r.Settle()
		if got := r.answers(answer.AllDrivers); got != want || high == low {
			t.Fatalf("%s:\n%s\nwant\n%s", when, got, want)
		}
	}
	beforeUpgrade := r.Replica.View()
	beforeUpgrade.Inventory = registry.New().View().Inventory // releases before 0.6.0 stored none
	upgraded.Offline = true
	r.Replica.Wipe()
	r.Must(r.Replica.Restore(beforeUpgrade))
	r.Elect()
	wantAll(high, "after an upgrade while the GPU is offline")

	forget := func() {
		t.Helper()
		r.Wait(time.Second)
		ids, err := r.Leader.Forget(t.Context(), []proto.AgentID{upgraded.ID, "unknown"})
		if err != nil || len(ids) != 1 {
			t.Fatal(ids, err)
		}
	}
	forget()
	r.Elect()
	wantAll(low, "after it was forgotten")
	forgotten := r.Replica.View()

	r.SignOff(upgraded)
	if got := r.answers(answer.AllDrivers); got != high {
		t.Errorf("before the leader has stored the sign-off:\n%s", got)
	}
	forget()
	wantAll(low, "after it was forgotten before the leader had stored it")
	r.Departed = nil
	r.SignOff(upgraded)
	wantAll(high, "after its agent came and went between two audits")
	r.Must(r.Replica.Restore(forgotten))
	r.Departed = nil
	wantAll(high, "after a backup without it was restored")

	r.SignOff(upgraded)
	forget()
	wantAll(low, "after it was forgotten right after it signed off")
	r.Must(r.Replica.Restore(beforeUpgrade))
	wantAll(low, "after a backup that never knew it was restored")

	_, err := r.Leader.Forget(t.Context(), []proto.AgentID{r.GPUs[0].ID})
	if !errors.As(err, new(*coordinator.RefusedError)) {
		t.Errorf("forgetting an online GPU: %v", err)
	}
}

func TestACheckEndsAfterARestore(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(2)...)
	r.Sweep("")
	r.StartCheck()
	r.Step()
	backup := r.Replica.View()
	r.Settle()
	r.Must(r.Replica.Restore(backup))
	r.Settle()
	r.Wait(checksWaitFor)
	r.Settle()
	v := r.Verdict(r.GPUs[0])
	if v.Running || v.Verdict == proto.GPUDiffers || r.GPUs[0].checkRuns > inventory.MaxRuns {
		t.Errorf("%+v", v)
	}
	r.check()
	r.want(r.GPUs[0], proto.GPUGood, "")
}

func TestAGPUThatCannotBeCheckedKeepsItsVerdict(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(2)...)
	r.Sweep("")
	r.check()
	shared := r.GPUs[0]
	r.StartCheck(shared)
	shared.Busy = true
	r.Step()
	r.Wait(checksWaitFor)
	r.Settle()
	if r.want(shared, proto.GPUGood, "could not be completed: its agent is waiting"); !r.Verdict(shared).Incomplete {
		t.Errorf("%+v", r.Verdict(shared))
	}
	shared.Busy = false
	r.Settle()
	if got := r.Verdict(shared); got.Verdict != proto.GPUGood || got.Incomplete || got.Runs != 4 {
		t.Errorf("once it is idle: %+v", got)
	}
	shared.crashes = true
	r.check(shared)
	r.want(shared, proto.GPUUnknown, "twice as crash")
}
