package coordinator

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	takeBackPlain = "seq_len: [64, 65]"
	takeBackConf  = "max_split_size_mb:128"
	takeBackSplit = `seq_len: [64, 65], env: [{PYTORCH_CUDA_ALLOC_CONF: "` + takeBackConf + `"}]`
)

// takeBackSubmit submits a matrix of ESMFold. axes and search are the insides of those two keys.
func (r *rig) takeBackSubmit(name, axes, search string, remeasure bool) proto.MatrixID {
	r.t.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: %s\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {driver: installed, %s}\n", name, search, axes)
	reply, err := r.c.Submit(r.t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure})
	r.must(err)
	return reply.Matrix.ID
}

func (r *rig) takeBackSweep(name, axes string, remeasure bool) proto.MatrixID {
	r.t.Helper()
	id := r.takeBackSubmit(name, axes, "checks: 0", remeasure)
	r.settle()
	return id
}

// takeBackDo carries a request out, and checks that a snapshot brings back the state that it leads to.
func (r *rig) takeBackDo(request RetractRequest) Retraction {
	r.t.Helper()
	done, err := r.c.Retract(r.t.Context(), request)
	r.must(err)
	r.settle()
	var file bytes.Buffer
	r.must(r.replica.View().WriteSnapshot(&file))
	read, err := registry.ReadBackup(&file)
	r.must(err)
	r.must(read.Whole())
	if read.Hash() != r.replica.View().Hash() {
		r.t.Error("the snapshot does not hold the whole state")
	}
	return done
}

func (r *rig) takeBackRemove(id proto.MatrixID) Retraction {
	r.t.Helper()
	return r.takeBackDo(RetractRequest{Sweep: id, Remove: true})
}

// findGarbage returns the objects that trace gc would delete.
func (r *rig) findGarbage() map[proto.Digest]bool {
	r.t.Helper()
	found, err := r.c.Collect(r.t.Context(), CollectRequest{Keep: LeastKeep, DryRun: true})
	r.must(err)
	garbage := map[proto.Digest]bool{}
	for _, object := range found.Garbage {
		garbage[object.Digest] = true
	}
	return garbage
}

// takeBackAnswer is what a scheduler gets for one length.
type takeBackAnswer struct{ boundary, reserve, formula proto.Bytes }

