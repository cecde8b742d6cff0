package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/proto"
)

// Tally counts the cells of sweeps for those who ask often. It reads a sweep once, and
// from then on the records that have changed. What it says depends on the view alone,
// in whatever order views come. The zero value is ready and safe for concurrent use.
type Tally struct {
	mu      sync.Mutex // guards all below
	records Records
	sweeps  map[proto.MatrixID]*Sweep
	counted map[proto.MatrixID]*sweepTally
	anchors anchorIndex
}

type sweepTally struct {
	sweep  *Sweep
	counts proto.Counts
	runs   runTally
	gpus   []string
	// checked are the groups whose check runs the sweep pays for; nil until they are asked for.
	checked []CheckedGroup
	// groups has the AwaitedGroupOf each cell; nil until it is asked for.
	groups map[GroupKey]bool
	// inWork are the cells that have not settled, or are to be recorded again, by GPU
	// and driver; never 0.
	inWork map[[2]string]int
}

// StackCells is a number of cells of one GPU and driver.
type StackCells struct {
	GPU, Driver string
	Cells       int
}

// Summary is a sweep of the view as it is listed.
func (t *Tally) Summary(v View, sweep *Sweep) Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	counted, state := t.ofLocked(v, sweep), SweepRunning
	switch {
	case sweep.Cancelled:
		state = SweepCancelled
	case len(counted.inWork) == 0:
		state = SweepSettled
	}
	return Summary{Matrix: proto.MatrixRef{Name: sweep.Name, ID: sweep.ID}, Origin: sweep.Origin,
		State: state, Counts: counted.counts, Submitted: sweep.Submitted, Rollout: sweep.Rollout, GPU: strings.Join(counted.gpus, ", ")}
}

// InWork are the cells that a sweep of the view waits for, by GPU and driver.
func (t *Tally) InWork(v View, sweep *Sweep) (out []StackCells) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for on, n := range t.ofLocked(v, sweep).inWork {
		out = append(out, StackCells{on[0], on[1], n})
	}
	slices.SortFunc(out, func(a, b StackCells) int { return cmp.Or(cmp.Compare(a.GPU, b.GPU), cmp.Compare(a.Driver, b.Driver)) })
	return out
}

// HasGroupOf reports whether a record is in the same group as a cell of a sweep of the view, under any torch.
func (t *Tally) HasGroupOf(v View, sweep *Sweep, r *Record) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	counted := t.ofLocked(v, sweep)
	if counted.groups == nil {
		counted.groups = map[GroupKey]bool{}
		for _, id := range sweep.Cells {
			counted.groups[AwaitedGroupOf(v.RecordOf(sweep, id))] = true
		}
	}
	return counted.groups[AwaitedGroupOf(r)]
}

func (t *Tally) ofLocked(v View, sweep *Sweep) *sweepTally {
	if !Same(t.sweeps, v.Sweeps) {
		maps.DeleteFunc(t.counted, func(id proto.MatrixID, s *sweepTally) bool { return s.sweep != v.Sweeps[id] })
	}
	if len(t.counted) == 0 {
		t.counted, t.records = make(map[proto.MatrixID]*sweepTally), v.Records
	}
	for before, after := range v.Records.Since(t.records) {
		t.countLocked(before, -1)
		t.countLocked(after, 1)
	}
	t.records, t.sweeps = v.Records, v.Sweeps
	if t.counted[sweep.ID] == nil {
		s := &sweepTally{sweep: sweep, inWork: make(map[[2]string]int)}
		for _, cell := range sweep.Cells {
			r := v.Records.Get(Key{Origin: sweep.Origin, Cell: cell})
			s.count(r, 1)
			if r != nil && !slices.Contains(s.gpus, r.Cell.GPU) {
				s.gpus = append(s.gpus, r.Cell.GPU)
			}
		}
		t.counted[sweep.ID] = s
	}
	return t.counted[sweep.ID]
}

func (t *Tally) countLocked(r *Record, by int) {
	if r == nil {
		return
	}
	for _, id := range r.Sweeps {
		if s := t.counted[id]; s != nil {
			s.count(r, by)
		}
	}
}

// count adds a record (1) or takes it out (-1).
func (s *sweepTally) count(r *Record, by int) {
	r = r.seenBy(s.sweep)
	s.runs.count(s.sweep, r, by)
	state := r.State()
	if s.sweep.isExceededBy(r) {
		state = proto.CellFailed
	}
	if s.sweep.Cancelled && r.Settled == nil {
		state = proto.CellCancelled
	}
	count(&s.counts, state, r.Settled != nil, by)
	if r.Settled == nil || s.sweep.Missing(r) > 0 {
		on := [2]string{r.Cell.GPU, r.Cell.Driver}
		if s.inWork[on] += by; s.inWork[on] == 0 {
			delete(s.inWork, on)
		}
	}
}
