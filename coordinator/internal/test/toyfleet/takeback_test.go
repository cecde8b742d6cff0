package toyfleet

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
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
func (r *Rig) takeBackSubmit(name, axes, search string, remeasure bool) proto.MatrixID {
	r.T.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: %s\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {driver: installed, %s}\n", name, search, axes)
	request := coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	return reply.Matrix.ID
}

func (r *Rig) takeBackSweep(name, axes string, remeasure bool) proto.MatrixID {
	r.T.Helper()
	id := r.takeBackSubmit(name, axes, "checks: 0", remeasure)
	r.Settle()
	return id
}

// takeBackDo carries a request out, and checks that a snapshot brings back the state that it leads to.
func (r *Rig) takeBackDo(request coordinator.RetractRequest) coordinator.Retraction {
	r.T.Helper()
	done, err := r.Leader.Retract(r.T.Context(), request)
	r.Must(err)
	r.Settle()
	var file bytes.Buffer
	r.Must(r.Replica.View().WriteSnapshot(&file))
	read, err := registry.ReadBackup(&file)
	r.Must(err)
	r.Must(read.Whole())
	if read.Hash() != r.Replica.View().Hash() {
		r.T.Error("the snapshot does not hold the whole state")
	}
	return done
}

func (r *Rig) takeBackRemove(id proto.MatrixID) coordinator.Retraction {
	r.T.Helper()
	return r.takeBackDo(coordinator.RetractRequest{Sweep: id, Remove: true})
}

// findGarbage returns the objects that trace gc would delete.
func (r *Rig) findGarbage() map[proto.Digest]bool {
	r.T.Helper()
	found, err := r.Leader.Collect(r.T.Context(), coordinator.CollectRequest{Keep: upkeep.LeastKeep, DryRun: true})
	r.Must(err)
	garbage := map[proto.Digest]bool{}
	for _, object := range found.Garbage {
		garbage[object.Digest] = true
	}
	return garbage
}

// takeBackAnswer is what a scheduler gets for one length.
type takeBackAnswer struct{ boundary, reserve, formula proto.Bytes }

// takeBackAsk answers from a trace store in which trace gc has deleted all that it may.
func (r *Rig) takeBackAsk(length int, conf string) (got takeBackAnswer) {
	view := r.Replica.View()
	programs := r.Leader.Programs()
	deleted := r.findGarbage()
	adviser := quota.Adviser{View: view, Now: r.Now, Agents: r.known, Library: quota.Library{
		Family: func(d proto.Digest) (*allocator.Family, error) {
			if deleted[d] {
				return nil, trace.ErrNotFound
			}
			return programs.Family(r.T.Context(), r.Memory, d)
		},
		Recording: func(d proto.Digest) (*allocator.Program, error) {
			if deleted[d] {
				return nil, trace.ErrNotFound
			}
			return programs.Recording(r.T.Context(), r.Memory, d)
		}}}
	q := answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: sim.Driver}, SeqLen: length, Batch: 1,
		Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
	if conf != "" {
		q.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": conf}
	}
	if a, err := adviser.Recommend(q); err == nil {
		got.boundary = a.Boundary
		got.reserve = a.Reserve
	}
	for _, set := range view.Coefficients {
		for _, c := range set.Models {
			if c.Target == proto.TargetReserve && c.Group.Env["PYTORCH_CUDA_ALLOC_CONF"] == conf && c.Domain.Contains(length, 1) {
				got.formula = max(got.formula, c.Bytes(length, 1))
			}
		}
	}
	return got
}

// takeBackKeeps returns a function that fails the test if a length's answers are no longer what they are now.
// A refit may move the formula by a few MiB.
func (r *Rig) takeBackKeeps(length int, conf string) func(when string) {
	r.T.Helper()
	want := r.takeBackAsk(length, conf)
	if want.reserve == 0 || want.formula == 0 {
		r.T.Fatalf("length %d has no reserve or formula to begin with: %+v", length, want)
	}
	return func(when string) {
		r.T.Helper()
		got := r.takeBackAsk(length, conf)
		if got.boundary != want.boundary || got.reserve != want.reserve || got.formula > want.formula+32*proto.MiB || got.formula < want.formula-32*proto.MiB {
			r.T.Errorf("%s, length %d gets %+v instead of %+v", when, length, got, want)
		}
	}
}

