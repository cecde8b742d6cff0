package facts

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/proto"
)

// stepTraits say what a cell's recordings have shown of the job's steps.
type stepTraits struct {
	// hasSteps says that one of them has found some, and lacksSteps that one was made without looking for them.
	hasSteps, lacksSteps           bool
	rises, writesSamples, isUneven bool
	// isUnsettled says that one of them ends before the job's training has settled.
	isUnsettled  bool
	hiddenGrowth reach.HiddenGrowth
	// outrunsArguments says that one of them does; see reach.OutrunsArguments.
	outrunsArguments bool
}

func (f *Fact) readStepTraits() (t stepTraits) {
	for _, steps := range f.listSteps() {
		t.hasSteps = t.hasSteps || len(steps.Kinds) > 0
		t.isUnsettled = t.isUnsettled || steps.Settling.FallsShort()
		t.rises = t.rises || steps.Rises
		t.writesSamples = t.writesSamples || reach.WritesSamples(steps)
		t.isUneven = t.isUneven || steps.AreUneven()
		t.hiddenGrowth = cmp.Or(t.hiddenGrowth, reach.FindHiddenGrowth(*f.Cell, steps))
		t.outrunsArguments = t.outrunsArguments || reach.OutrunsArguments(*f.Cell, steps)
	}
	t.lacksSteps = f.record.FindRecordingWithoutSteps() != nil
	return t
}

func (f *Fact) listSteps() (steps []*proto.Steps) {
	for i := range f.record.Runs {
		if run := &f.record.Runs[i]; isRecording(run) && run.Steps != nil {
			steps = append(steps, run.Steps)
		}
	}
	return steps
}

// LacksSteps reports whether the job's answers rest on a recording that cannot show which sizes the job has reached.
func (k *Knowledge) LacksSteps() bool {
	return k.Cells.Overview().Any(func(t *Traits) bool { return t.lacksSteps && k.MatchesTorch(t) })
}

// RisesWithSteps reports whether a recording of the job would have taken more memory with more steps.
func (t *Table) RisesWithSteps() bool {
	return t.Cells.Overview().Any(func(t *Traits) bool { return t.rises })
}

// WritesSamples reports whether the job generates tokens besides its training.
func (t *Table) WritesSamples() bool {
	return t.Cells.Overview().Any(func(t *Traits) bool { return t.writesSamples })
}

// HiddenGrowth returns an argument for the job's sweep that may have shortened a loop whose memory rises, if any has.
func (t *Table) HiddenGrowth() (_ reach.HiddenGrowth, isFound bool) {
	isOutrun := t.Cells.Overview().Any(func(t *Traits) bool { return t.outrunsArguments })
	hasHiddenGrowth := func(t *Traits) bool {
		isCleared := isOutrun && t.hiddenGrowth.MayBeChance
		return t.hiddenGrowth.Argument != "" && !isCleared
	}
	if f := t.Cells.Find(Filter{Domain: Everywhere(), Test: hasHiddenGrowth}); f != nil {
		return f.Traits.hiddenGrowth, true
	}
	return reach.HiddenGrowth{}, false
}

// MayHaveUnevenSteps reports whether the job's real runs may have steps of different sizes. They always may if its
// sweep has arguments of its own, or if it may stop below an upper limit. Otherwise all sweeps of its name count, since
// one that pads is usually made for a job that does not.
func (k *Knowledge) MayHaveUnevenSteps() bool {
	if k.Group.Workload.HasSweepArguments() || len(k.LimitChecks()) > 0 {
		return true
	}
	if !k.Cells.Overview().Any(func(t *Traits) bool { return t.hasSteps }) {
		return false
	}
	isUneven := func(t *Table) bool { return t.Cells.Overview().Any(func(t *Traits) bool { return t.isUneven }) }
	return mentionsPadding(k.Group.Workload.Params) || mentionsPadding(k.Env) ||
		slices.ContainsFunc(k.reader.Tables(k.Origin, k.Group.Workload.Name), isUneven)
}

// StepReach says how far the steps of a job's recordings have come.
type StepReach struct {
	// Shortfalls are sorted by size.
	Shortfalls []reach.Shortfall
	// Reached are the recorded sizes without any.
	Reached []Size
}

type lazyReach struct {
	once sync.Once
	StepReach
}

// StepReach compares all recordings of the table, once.
func (t *Table) StepReach() StepReach {
	t.reach.once.Do(func() { t.reach.StepReach = t.findStepReach() })
	return t.reach.StepReach
}

func (t *Table) findStepReach() (r StepReach) {
	var cells []reach.Cell
	canBeJudged := func(t *Traits) bool { return t.hasSteps || t.isUnsettled }
	for f := range t.Cells.Select(Filter{Domain: Everywhere(), Test: canBeJudged}) {
		cells = append(cells, reach.Cell{SeqLen: f.SeqLen, Batch: f.Batch, Recordings: f.listSteps()})
	}
	command, isCommand := t.Group.Workload.Command()
	r.Shortfalls = reach.FindShortfalls(cells, !isCommand || strings.Contains(command, "{seq_len}"))
	isShort := map[Size]bool{}
	for _, short := range r.Shortfalls {
		isShort[Size{SeqLen: short.SeqLen, Batch: short.Batch}] = true
	}
	for _, cell := range cells {
		if size := (Size{SeqLen: cell.SeqLen, Batch: cell.Batch}); !isShort[size] {
			r.Reached = append(r.Reached, size)
		}
	}
	r.Reached = slices.Compact(r.Reached)
	return r
}

// Below returns the sizes up to the largest that were reached below all shortfalls. It is false if there are none.
func (r StepReach) Below() (_ proto.Domain, hasSizes bool) {
	limit := Everywhere()
	for _, short := range r.Shortfalls {
		if short.IsOfBatch {
			limit.Batch[1] = min(limit.Batch[1], short.Batch-1)
		} else {
			limit.SeqLen[1] = min(limit.SeqLen[1], short.SeqLen-1)
		}
	}
	below := proto.Domain{SeqLen: proto.Range{1, 0}, Batch: proto.Range{1, 0}}
	for _, size := range r.Reached {
		if limit.Contains(size.SeqLen, size.Batch) {
			below.SeqLen[1] = max(below.SeqLen[1], size.SeqLen)
			below.Batch[1] = max(below.Batch[1], size.Batch)
		}
	}
	return below, below.SeqLen[1] > 0
}
