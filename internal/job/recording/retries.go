package recording

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// PyTorch releases cached segments when the job calls empty_cache(), and when a request
// meets a limit (an allocator retry). Both leave the same events. The first happens under
// every quota and must be replayed; the second belongs to the recorded limit and must not.

// release is a run of events that give cached segments back to the driver.
type release struct {
	from, to int
	// demand is what the next request would have brought reserved memory to without
	// the release. It is 0 if no request can have forced the release.
	demand int64
}

const (
	smallRequest = 1 << 20  // the largest request of the small pool
	largeSegment = 20 << 20 // the segment for requests below half of that
	// readingEvents bounds the events of all readings that are tried for one recording.
	readingEvents = 1 << 16
)

// CorrectForFullCard takes the allocator's retries out of one of the fleet's uncapped
// recordings, if the run came near the end of the GPU's memory. Any other events,
// including those that cannot be replayed, are returned as they are. It fails only when stopped.
func CorrectForFullCard(events []allocator.Event, meta trace.Meta, stop func() bool) ([]allocator.Event, error) {
	set, err := meta.AllocatorSettings()
	nearEnd := func(rel release) bool { return rel.demand > int64(meta.DeviceTotal)/4*3 }
	if err != nil || meta.DeviceTotal == 0 || !slices.ContainsFunc(findReleases(events, set), nearEnd) {
		return events, nil
	}
	r, err := New(&trace.Recording{Events: events, Meta: meta}, stop)
	if err != nil || r.RequireWhole() != nil {
		return events, checkStop(stop)
	}
	return r.events, nil
}

func findReleases(events []allocator.Event, set allocator.Settings) []release {
	var out []release
	var reserved int64
	for i := 0; i < len(events); i++ {
		if change := events[i].ReservedChange(); change >= 0 || events[i].Pool != 0 {
			reserved += change
			continue
		}
		r, before := release{from: i, to: i}, reserved
		for ; r.to < len(events) && (events[r.to].ReservedChange() < 0 || events[r.to].Action == allocator.FreeCompleted); r.to++ {
			reserved += events[r.to].ReservedChange()
		}
		if asked := r.forcingRequest(events, set); asked > 0 {
			r.demand = before + asked
		}
		out, i = append(out, r), r.to-1
	}
	return out
}

// forcingRequest returns what the driver was asked for right after the release, or 0
// if nothing was or the cache could have served the request.
func (r release) forcingRequest(events []allocator.Event, set allocator.Settings) (asked int64) {
	at := r.to
	for ; at < len(events) && events[at].ReservedChange() > 0; at++ {
		asked += events[at].Size
	}
	if asked == 0 || at == len(events) || events[at].Action != allocator.Alloc || events[at].Pool != 0 {
		return 0
	}
	// torch.cuda.graph empties the cache, allocates the generator's state and starts its capture.
	if events[at].Size <= 512 && slices.ContainsFunc(events[at:min(at+8, len(events))], func(e allocator.Event) bool { return e.Pool != 0 }) {
		return 0
	}
	request := events[at]
	// A retry first waits for other streams, which can free a segment that would have served.
	waited := r.from >= 2 && events[r.from-1].Action == allocator.FreeCompleted &&
		(events[r.from-2].Action != allocator.FreeRequested || events[r.from-2].Addr != events[r.from-1].Addr)
	if !waited && set.MaxSplit == 0 && slices.ContainsFunc(events[r.from:r.to], func(e allocator.Event) bool { return couldServe(e, request, set) }) {
		return 0
	}
	if set.Expandable { // a cap counts the whole request, not the pages that are missing
		asked = max(asked, int64(roundUp(proto.Bytes(request.Size))))
	}
	return asked
}

// couldServe reports whether a released segment would certainly have served a request.
func couldServe(released, request allocator.Event, set allocator.Settings) bool {
	size := request.Size
	switch {
	case released.ReservedChange() == 0 || released.Stream != request.Stream || released.Pool != 0:
		return false
	case size <= smallRequest:
		return released.Size == 2*smallRequest
	case set.Divisions != [16]int64{}:
		size += size / 2 // the most that rounding adds
	}
	if set.Expandable && released.Size%largeSegment != 0 { // pages of the small pool
		return false
	}
	return released.Size > 2*smallRequest && released.Size >= size
}