func (r *Rig) takeBackStates(id proto.MatrixID) (states []proto.CellState) {
	report, _ := r.Replica.View().Report(id)
	for _, c := range report.Cells {
		states = append(states, c.State)
	}
	return slices.Compact(states)
}

func (r *Rig) takeBackWant(id proto.MatrixID, state proto.CellState) {
	r.T.Helper()
	if got := r.takeBackStates(id); !slices.Equal(got, []proto.CellState{state}) {
		r.T.Errorf("the cells of %s are %v, want %s", id, got, state)
	}
}

func (r *Rig) takeBackKept() (n int) {
	for _, record := range r.Replica.View().Records.All() {
		if record.IsKept() {
			n++
		}
	}
	return n
}

func (r *Rig) takeBackHeal() {
	r.T.Helper()
	r.HealLostStore()
	r.Settle()
}

func TestHealKeepsResultsIfTheRerunCrashes(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	id := r.takeBackSweep("plain", takeBackPlain, false)
	kept := r.takeBackKeeps(64, "")
	r.GPUs[0].crashes = true
	r.takeBackHeal()
	kept("after the crashed rerun")
	r.takeBackWant(id, proto.CellCertified)
	if report, _ := r.Replica.View().Report(id); !strings.Contains(report.Cells[0].Reason, "segmentation fault") {
		t.Errorf("the cell does not say why it was not healed: %q", report.Cells[0].Reason)
	}
	r.GPUs[0].crashes = false
	r.takeBackHeal()
	kept("after a second attempt")
}

func TestRemeasureThatCrashesFailsItsSweepAndKeepsTheAnswers(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	first := r.takeBackSweep("plain", takeBackPlain, false)
	kept := r.takeBackKeeps(64, "")
	r.GPUs[0].crashes = true
	crashed := r.takeBackSweep("plain", takeBackPlain, true)
	kept("after the crash")
	r.takeBackWant(first, proto.CellCertified)
	r.takeBackWant(crashed, proto.CellFailed)

	r.GPUs[0].crashes = false
	again := r.takeBackSweep("plain", takeBackPlain, true)
	r.takeBackWant(again, proto.CellCertified)
	r.takeBackRemove(again)
	kept("without the sweep that succeeded")
	r.takeBackRemove(crashed)
	kept("without the sweep that crashed")

	r.takeBackDo(coordinator.RetractRequest{Sweep: first, Cells: r.Replica.View().Sweeps[first].Cells})
	if got := r.takeBackAsk(64, ""); got != (takeBackAnswer{}) {
		t.Errorf("the retracted result still answers: %+v", got)
	}
}

func TestCertifyingThatCrashesKeepsThePredictedResult(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	quick := r.takeBackSubmit("quick", takeBackPlain, "checks: 0, certify: none", false)
	r.Settle()
	kept := r.takeBackKeeps(64, "")
	r.GPUs[0].crashes = true
	for _, name := range []string{"strict", "strict-again"} {
		id := r.takeBackSubmit(name, takeBackPlain, "checks: 0", false)
		kept("while the test runs wait")
		r.Settle()
		kept("after they crashed")
		r.takeBackWant(quick, proto.CellPredicted)
		r.takeBackWant(id, proto.CellFailed)
	}
	r.GPUs[0].crashes = false
	r.takeBackWant(r.takeBackSweep("repaired", takeBackPlain, false), proto.CellCertified)
}

func TestRerunThatRunsOutOfMemoryReplacesTheResult(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	r.takeBackSweep("plain", takeBackPlain, false)
	r.GPUs[0].Odd.ECC = r.GPUs[0].Total() - 4*proto.GiB
	r.takeBackWant(r.takeBackSweep("plain", takeBackPlain, true), proto.CellFailed)
	for _, record := range r.Replica.View().Records.All() {
		if record.State() != proto.CellFailed {
			t.Errorf("%s no longer fits the card, and is %s", record.Cell, record.State())
		}
	}
}

