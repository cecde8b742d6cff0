package timeline

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// ErrManyPaths is returned by Cases where quotas take so many ways through the
// allocator that no map of them is made. Under still answers for each.
var ErrManyPaths = errors.New("too many different outcomes to precompute every cap")

// The limits of a map: what a page can hold, and what a coordinator can spare.
const (
	mostPaths  = 260
	mostEffort = 1 << 33 // allocator.SweepOptions.MaxWork
	// longRun is the most allocations and frees of a run that is swept in full. A sweep keeps
	// the allocator's states, which take gigabytes if a long run's steps all differ in size.
	longRun = 100_000
	// longRunOps is how many operations may be replayed for the map of a longer run.
	longRunOps = 3 << 20
)

// Case is the course that all quotas from From up to, not including, To take.
type Case struct {
	From, To int64
	Course
}

// Map is the answer for every quota under one setting.
type Map struct {
	allocator.SweepResult
	// Cases are by falling quota, without a gap, down to a tenth below what the
	// program alone holds; for a long run, to one step below it.
	Cases []Case
	Step  int64
}

// Cases maps the run over all quotas. It fails with ErrManyPaths, and with the
// errors of allocator.Program.Sweep.
func (r *Run) Cases(set allocator.Settings, stop func() bool) (Map, error) {
	m := Map{Step: 2 << 20}
	var err error
	options := allocator.SweepOptions{
		Settings: set, Recorded: r.recorded, Step: m.Step, DeviceTotal: r.total, Stop: stop,
	}
	m.SweepResult, err = r.sweep(options)
	if err == nil && m.AboveDevice { // its boundary lies among the quotas of larger cards
		options.DeviceTotal = 0
		m.SweepResult, err = r.sweep(options)
	}
	switch {
	case errors.Is(err, allocator.ErrTooManyReplays), errors.Is(err, allocator.ErrTooMuchWork):
		return Map{}, fmt.Errorf("%w: %w", ErrManyPaths, err)
	case err != nil:
		return Map{}, fmt.Errorf("replay the run under all quotas: %w", err)
	}
	m.Cases = lists.Map(m.Map, func(v allocator.Interval) Case { return Case{v.From, v.To, r.Under(set, v.From, stop)} })
	if stop != nil && stop() {
		return Map{}, allocator.ErrStopped
	}
	return m, nil
}

// sweep finds the outcome of every quota, or gives up.
func (r *Run) sweep(o allocator.SweepOptions) (allocator.SweepResult, error) {
	if r.ops <= longRun {
		least := r.program.Replay(o.Settings, allocator.ReplayOptions{DeviceTotal: r.total, Stop: o.Stop}).PeakAllocated
		o.Down, o.MaxReplays, o.MaxWork = least/10*9, mostPaths, mostEffort
		return r.program.Sweep(o)
	}
	found, err := r.program.Search(o, allocator.Budget{Ops: longRunOps})
	switch {
	case err != nil:
		return found.SweepResult, err
	case len(found.Skipped) > 0 || len(found.Map) == 0 || len(found.Map) > mostPaths:
		return found.SweepResult, allocator.ErrTooManyReplays
	}
	if lowest := found.Map[len(found.Map)-1].From; lowest > o.Step { // the tensors alone do not fit below it
		found.Map = append(found.Map, allocator.Interval{From: lowest - o.Step, To: lowest})
	}
	return found.SweepResult, nil
}

// Edges are what Cases has of the boundary, without the courses: some of the work.
func (r *Run) Edges(set allocator.Settings, stop func() bool) (allocator.SweepResult, error) {
	m, err := r.program.Sweep(allocator.SweepOptions{Settings: set, Recorded: r.recorded, DeviceTotal: r.total, MaxWork: mostEffort, Stop: stop})
	if err != nil {
		return m, fmt.Errorf("find the boundary: %w", err)
	}
	return m, nil
}

// At is the case of a quota on the grid.
func (m *Map) At(quota int64) Case {
	for _, c := range m.Cases {
		if quota >= c.From {
			return c
		}
	}
	return m.Cases[len(m.Cases)-1]
}