// listReadings returns the sets of releases that may have been the allocator's retries,
// the likeliest first.
func (r *Run) listReadings(releases []release) [][]release {
	possible := lists.Keep(releases, func(rel release) bool { return rel.demand > 0 })
	likely := lists.Keep(releases, func(rel release) bool { return rel.demand > r.grantedLimit() })
	counted := -1
	if r.hints.Retries != nil && !releasesPartly(r.recorded) {
		counted = *r.hints.Retries - r.gaps.ooms // every error follows a retry
	}
	switch {
	case counted == 0 || len(possible) == 0:
		return [][]release{nil}
	case counted == len(likely), r.gaps.capped && len(likely) == len(releases):
		return [][]release{likely}
	case counted == len(possible):
		return [][]release{possible}
	}
	readings := [][]release{likely}
	if len(likely) > 0 {
		readings = append(readings, nil)
	}
	// Other processes move the limit, so a retry can come below the peak too.
	if len(possible) > len(likely) && (counted > 0 || 2*len(possible) > len(releases) || releasesPartly(r.recorded)) {
		readings = append(readings, possible)
	}
	if n := len(likely); n <= 8 && len(r.events)<<n <= readingEvents {
		for mask := 1; mask < 1<<n-1; mask++ {
			var some []release
			for i, rel := range likely {
				if mask>>i&1 == 1 {
					some = append(some, rel)
				}
			}
			readings = append(readings, some)
		}
	}
	return readings
}

// grantedLimit returns an amount that the recorded run's limit is known to have allowed.
func (r *Run) grantedLimit() int64 {
	if r.recorded.Expandable { // reserved memory can exceed a cap by less than a page
		return r.gaps.peak - largeSegment
	}
	return r.gaps.peak
}

// releasesPartly reports whether a limit can make the allocator release only some of its cache.
func releasesPartly(s allocator.Settings) bool { return s.MaxSplit > 0 || s.GCThreshold > 0 }

// removeRetries replaces the events by those of the same job without a limit. If the
// file allows several readings, it takes the one with the highest boundary.
func (r *Run) removeRetries(releases []release, stop func() bool) error {
	readings, recorded := r.listReadings(releases), *r
	var lowest, highest proto.Bytes
	for i, retries := range readings {
		reading := &recorded
		var err error
		if len(retries) > 0 || recorded.gaps.mismatches > 0 {
			if reading, err = recorded.rerun(dropReleases(recorded.events, retries), stop); err != nil {
				return err
			}
		}
		if len(readings) == 1 {
			*r = *reading
			break
		}
		boundaryOnly := allocator.SweepOptions{BoundaryOnly: true, OneLayout: true, Stop: stop}
		b, _, err := reading.search(boundaryOnly, mainBudget())
		if err != nil {
			return err
		}
		if i == 0 {
			lowest, r.likeliest = b.Boundary.Boundary, reading.program
		}
		if lowest = min(lowest, b.Boundary.Boundary); b.Boundary.Boundary > highest {
			highest, r.events, r.program, r.gaps.mismatches = b.Boundary.Boundary, reading.events, reading.program, 0
		}
	}
	if r.likeliest == r.program {
		r.likeliest = nil
	}
	switch {
	case lowest < highest:
		r.gaps.notes = append(r.gaps.notes, fmt.Sprintf("PyTorch released its cache during the run, and the file does not say whether the job called empty_cache() or the allocator retried "+
			"on a full GPU. This answer assumes the worse case; the better one gives %s. `fleetctl measure` can tell them apart", lowest))
	case len(readings) == 1 && len(readings[0]) > 0:
		r.gaps.notes = append(r.gaps.notes, fmt.Sprintf("memory was short during the recording (allocator retries: %d); the answer is corrected for that", len(readings[0])))
	}
	return nil
}

// dropReleases returns the events without these releases. Later segments are dropped
// too, since they may lie where a released one did.
func dropReleases(events []allocator.Event, releases []release) []allocator.Event {
	out := make([]allocator.Event, 0, len(events))
	diverged := false
	for i, e := range events {
		if len(releases) > 0 && i >= releases[0].to {
			releases = releases[1:]
		}
		switch change := e.ReservedChange(); {
		case change < 0 && e.Pool == 0 && len(releases) > 0 && i >= releases[0].from:
			diverged = true
		case change <= 0 || !diverged:
			out = append(out, e)
		}
	}
	return out
}

// rerun returns the run that the job's requests among these events make without a limit.
func (r *Run) rerun(events []allocator.Event, stop func() bool) (*Run, error) {
	program, err := allocator.Compile(events)
	if err != nil {
		return nil, &UnusableError{err}
	}
	out := *r
	out.events, out.likeliest, out.gaps.mismatches = make([]allocator.Event, 0, len(events)), nil, 0
	program.Replay(r.recorded, allocator.ReplayOptions{Stop: stop, Observe: func(e allocator.Event) { out.events = append(out.events, e) }})
	if out.program, err = allocator.Compile(out.events); err != nil {
		return nil, &UnusableError{err}
	}
	report, err := out.program.SelfCheckUntil(r.recorded, stop)
	if err != nil {
		return nil, err
	}
	if report.Mismatches > 0 {
		return nil, mismatchError(report)
	}
	return &out, checkStop(stop)
}