func TestResultOfAnOddGPUNeverComesBack(t *testing.T) {
	for want, end := range map[proto.CellState]func(*Rig, proto.MatrixID){
		proto.CellFailed: func(r *Rig, _ proto.MatrixID) { r.GPUs[0].crashes = true },
		proto.CellCancelled: func(r *Rig, id proto.MatrixID) {
			_, err := r.Leader.Cancel(t.Context(), id)
			r.Must(err)
		},
	} {
		r := NewRig(t, NewCardMemory(), sim.Driver)
		id := r.takeBackSweep("plain", takeBackPlain, false)
		view := r.Replica.View()
		rerun := &registry.Retract{Seen: view.AppliedIndex, KeepResults: true}
		for key := range view.Records.All() {
			rerun.Rerun = append(rerun.Rerun, key)
		}
		r.Must(r.Propose(registry.Command{Retract: rerun}))
		end(r, id)
		r.Settle()
		r.takeBackWant(id, want)
	}
}

// Removing a matrix only tidies up. To say that its results were wrong, an operator retracts them.
func TestRetractionTakesPredictionsAndFormulasAlong(t *testing.T) {
	memory := NewCardMemory()
	for _, search := range []string{"checks: 0, certify: none", "checks: 0"} {
		run := func(withWrongSweep bool) *Rig {
			r := NewRig(t, memory, sim.Driver)
			var wrong proto.MatrixID
			if withWrongSweep {
				wrong = r.takeBackSweep("wrong", takeBackPlain, false)
			}
			if search != "checks: 0" { // test runs would notice the other torch, and record the cell
				r.GPUs[0].Odd.Torch = "2.12.0"
			}
			r.takeBackSubmit("other", takeBackSplit, search, false)
			if r.Settle(); withWrongSweep {
				r.takeBackDo(coordinator.RetractRequest{Sweep: wrong, Cells: r.Replica.View().Sweeps[wrong].Cells})
				r.takeBackRemove(wrong)
			}
			return r
		}
		clean, r := run(false), run(true)
		if got, want := r.takeBackAsk(64, takeBackConf), clean.takeBackAsk(64, takeBackConf); got != want || want.reserve == 0 {
			t.Errorf("%s: after the retraction the answer is %+v; had that matrix never run, it would be %+v", search, got, want)
		}
		for _, set := range r.Replica.View().Coefficients {
			if torch := set.Models[0].Group.Torch; torch != r.GPUs[0].Torch() {
				t.Errorf("%s: a formula for torch %q is still served, although no run under it is left", search, torch)
			}
		}
	}
}

func TestRemovingARepeatedSweepWithAnInheritedCheckRun(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver)
	first := r.takeBackSubmit("first", "seq_len: [64, 68]", "checks: 1", false)
	r.Settle()
	view := r.Replica.View()
	checked := view.Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: view.Sweeps[first].Checks[0]})
	second := r.takeBackSweep("second", fmt.Sprintf("seq_len: [%d]", checked.Cell.SeqLen), false)
	request := coordinator.RepeatRequest{Of: second, Cells: []proto.CellID{checked.Key.Cell}, Repeats: 1}
	_, err := r.Leader.Repeat(t.Context(), request)
	r.Must(err)
	r.Settle()
	r.takeBackRemove(first)
	r.takeBackRemove(second)
	if view := r.Replica.View(); len(view.Sweeps)+view.Records.Len() > 0 {
		t.Errorf("%d sweeps and %d records are left", len(view.Sweeps), view.Records.Len())
	}
}

func TestPreviewsNameTheAmountsThatChange(t *testing.T) {
	r := NewRig(t, NewCardMemory(), sim.Driver, NextDriver)
	id := r.takeBackSweep("plain", takeBackPlain, false)
	r.SignOff(r.GPUs[1])
	r.Settle()
	old := r.takeBackAsk(65, "").reserve
	forget, err := r.Leader.PreviewForget(t.Context(), []proto.AgentID{r.GPUs[1].ID})
	r.Must(err)
	if c := forget.Changes; len(c) != 1 || c[0].ReserveAfter != old || c[0].ReserveBefore != old+48*proto.MiB {
		t.Errorf("forgetting the only GPU of a driver that needs 48 MiB more than %s: %+v", old.InMiB(), c)
	}
	remove, err := r.Leader.Retract(t.Context(), coordinator.RetractRequest{Sweep: id, Remove: true, DryRun: true})
	r.Must(err)
	if c := remove.Preview.Changes; len(c) != 1 || c[0].ReserveBefore != old+48*proto.MiB || c[0].ReserveAfter != 0 {
		t.Errorf("removing the only sweep: %+v", c)
	}
	if view := r.Replica.View(); len(view.Inventory.GPUs) != 2 || view.Sweeps[id] == nil {
		t.Error("a preview has changed something")
	}
}
