package child

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// sizeNoise is how far a process's size may be off. Every reserve has a margin for that.
	sizeNoise = 16 * proto.MiB
	// mostAdded is the largest change of other programs that is added to a recording's size, where the two cannot be
	// told apart. It is three frames of a 4K display, and wastes less than repeated runs would.
	mostAdded = 96 * proto.MiB
)

// isShared reports whether other programs held memory on the card, at a moment when the agent held none.
func isShared(sample probe.Sample) bool { return sample.Used-sample.Reserved > unlistedNoise }

// describeRoom returns what other programs left of the card during a run that has ended.
func (s *sampler) describeRoom() desktop.Room {
	if s == nil || s.before == nil {
		return desktop.Room{}
	}
	idle := []probe.Sample{*s.before}
	if s.after != nil {
		idle = append(idle, *s.after)
	}
	room := desktop.Room{Free: s.before.Free, LeastFree: s.before.Free}
	if s.seen.looks > 0 {
		room.LeastFree = s.seen.leastFree
	}
	room.Spills = s.seen.hasWindowsDriver || slices.ContainsFunc(idle, probe.Sample.HasWindowsDriver)
	hasJob := s.seen.hasOtherJob
	for _, sample := range idle {
		sample.WSL = room.Spills // without a listed process, an idle card does not show that
		others := othersIn(sample, nil)
		hasJob = hasJob || len(others.Jobs) > 0 || others.Unlisted > unlistedAllowance(sample)
		room.Free = min(room.Free, sample.Free)
		if isShared(sample) {
			room.Display = max(room.Display, sample.Used-sample.Reserved)
		}
	}
	if hasJob {
		room.Display = 0
	}
	return room
}

// mayIncludeOthers reports whether the run's sizes came from the use of a whole card that other programs were on.
func (o *observed) mayIncludeOthers() bool {
	if o.outsideFell == nil || o.sampler == nil {
		return false
	}
	return o.sampler.before != nil && isShared(*o.sampler.before)
}

// addMissingContext raises a run's size by what its context seems smaller than the known one. No other reading shows
// a desktop that frees memory while CUDA starts, and takes it back as the run ends.
func addMissingContext(m *proto.Meters, known proto.Bytes) {
	if m.ProcessPeak == nil || m.PeakReserved == nil {
		return
	}
	seemed := *m.ProcessPeak - *m.PeakReserved // a command's context is not read by itself
	if m.Context != nil {
		seemed = *m.Context
	}
	if known > 0 && seemed < known {
		m.ProcessPeak = new(*m.ProcessPeak + known - seemed)
	}
}

// checkSizes deals with a run whose size is the change in the whole card's use, because the driver does not tell
// its own. fell is runner.Meters.OutsideFell. The size stands if the card is as full after the run as before it, and
// nothing was freed in between. Otherwise it becomes an upper bound, or unknown.
func (s *sampler) checkSizes(task proto.Task, e *proto.Evidence, fell *int64) {
	if s == nil || fell == nil {
		return
	}
	if s.before == nil || s.after == nil {
		s.dropSizes(&e.Meters, errors.New("the card could not be read before and after the run"))
		return
	}
	moved := e.NeighbourMoved
	if isShared(*s.before) || isShared(*s.after) {
		change := s.after.Used - s.before.Used
		moved = max(moved, change, -change, proto.Bytes(*fell))
	}
	if moved <= sizeNoise {
		return
	}
	e.NeighbourMoved = moved
	peak := e.Meters.ProcessPeak
	s.dropSizes(&e.Meters, fmt.Errorf("the driver does not tell a process's size, "+
		"and other programs took or freed %s during the run", moved.InUnits()))
	canBound := peak != nil && moved <= mostAdded
	if task.Kind == proto.TaskRecord && canBound && e.Meters.ProcessPeak == nil {
		e.Meters.ProcessPeak = new(*peak + moved)
		delete(e.Meters.Missing, "process_peak_bytes")
	}
}

// dropSizes removes the sizes that came from the whole card's use.
func (s *sampler) dropSizes(m *proto.Meters, why error) {
	m.Context = nil
	m.ProcessPeak = s.seen.ownPeak
	noteMissing(m, "context_bytes", why)
	if m.ProcessPeak == nil {
		noteMissing(m, "process_peak_bytes", why)
	}
}