// takeBackAsk answers from a trace store in which trace gc has deleted all that it may.
func (r *rig) takeBackAsk(length int, conf string) (answer takeBackAnswer) {
	view, programs := r.replica.View(), r.c.Programs()
	deleted := r.findGarbage()
	adviser := quota.Adviser{View: view, Now: r.now, Agents: r.known, Library: quota.Library{
		Family: func(d proto.Digest) (*allocator.Family, error) {
			if deleted[d] {
				return nil, trace.ErrNotFound
			}
			return programs.Family(r.t.Context(), r.memory, d)
		},
		Recording: func(d proto.Digest) (*allocator.Program, error) {
			if deleted[d] {
				return nil, trace.ErrNotFound
			}
			return programs.Recording(r.t.Context(), r.memory, d)
		}}}
	q := quota.Question{Subject: quota.Subject{Workload: "esmfold", Driver: sim.Driver}, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
	if conf != "" {
		q.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": conf}
	}
	if a, err := adviser.Recommend(q); err == nil {
		answer.boundary, answer.reserve = a.Survive, a.Card
	}
	for _, set := range view.Coefficients {
		for _, c := range set.Models {
			if c.Target == proto.TargetReserve && c.Group.Env["PYTORCH_CUDA_ALLOC_CONF"] == conf && c.Domain.Contains(length, 1) {
				answer.formula = max(answer.formula, c.Bytes(length, 1))
			}
		}
	}
	return answer
}

// takeBackKeeps returns a function that fails the test if a length's answers are no longer what they are now.
// A refit may move the formula by a few MiB.
func (r *rig) takeBackKeeps(length int, conf string) func(when string) {
	r.t.Helper()
	want := r.takeBackAsk(length, conf)
	if want.reserve == 0 || want.formula == 0 {
		r.t.Fatalf("length %d has no reserve or formula to begin with: %+v", length, want)
	}
	return func(when string) {
		r.t.Helper()
		got := r.takeBackAsk(length, conf)
		if got.boundary != want.boundary || got.reserve != want.reserve || got.formula > want.formula+32*proto.MiB || got.formula < want.formula-32*proto.MiB {
			r.t.Errorf("%s, length %d gets %+v instead of %+v", when, length, got, want)
		}
	}
}

func (r *rig) takeBackStates(id proto.MatrixID) (states []proto.CellState) {
	report, _ := r.replica.View().Report(id)
	for _, c := range report.Cells {
		states = append(states, c.State)
	}
	return slices.Compact(states)
}

func (r *rig) takeBackWant(id proto.MatrixID, state proto.CellState) {
	r.t.Helper()
	if got := r.takeBackStates(id); !slices.Equal(got, []proto.CellState{state}) {
		r.t.Errorf("the cells of %s are %v, want %s", id, got, state)
	}
}

func (r *rig) takeBackKept() (n int) {
	for _, record := range r.replica.View().Records.All() {
		if record.IsKept() {
			n++
		}
	}
	return n
}

func (r *rig) takeBackHeal() {
	r.t.Helper()
	r.healLostStore()
	r.settle()
}

func TestHealKeepsResultsIfTheRerunCrashes(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	id := r.takeBackSweep("plain", takeBackPlain, false)
	kept := r.takeBackKeeps(64, "")
	r.gpus[0].crashes = true
	r.takeBackHeal()
	kept("after the crashed rerun")
	r.takeBackWant(id, proto.CellCertified)
	if report, _ := r.replica.View().Report(id); !strings.Contains(report.Cells[0].Reason, "segmentation fault") {
		t.Errorf("the cell does not say why it was not healed: %q", report.Cells[0].Reason)
	}
	r.gpus[0].crashes = false
	r.takeBackHeal()
	kept("after a second attempt")
}

func TestRemeasureThatCrashesFailsItsSweepAndKeepsTheAnswers(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	first := r.takeBackSweep("plain", takeBackPlain, false)
	kept := r.takeBackKeeps(64, "")
	r.gpus[0].crashes = true
	crashed := r.takeBackSweep("plain", takeBackPlain, true)
	kept("after the crash")
	r.takeBackWant(first, proto.CellCertified)
	r.takeBackWant(crashed, proto.CellFailed)

	r.gpus[0].crashes = false
	again := r.takeBackSweep("plain", takeBackPlain, true)
	r.takeBackWant(again, proto.CellCertified)
	r.takeBackRemove(again)
	kept("without the sweep that succeeded")
	r.takeBackRemove(crashed)
	kept("without the sweep that crashed")

	r.takeBackDo(RetractRequest{Sweep: first, Cells: r.replica.View().Sweeps[first].Cells})
	if got := r.takeBackAsk(64, ""); got != (takeBackAnswer{}) {
		t.Errorf("the retracted result still answers: %+v", got)
	}
}

func TestCertifyingThatCrashesKeepsThePredictedResult(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	quick := r.takeBackSubmit("quick", takeBackPlain, "checks: 0, certify: none", false)
	r.settle()
	kept := r.takeBackKeeps(64, "")
	r.gpus[0].crashes = true
	for _, name := range []string{"strict", "strict-again"} {
		id := r.takeBackSubmit(name, takeBackPlain, "checks: 0", false)
		kept("while the test runs wait")
		r.settle()
		kept("after they crashed")
		r.takeBackWant(quick, proto.CellPredicted)
		r.takeBackWant(id, proto.CellFailed)
	}
	r.gpus[0].crashes = false
	r.takeBackWant(r.takeBackSweep("repaired", takeBackPlain, false), proto.CellCertified)
}

func TestRerunThatRunsOutOfMemoryReplacesTheResult(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	r.takeBackSweep("plain", takeBackPlain, false)
	r.gpus[0].Odd.ECC = r.gpus[0].Total() - 4*proto.GiB
	r.takeBackWant(r.takeBackSweep("plain", takeBackPlain, true), proto.CellFailed)
	for _, record := range r.replica.View().Records.All() {
		if record.State() != proto.CellFailed {
			t.Errorf("%s no longer fits the card, and is %s", record.Cell, record.State())
		}
	}
}

func TestResultOfAnOddGPUNeverComesBack(t *testing.T) {
	for want, end := range map[proto.CellState]func(*rig, proto.MatrixID){
		proto.CellFailed: func(r *rig, _ proto.MatrixID) { r.gpus[0].crashes = true },
		proto.CellCancelled: func(r *rig, id proto.MatrixID) {
			_, err := r.c.Cancel(t.Context(), id)
			r.must(err)
		},
	} {
		r := newRig(t, newCardMemory(), sim.Driver)
		id := r.takeBackSweep("plain", takeBackPlain, false)
		view := r.replica.View()
		rerun := &registry.Retract{Seen: view.AppliedIndex, KeepResults: true}
		for key := range view.Records.All() {
			rerun.Rerun = append(rerun.Rerun, key)
		}
		r.must(r.propose(registry.Command{Retract: rerun}))
		end(r, id)
		r.settle()
		r.takeBackWant(id, want)
	}
}

// Removing a matrix only tidies up. To say that its results were wrong, an operator retracts them.
func TestRetractionTakesPredictionsAndFormulasAlong(t *testing.T) {
	memory := newCardMemory()
	for _, search := range []string{"checks: 0, certify: none", "checks: 0"} {
		run := func(withWrongSweep bool) *rig {
			r := newRig(t, memory, sim.Driver)
			var wrong proto.MatrixID
			if withWrongSweep {
				wrong = r.takeBackSweep("wrong", takeBackPlain, false)
			}
			if search != "checks: 0" { // test runs would notice the other torch, and record the cell
				r.gpus[0].Odd.Torch = "2.12.0"
			}
			r.takeBackSubmit("other", takeBackSplit, search, false)
			if r.settle(); withWrongSweep {
				r.takeBackDo(RetractRequest{Sweep: wrong, Cells: r.replica.View().Sweeps[wrong].Cells})
				r.takeBackRemove(wrong)
			}
			return r
		}
		clean, r := run(false), run(true)
		if got, want := r.takeBackAsk(64, takeBackConf), clean.takeBackAsk(64, takeBackConf); got != want || want.reserve == 0 {
			t.Errorf("%s: after the retraction the answer is %+v; had that matrix never run, it would be %+v", search, got, want)
		}
		for _, set := range r.replica.View().Coefficients {
			if torch := set.Models[0].Group.Torch; torch != r.gpus[0].Torch() {
				t.Errorf("%s: a formula for torch %q is still served, although no run under it is left", search, torch)
			}
		}
	}
}

func TestRemovingARepeatedSweepWithAnInheritedCheckRun(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	first := r.takeBackSubmit("first", "seq_len: [64, 68]", "checks: 1", false)
	r.settle()
	view := r.replica.View()
	checked := view.Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: view.Sweeps[first].Checks[0]})
	second := r.takeBackSweep("second", fmt.Sprintf("seq_len: [%d]", checked.Cell.SeqLen), false)
	_, err := r.c.Repeat(t.Context(), RepeatRequest{Of: second, Cells: []proto.CellID{checked.Key.Cell}, Repeats: 1})
	r.must(err)
	r.settle()
	r.takeBackRemove(first)
	r.takeBackRemove(second)
	if view := r.replica.View(); len(view.Sweeps)+view.Records.Len() > 0 {
		t.Errorf("%d sweeps and %d records are left", len(view.Sweeps), view.Records.Len())
	}
}

