package oracle

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The oracle keeps the job's own list of its runs. It says which of them the job has outgrown, and how much noise they
// have shown.

// truth is what the job knows of its own past.
type truth struct {
	runs []trueRun
	// backedUp are the runs as they were when the backup was taken.
	backedUp []trueRun
	// submissions are those of the sweeps that had cells of the job, also the automatic ones.
	submissions []submission
	// state is the job as it was at the last command, and changed the raft index from which it has been so.
	state   jobState
	changed uint64
	// shownToSpotCheck is a reported size that has shown growth, and awaits its spot check. It may be nil.
	shownToSpotCheck *trueRun
	wasNoisy         bool
	// wasDisturbed says that some runs were cancelled, taken back, lost or spoiled, or held up by an old coordinator.
	wasDisturbed bool
	added        int
}

type jobState struct {
	model   toyfleet.Model
	script  string
	crashes bool
}

// trueRun is a run whose result has reached the registry.
type trueRun struct {
	// cell names the torch that it ran under.
	cell  proto.Cell
	id    proto.CellID
	model toyfleet.Model
	// noise is what it held besides.
	noise proto.Bytes
	// issued is the raft index of its task, and index that of its result.
	issued, index uint64
	hasPassed     bool
	// isResult says that it is the recording which a cell's result comes from, and isRepeat that the cell had one.
	isResult, isRepeat bool
	// counted are the weights as the meter reported them, or 0.
	counted proto.Bytes
	method  int

	// isGone says that it was taken back, and mayBeGone that the fleet need not remember it.
	isGone, mayBeGone bool
	// isReplaced says that its cell has been started anew.
	isReplaced bool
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

// mayFall reports whether some size needs more than a larger one. If no old size can run, that looks like growth.
func mayFall(m toyfleet.Model) bool {
	return m.Hump > 0 || m.Jump.Kind == toyfleet.Falls || m.Jump.Kind == toyfleet.FallsByTokens
}

// followTruth takes note of the runs, sweeps and increases that a command has stored.
func (o *oracle) followTruth(command registry.Command, before registry.View) {
	if now := (jobState{o.Toy.Model, o.script(), o.Toy.Spoil != nil}); now != o.state {
		o.state = now
		o.changed = o.Replica.Index
	}
	for was, is := range o.Replica.View().Records.Since(before.Records) {
		if was != nil && (is == nil || len(is.Runs) < len(was.Runs)) {
			o.noteReplacement(was.Key.Cell)
		}
	}
	switch {
	case command.TakeResult != nil:
		o.noteRun(command.TakeResult.Result, before)
	case command.AddSweep != nil:
		o.submissions = append(o.submissions, submission{command.AddSweep.ID, o.Replica.Index, command.AddSweep.Cells})
	case command.UpdateInventory != nil:
		for _, increase := range command.UpdateInventory.Increases {
			o.noteIncrease(increase)
		}
	}
}

func (t *truth) noteReplacement(id proto.CellID) {
	for i, run := range t.runs {
		t.runs[i].isReplaced = run.isReplaced || run.id == id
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
		model:     o.Toy.Model,
		noise:     o.Toy.Runs[len(o.Toy.Runs)-1].Weights - o.Toy.Weights,
		issued:    uint64(result.Fence),
		index:     o.Replica.Index,
		hasPassed: verdict == proto.VerdictPass,
		isResult:  result.Kind == proto.TaskRecord && record.Settled == nil,
		isRepeat:  record.Settled != nil,
		method:    result.Evidence.Meters.WeightsMethod,
		// Check runs and spot checks are made again or deleted without anybody asking.
		mayBeGone: record.IsCheck() || record.Recheck != nil,
	}
	run.cell.Torch = result.Stack.Torch
	if counted := result.Evidence.Meters.Weights; counted != nil {
		run.counted = *counted
	}
	if record.Recheck == nil && run.hasPassed {
		o.noteShownGrowth(run)
	}
	o.runs = append(o.runs, run)
}

// noteIncrease checks property 6. The fleet has now declared the earlier runs out of date, so they must not be behind
// any trusted answer.
func (o *oracle) noteIncrease(increase registry.Increase) {
	isUnsteady := func(run trueRun) bool { return run.model != o.Toy.Model }
	isSteady := !o.wasNoisy && !slices.ContainsFunc(o.runs, isUnsteady)
	stackOf := func(run trueRun) string { return run.cell.GPU + run.cell.Driver + run.cell.Torch }
	stacks := lists.Distinct(o.runs, stackOf)
	mayLackOldSize := o.wasDisturbed || len(stacks) > 1 || !o.ranOnAllGPUs()
	if isSteady && !(mayFall(o.Toy.Model) && mayLackOldSize) {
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

// ranOnAllGPUs reports whether each GPU's model, driver and torch have had a run.
func (o *oracle) ranOnAllGPUs() bool {
	return !slices.ContainsFunc(o.GPUs, func(g *toyfleet.GPU) bool {
		return !slices.ContainsFunc(o.runs, func(run trueRun) bool { return run.isOn(g) })
	})
}

func (run trueRun) isOn(g *toyfleet.GPU) bool {
	return run.cell.GPU == modelOf(g) && run.cell.Driver == g.Driver && run.cell.Torch == g.Torch()
}

// hasVersionOf reports whether the fleet takes a GPU to have the version of the job that a run was made for.
func (o *oracle) hasVersionOf(g *toyfleet.GPU, run trueRun) bool {
	return o.Replica.View().JobOn(g.ID, run.cell.Workload).Workload.Equal(run.cell.Workload)
}

// findShownNoise returns how much noise the job's own runs have shown at two sizes, on a GPU and with some variables.
// No fleet can allow for more than it has seen, and one size could be a single high run.
func (o *oracle) findShownNoise(g *toyfleet.GPU, env map[string]string) proto.Bytes {
	if o.Toy.Noise == nil {
		return 0
	}
	runs := lists.Keep(o.runs, func(run trueRun) bool {
		isInForce := run.hasPassed && !run.mayBeGone && !run.isReplaced
		isOfJob := maps.Equal(run.cell.Env, env) && o.hasVersionOf(g, run)
		return isInForce && isOfJob && run.isOn(g)
	})
	spreads := map[facts.Size]proto.Bytes{}
	for _, ofCell := range lists.Group(runs, func(run trueRun) proto.CellID { return run.id }) {
		noises := lists.Map(ofCell, func(run trueRun) proto.Bytes { return run.noise })
		size := ofCell[0].size()
		spreads[size] = max(spreads[size], slices.Max(noises)-slices.Min(noises))
	}
	// Two readings agree up to the tolerance, and the allocator's rounding moves each a little.
	shown := lists.Keep(slices.Sorted(maps.Values(spreads)), func(spread proto.Bytes) bool {
		return spread > registry.Tolerance+2*proto.DefaultStep
	})
	if len(shown) < 2 {
		return 0
	}
	return shown[len(shown)-2]
}

// listRecordedNoises returns the noise in each recording of today's job at a cell's size. Until noise has been shown,
// the job may pass with one of these in place of none: a run that holds less can need more, because the allocator
// places its blocks differently, and the fleet has never seen that run.
func (o *oracle) listRecordedNoises(cell proto.Cell) []proto.Bytes {
	recordings := lists.Keep(o.runs, func(run trueRun) bool {
		isInForce := run.isResult && !run.isGone && !run.isExposed
		hasPassedWithNoise := run.hasPassed && run.noise > 0
		isOfJob := run.model == o.Toy.Model && maps.Equal(run.cell.ProgramEnv(), cell.ProgramEnv())
		hasSize := run.cell.SeqLen == cell.SeqLen && run.cell.Batch == cell.Batch
		isOfCell := isOfJob && hasSize && run.cell.Torch == cell.Torch
		return isInForce && hasPassedWithNoise && isOfCell
	})
	return lists.Map(recordings, func(run trueRun) proto.Bytes { return run.noise })
}

func (run trueRun) size() facts.Size {
	return facts.Size{SeqLen: run.cell.SeqLen, Batch: run.cell.Batch}
}

func (t *truth) disturb() {
	t.wasDisturbed = true
	t.shownToSpotCheck = nil
}

// mayLoseRunsOf notes that the fleet may forget the runs of a sweep's cells.
func (t *truth) mayLoseRunsOf(sweep *registry.Sweep) {
	t.disturb()
	for i, run := range t.runs {
		t.runs[i].mayBeGone = run.mayBeGone || slices.Contains(sweep.Cells, run.id)
	}
}

func (t *truth) mayLoseAllRuns() {
	t.disturb()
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

// restoreTruth brings back the runs that were taken back since the backup, and loses those that were made since,
// with all that they have shown of the older ones.
func (t *truth) restoreTruth() {
	t.disturb()
	for i := range t.runs {
		t.runs[i].isGone = i >= len(t.backedUp) || t.backedUp[i].isGone
		t.runs[i].mayBeGone = t.runs[i].mayBeGone || t.runs[i].isGone
		if i < len(t.backedUp) {
			t.runs[i].isExposed = t.backedUp[i].isExposed
		}
	}
}
