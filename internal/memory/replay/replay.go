// Package replay owns what a program says of a cell: the one step from the
// allocator's sweep over all quotas to a proto.Boundary and a proto.Prediction.
// It is a pure function of the program, the cell's settings, its kind of quota and
// its grid; whoever has the same of these has the same answer.
package replay

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A search that can be sampled may replay mostOps allocations and frees, which takes about a second, or
	// the whole job fewestReplays times.
	mostOps, fewestReplays = 1 << 24, 64
	// verifiedShare is how far above the boundary it tries every quota in any case.
	verifiedShare = 0.03
	// nearPeakShare is how far above the peak Shortcuts.NearPeak looks.
	nearPeakShare = 0.15
)

// Question is what a program is asked.
type Question struct {
	// Cell gives the allocator's settings and the kind of quota; its length and
	// batch are the program's already.
	Cell proto.Cell
	// Settings, if set, stand in for the cell's: as a version of torch reads them.
	Settings *allocator.Settings
	// Recorded are the settings that the program was recorded under; those of a
	// program that was made from several recordings are the default.
	Recorded allocator.Settings
	// Ties are the tie rules that the cell's torch is expected to follow. A recording
	// that shows other rules overrides them. They do not apply to Settings.
	Ties allocator.TieRules
	// Overhead is what a device or process quota pays beside the allocator, Step
	// the grid of quotas.
	Overhead, Step proto.Bytes
	Shortcuts
	// Work, if set, is increased by what the searches cost; see allocator.SweepResult.Work.
	Work *int64
}

// AddWork increases q.Work, if that is set.
func (q Question) AddWork(work int64) {
	if q.Work != nil {
		*q.Work += work
	}
}

// Shortcuts leave out work whose result the caller does not need.
type Shortcuts struct {
	// EdgesOnly leaves LayoutSensitive and RefusedPeak unknown.
	EdgesOnly bool
	// OneLayout sets LayoutSensitive without testing it, which would take up to three more searches.
	OneLayout bool
	// Floor and Ceiling, if not 0, are the lowest and highest quota to look at.
	Floor, Ceiling proto.Bytes
	// BoundaryOnly leaves the lowest pass and the fail bands unknown.
	BoundaryOnly bool
	// Screen skips a memory model's other scenarios if the likeliest stays well below Floor.
	Screen bool
	// Replays, if not 0, is about how many quotas are tried. Narrow fail bands may then be missed.
	Replays int
	// PeaksOnly marks the key of an answer that has only the peaks without a quota.
	PeaksOnly bool
	// NearPeak skips the quotas far above the uncapped peak under garbage collection, unless one above it fails.
	NearPeak bool
}

func (q Question) settings() (allocator.Settings, error) {
	if q.Settings != nil {
		return *q.Settings, nil
	}
	settings, err := allocator.SettingsFromEnv(q.Cell.AllocatorEnv())
	return settings.WithTies(q.Ties), err
}

// Boundary is what a sweep over quotas comes to.
func Boundary(r allocator.SweepResult) proto.Boundary {
	b := proto.Boundary{
		Boundary: proto.Bytes(r.Boundary), LowestPass: proto.Bytes(r.LowestPass), NoRetry: proto.Bytes(r.NoRetry),
		FailBands: make([]proto.Band, 0, len(r.FailBands)), BandsKnown: true, LayoutSensitive: r.LayoutSensitive,
	}
	for _, band := range r.FailBands {
		b.FailBands = append(b.FailBands, proto.Band{From: proto.Bytes(band.From), To: proto.Bytes(band.To)})
	}
	return b
}