// While one coordinator is old, nothing that it could not read or would apply differently is written.
func TestTakingBackBesideAnOldCoordinator(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver)
	announce := func(version int) {
		member := registry.Member{ID: "c", API: "https://c", CommandVersion: version}
		r.must(r.propose(registry.Command{SetMember: &registry.SetMember{Member: member}}))
	}
	announce(5)
	lender, user := r.takeBackSweep("lender", takeBackPlain, false), r.takeBackSweep("user", takeBackSplit, false)
	if _, err := r.c.Retract(t.Context(), RetractRequest{Sweep: lender, Remove: true}); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("removing recordings that are in use: %v", err)
	}
	r.takeBackRemove(r.takeBackSweep("user", takeBackSplit, true))
	r.takeBackHeal()
	r.takeBackWant(user, proto.CellCertified)
	var file bytes.Buffer
	r.must(r.replica.View().WriteSnapshot(&file))
	if header, _, _ := strings.Cut(file.String(), "\n"); !strings.Contains(header, `"version":5`) {
		t.Errorf("the old coordinator cannot read the snapshot: %s", header)
	}
	announce(6)
	kept := r.takeBackKeeps(64, takeBackConf)
	r.takeBackRemove(lender)
	kept("after the upgrade")
}

func TestPreviewsNameTheAmountsThatChange(t *testing.T) {
	r := newRig(t, newCardMemory(), sim.Driver, nextDriver)
	id := r.takeBackSweep("plain", takeBackPlain, false)
	r.signOff(r.gpus[1])
	r.settle()
	old := r.takeBackAsk(65, "").reserve
	forget, err := r.c.PreviewForget(t.Context(), []proto.AgentID{r.gpus[1].id})
	r.must(err)
	if c := forget.Changes; len(c) != 1 || c[0].ReserveAfter != old || c[0].ReserveBefore != old+48*proto.MiB {
		t.Errorf("forgetting the only GPU of a driver that needs 48 MiB more than %s: %+v", old.InMiB(), c)
	}
	remove, err := r.c.Retract(t.Context(), RetractRequest{Sweep: id, Remove: true, DryRun: true})
	r.must(err)
	if c := remove.Preview.Changes; len(c) != 1 || c[0].ReserveBefore != old+48*proto.MiB || c[0].ReserveAfter != 0 {
		t.Errorf("removing the only sweep: %+v", c)
	}
	if view := r.replica.View(); len(view.Inventory.GPUs) != 2 || view.Sweeps[id] == nil {
		t.Error("a preview has changed something")
	}
}
