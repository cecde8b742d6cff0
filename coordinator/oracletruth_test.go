package coordinator

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// No fleet can know that a job has grown until a run shows it. So the oracle keeps the job's own list of its runs, and
// judges answers whenever none of them is outgrown: made while the job was smaller, and neither taken back nor exposed
// by a later run.

// truth is what the job knows of its own past.
type truth struct {
	runs []trueRun
	// backedUp are the runs as they were when the backup was taken.
	backedUp []trueRun
	// submissions are those of the sweeps that had cells of the job, also the automatic ones.
	submissions []submission
	wasNoisy    bool
	// wasDisturbed says that some runs were cancelled, taken back, lost or spoiled, or held up by an old coordinator.
	wasDisturbed bool
	added        int
}

// trueRun is a run whose result has reached the registry.
type trueRun struct {
	// cell names the torch that it ran under.
	cell  proto.Cell
	id    proto.CellID
	model toyModel
	// tensors is their peak without noise.
	tensors proto.Bytes
	// script is the watched one that it ran.
	script string
	// index is the raft index of its result.
	index     uint64
	hasPassed bool
	// counted are the weights as the meter reported them, or 0.
	counted proto.Bytes
	method  int

	// isGone says that it was taken back, and mayBeGone that the fleet need not remember it.
	isGone, mayBeGone bool
	// isExposed says that a later run has shown the job to have grown.
	isExposed bool
}

type submission struct {
	id    proto.MatrixID
	index uint64
	cells []proto.Cell
}

// isSameJob reports whether two cells run the same program.
func isSameJob(a, b proto.Cell) bool {
	return a.Workload.Equal(b.Workload) && maps.Equal(a.ProgramEnv(), b.ProgramEnv())
}

func isAtLeastAsLarge(a, b proto.Cell) bool { return a.SeqLen >= b.SeqLen && a.Batch >= b.Batch }

// exceeds reports whether a model needs more than another at some size.
func (m toyModel) exceeds(other toyModel) bool {
	return m.weights > other.weights || m.activations > other.activations || m.hump > other.hump
}

// falls reports whether some size needs more than a larger one. A sweep that is the first to run there cannot tell that
// from growth.
func (m toyModel) falls() bool {
	return m.hump > 0 || m.jump.kind == falls || m.jump.kind == fallsByTokens
}

// passes reports whether a run without noise stays within some limits. The cell must name its torch.
func (m toyModel) passes(cell proto.Cell, limit allocator.Limit) (bool, error) {
	program, err := allocator.Compile(m.allocations(cell, 0))
	if err != nil {
		return false, err
	}
	settings, err := allocator.SettingsFromEnv(cell.AllocatorEnv())
	return !program.Replay(settings, allocator.ReplayOptions{Limit: limit}).OOM, err
}

// followTruth takes note of the runs, sweeps and increases that a command has stored.
func (o *oracle) followTruth(command registry.Command, before registry.View) {
	switch {
	case command.TakeResult != nil:
		o.noteRun(command.TakeResult.Result, before)
	case command.AddSweep != nil:
		o.submissions = append(o.submissions, submission{command.AddSweep.ID, o.replica.Index, command.AddSweep.Cells})
	case command.UpdateInventory != nil:
		for _, increase := range command.UpdateInventory.Increases {
			o.noteIncrease(increase)
		}
	}
}

func (o *oracle) noteRun(result proto.Result, before registry.View) {
	record := before.Records.Get(registry.Key{Origin: result.Origin, Cell: result.CellID})
	isAwaited := func(open registry.OpenTask) bool {
		return open.Task.ID == result.Task && open.Task.Fence == result.Fence
	}
	verdict := result.Outcome.Verdict()
	showsSomething := verdict == proto.VerdictPass || verdict == proto.VerdictFail
	if record == nil || !slices.ContainsFunc(record.Open, isAwaited) || !showsSomething {
		return
	}
	run := trueRun{
		cell:      record.Cell,
		id:        result.CellID,
		model:     o.toy.toyModel,
		script:    o.script(),
		index:     o.replica.Index,
		hasPassed: verdict == proto.VerdictPass,
		method:    result.Evidence.Meters.WeightsMethod,
		// Check runs and spot checks are made again or deleted without anybody asking.
		mayBeGone: record.IsCheck() || record.Recheck != nil,
	}
	run.cell.Torch = result.Stack.Torch
	run.tensors = run.model.tensorsIn(run.cell)
	if counted := result.Evidence.Meters.Weights; counted != nil {
		run.counted = *counted
	}
	if record.Recheck == nil && o.showsGrowth(run) {
		o.expose(func(earlier trueRun) bool { return isSameJob(earlier.cell, run.cell) })
	}
	o.runs = append(o.runs, run)
}

// noteIncrease checks property 6. The fleet has now declared the earlier runs out of date, so they must not be behind
// any trusted answer.
func (o *oracle) noteIncrease(increase registry.Increase) {
	isUnsteady := func(run trueRun) bool { return run.model != o.toy.toyModel }
	isSteady := !o.wasNoisy && !o.toy.falls() && !slices.ContainsFunc(o.runs, isUnsteady)
	if isSteady {
		o.reject(6, "the job has never changed, and gets the increase %+v", increase)
	}
	o.expose(func(run trueRun) bool {
		return run.cell.GPU == increase.GPU && run.cell.Driver == increase.Driver && run.index < increase.Index
	})
}

func (t *truth) expose(isMeant func(trueRun) bool) {
	for i, run := range t.runs {
		if !run.isGone && isMeant(run) {
			t.runs[i].isExposed = true
		}
	}
}