// Predict sweeps a program over all quotas. What it cannot say for good is in
// the prediction's Refused. It fails with allocator.ErrStopped alone, once stop
// says so.
func Predict(program *allocator.Program, q Question, stop func() bool) (proto.Prediction, error) {
	settings, err := q.settings()
	if err != nil {
		return proto.Prediction{Refused: Unmodelled(err)}, nil
	}
	recorded, _, err := program.MatchTieRules(q.Recorded.WithTies(settings.Ties), stop)
	switch {
	case stop():
		return proto.Prediction{}, allocator.ErrStopped
	case err != nil:
		return proto.Prediction{Refused: err.Error()}, nil
	case q.Settings == nil:
		settings.Ties = recorded.Ties
	}
	o := allocator.SweepOptions{Settings: settings, Recorded: recorded, Step: int64(q.Step), OneLayout: q.EdgesOnly || q.OneLayout,
		Floor: int64(q.Floor), Ceiling: int64(q.Ceiling), BoundaryOnly: q.BoundaryOnly, Stop: stop}
	if q.Cell.QuotaKind != proto.QuotaAllocator {
		o.Kind, o.Overhead = allocator.SweepDevice, int64(q.Overhead)
	}
	result, err := q.search(program, o)
	q.AddWork(result.Work)
	switch {
	case stop():
		return proto.Prediction{}, allocator.ErrStopped
	case err != nil:
		return proto.Prediction{Refused: err.Error()}, nil
	}
	if n := result.SelfCheckMismatches; n > 0 {
		return proto.Prediction{Refused: fmt.Sprintf("the replay does not match the recording: %d allocations got other addresses", n)}, nil
	}
	p := proto.Prediction{Boundary: Boundary(result.SweepResult),
		PeakAllocated: proto.Bytes(result.Uncapped.PeakAllocated), PeakReserved: proto.Bytes(result.Uncapped.PeakReserved)}
	p.LayoutSensitive = p.LayoutSensitive || q.OneLayout
	p.BandsKnown = q.Ceiling == 0 && !q.BoundaryOnly && len(result.Skipped) == 0
	if o.Kind != allocator.SweepDevice && !q.EdgesOnly { // under others a run's own limit is not exactly known
		refused := program.Replay(settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(p.Boundary.Boundary - q.Step)}, Stop: stop})
		switch {
		case refused.Stopped:
			return proto.Prediction{}, allocator.ErrStopped
		case refused.OOM:
			p.RefusedPeak = proto.Bytes(refused.PeakAllocated)
		}
	}
	return p, nil
}

func (c Shortcuts) search(p *allocator.Program, o allocator.SweepOptions) (allocator.SearchResult, error) {
	var nearWork int64
	if c.NearPeak {
		near := o
		near.Headroom = nearPeakShare
		result, err := Search(p, near, c.Replays)
		passesAbovePeak := result.Boundary <= max(result.Uncapped.PeakReserved+o.Overhead, o.Floor)+o.Step
		if err != nil || passesAbovePeak {
			return result, err
		}
		nearWork = result.Work
	}
	result, err := Search(p, o, c.Replays)
	result.Work += nearWork
	return result, err
}

// canSample reports whether a sample of the quotas is worth having under these settings. With max_split_size_mb there
// are hundreds of paths, and those that fail lie close together. With garbage collection a job can fail far above
// the lowest quota that works, unless its segments are expandable, which are never collected.
func canSample(s allocator.Settings) bool {
	return s.MaxSplit > 0 && (s.GCThreshold == 0 || s.Expandable)
}

// Search tries about the given number of quotas. If that is 0, it tries all that may fail, unless they are too
// many and can be sampled.
func Search(p *allocator.Program, o allocator.SweepOptions, replays int) (allocator.SearchResult, error) {
	o.SkipSafe = true
	switch {
	case replays > 0:
		return p.Search(o, allocator.Budget{Replays: replays})
	case canSample(o.Settings):
		return p.Search(o, allocator.Budget{Ops: mostOps, Replays: fewestReplays, Verify: verifiedShare})
	}
	result, err := p.Sweep(o)
	return allocator.SearchResult{SweepResult: result}, err
}

// Unmodelled is the refusal where the allocator's settings are not known to the
// model.
func Unmodelled(err error) string {
	return fmt.Sprintf("the allocator's settings are not modelled: %v", err)
}