// showsGrowth reports whether a run has larger weights than an earlier one that was at least as large, or clearly more
// tensors than an earlier sweep had up to such a size.
func (o *oracle) showsGrowth(run trueRun) bool {
	if !run.hasPassed {
		return false
	}
	earlier := lists.Keep(o.runs, func(old trueRun) bool { return isSameJob(old.cell, run.cell) && old.hasPassed })
	sweeps := sync.OnceValue(func() []trueSweep { return o.describeSweeps(earlier) })
	return slices.ContainsFunc(earlier, func(old trueRun) bool {
		isKnown := !old.mayBeGone && !old.isExposed
		if !isKnown || !isAtLeastAsLarge(old.cell, run.cell) {
			return false
		}
		isCountedAlike := old.counted > 0 && old.method == run.method
		if isCountedAlike && run.counted > old.counted+registry.Tolerance {
			return true
		}
		isOnSameStack := old.cell.GPU == run.cell.GPU && old.cell.Torch == run.cell.Torch
		return isOnSameStack && run.tensors > old.tensors+clearly && o.clearlyExceeds(run, old, sweeps())
	})
}

// trueSweep is the runs of a job between two of its submissions.
type trueSweep struct {
	runs   []trueRun
	number int
	// changes is how often the job has changed between them.
	changes int
	// hasHump says that some size needs more than a larger one, or seemed to. It may then do so in any other sweep.
	hasHump bool
}

func (o *oracle) describeSweeps(runs []trueRun) []trueSweep {
	return lists.Map(lists.Group(runs, o.countSweepsBefore), func(together []trueRun) trueSweep {
		exceedsLarger := func(run trueRun) bool {
			return slices.ContainsFunc(together, func(other trueRun) bool {
				return isAtLeastAsLarge(other.cell, run.cell) && run.tensors > other.tensors
			})
		}
		falls := func(run trueRun) bool { return run.model.falls() }
		models := slices.Compact(lists.Map(together, func(run trueRun) toyModel { return run.model }))
		return trueSweep{
			runs:    together,
			number:  o.countSweepsBefore(together[0]),
			changes: len(models) - 1,
			hasHump: slices.ContainsFunc(together, falls) || slices.ContainsFunc(together, exceedsLarger),
		}
	})
}

// clearly is well above what rounding in the allocator can add to the tensors of the toy job.
const clearly = 100 * proto.MiB

// clearlyExceeds compares a run's tensors with those of an old one, and of the smaller sizes that ran with that.
func (o *oracle) clearlyExceeds(run, old trueRun, sweeps []trueSweep) bool {
	oldSweep := o.countSweepsBefore(old)
	if oldSweep == o.countSweepsBefore(run) {
		return false
	}
	isSameSize := old.cell.SeqLen == run.cell.SeqLen && old.cell.Batch == run.cell.Batch
	var ceiling proto.Bytes
	for _, sweep := range sweeps {
		if sweep.changes > 1 { // a job that changes back and forth during a sweep looks like a noisy one
			return false
		}
		if sweep.hasHump && !isSameSize { // a size that is nearer to the fall may exceed all that have run
			return false
		}
		for _, other := range sweep.runs {
			counts := sweep.hasHump || sweep.number == oldSweep
			if counts && isAtLeastAsLarge(old.cell, other.cell) {
				ceiling = max(ceiling, other.tensors)
			}
		}
	}
	if o.wasNoisy {
		ceiling += 3 * oracleNoise
	}
	return run.tensors > ceiling+clearly
}

// countSweepsBefore returns how many sweeps of its job had been submitted before a run, without the removed ones.
func (o *oracle) countSweepsBefore(run trueRun) (count int) {
	sweeps := o.replica.View().Sweeps
	for _, s := range o.submissions {
		exists := sweeps[s.id] != nil && sweeps[s.id].Index == s.index
		if exists && s.index < run.index && isSameJob(s.cells[0], run.cell) {
			count++
		}
	}
	return count
}

// hasUnseenGrowth reports whether the job with some variables has outgrown a run that the fleet may still rely on.
func (o *oracle) hasUnseenGrowth(env map[string]string) bool {
	programEnv := proto.Cell{Env: env}.ProgramEnv()
	return slices.ContainsFunc(o.runs, func(run trueRun) bool {
		stillCounts := !run.isGone && !run.isExposed
		return stillCounts && maps.Equal(run.cell.ProgramEnv(), programEnv) && o.toy.exceeds(run.model)
	})
}

// mayLoseRunsOf notes that the fleet may forget the runs of a sweep's cells.
func (t *truth) mayLoseRunsOf(sweep *registry.Sweep) {
	t.wasDisturbed = true
	for i, run := range t.runs {
		t.runs[i].mayBeGone = run.mayBeGone || slices.Contains(sweep.Cells, run.id)
	}
}

func (t *truth) mayLoseAllRuns() {
	t.wasDisturbed = true
	for i := range t.runs {
		t.runs[i].mayBeGone = true
	}
}

// takeBackRunsSince notes that no answer may rest on the runs after a raft index.
func (t *truth) takeBackRunsSince(index uint64) {
	for i, run := range t.runs {
		if run.index > index {
			t.runs[i].isGone = true
			t.runs[i].mayBeGone = true
		}
	}
}

func (t *truth) backUpTruth() { t.backedUp = slices.Clone(t.runs) }

// restoreTruth brings back the runs that were taken back since the backup, and loses those that were made since.
func (t *truth) restoreTruth() {
	t.wasDisturbed = true
	for i := range t.runs {
		t.runs[i].isGone = i >= len(t.backedUp) || t.backedUp[i].isGone
		t.runs[i].mayBeGone = t.runs[i].mayBeGone || t.runs[i].isGone
	}
}
