package child

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/proto"
)

// mergeMeters copies what the runner has read over what was known.
func mergeMeters(into *proto.Meters, from runner.Meters) {
	take := func(to **proto.Bytes, from *int64) { *to = cmp.Or((*proto.Bytes)(from), *to) }
	take(&into.PeakAllocated, from.PeakAllocated)
	take(&into.PeakReserved, from.PeakReserved)
	take(&into.LoadedAllocated, from.LoadedAllocated)
	take(&into.LoadedReserved, from.LoadedReserved)
	take(&into.Weights, from.Weights)
	take(&into.ProcessPeak, from.ProcessPeak)
	take(&into.Context, from.Context)
	take(&into.DeviceFreeBefore, from.DeviceFreeBefore)
	take(&into.DeviceTotal, from.DeviceTotal)
	into.NumAllocRetries = cmp.Or(from.NumAllocRetries, into.NumAllocRetries)
	into.NumOOMs = cmp.Or(from.NumOOMs, into.NumOOMs)
	into.ForwardSeconds = cmp.Or(from.ForwardSeconds, into.ForwardSeconds)
	into.FFTPlans = cmp.Or(proto.FFTPlans{Cached: from.FFTPlans, Limit: from.FFTPlanLimit}, into.FFTPlans)
	if len(from.Missing) > 0 {
		into.Missing = maps.Clone(from.Missing)
	}
}

// sampler looks at the card at every tick while a run lasts. A nil sampler
// (simulated runner) does nothing.
type sampler struct {
	meter  Meter
	guard  int
	timing Timing

	otherGuards []int

	before    *probe.Sample
	beforeSum proto.Bytes  // of the strangers
	strangers map[int]bool // processes of others; the watching goroutine's own once started
	halt      chan struct{}
	result    chan sampled
	err       error
	started   bool
	stopped   bool

	// seen is set by finish, and after by countUnlisted.
	seen  sampled
	after *probe.Sample
}

// sampled is what the sampler saw.
type sampled struct {
	ownPeak   *proto.Bytes
	strangers int
	// low and high are the ends between which the strangers' sum moved.
	low, high proto.Bytes
	looks     int
	// ours is the most processes that the run and its company were seen to be.
	ours int
	// leastFree holds if there were looks.
	leastFree        proto.Bytes
	hasWindowsDriver bool
	hasOtherJob      bool
	err              error
}

// newSampler takes the look before the run. What lies below the agent's other guards, such as the runner's MPS server
// beside a warm interpreter, is no stranger either.
func newSampler(meter Meter, guard int, timing Timing, otherGuards ...int) *sampler {
	s := &sampler{meter: meter, guard: guard, otherGuards: otherGuards, timing: timing, strangers: map[int]bool{},
		halt: make(chan struct{}), result: make(chan sampled, 1)}
	sample, err := meter.Sample()
	if err != nil {
		s.err = err
		return s
	}
	s.before = &sample
	for _, p := range sample.Processes {
		if !s.isOurs(p.PID) {
			s.strangers[p.PID] = true
			s.beforeSum += p.Held()
		}
	}
	return s
}

func (s *sampler) isOurs(pid int) bool {
	isAbove := func(guard int) bool { return isBelow(pid, guard) }
	return isAbove(s.guard) || slices.ContainsFunc(s.otherGuards, isAbove)
}

// start begins to look at the run's process.
func (s *sampler) start(pid int) {
	if s == nil || s.started {
		return
	}
	s.started = true
	go func() { s.result <- s.watch(pid) }()
}

// stop ends the looking; finish takes what was seen.
func (s *sampler) stop() {
	if s != nil && !s.stopped {
		s.stopped = true
		close(s.halt)
	}
}

func (s *sampler) watch(pid int) sampled {
	tick := time.NewTicker(s.timing.Sample)
	defer tick.Stop()
	var seen sampled
	own := map[int]bool{}
	for {
		sample, err := s.meter.Sample()
		if err != nil {
			seen.err = err
		} else if _, gone := readProcess(pid); gone == nil {
			// With the run's process gone, its ballast may be going too: such
			// a look says nothing about the run.
			s.add(&seen, sample, pid, own)
		}
		select {
		case <-s.halt:
			return seen
		case <-tick.C:
		}
	}
}

// add takes one look into account. Processes below our guard are the run's own,
// its ballast's and its MPS server's. One that is unknown and not ours is a
// stranger, unless NVML shows ids of another pid namespace: then none can be
// told, which shows in that our own run is not among them either.
func (s *sampler) add(seen *sampled, sample probe.Sample, pid int, own map[int]bool) {
	// A command's process may be a wrapper, whose child has the memory.
	ofRun := func(p probe.Process) bool { return p.PID == pid || !s.strangers[p.PID] && isBelow(p.PID, pid) }
	seesUs := slices.ContainsFunc(sample.Processes, ofRun)
	var sum proto.Bytes
	var untold []proto.Bytes
	for _, p := range sample.Processes {
		used := p.Held()
		if ofRun(p) && p.Used != nil && (seen.ownPeak == nil || used > *seen.ownPeak) {
			seen.ownPeak = &used
		}
		if !s.strangers[p.PID] && seesUs && !own[p.PID] {
			if s.isOurs(p.PID) {
				own[p.PID] = true
			} else {
				s.strangers[p.PID] = true
			}
		}
		if s.strangers[p.PID] {
			sum += used
			seen.hasOtherJob = seen.hasOtherJob || !p.Graphics
		} else if !own[p.PID] {
			untold = append(untold, used)
		}
	}
	sum += s.surplus(seen, untold)
	if seen.looks == 0 {
		seen.low, seen.high = sum, sum
		seen.leastFree = sample.Free
	}
	seen.leastFree = min(seen.leastFree, sample.Free)
	seen.hasWindowsDriver = seen.hasWindowsDriver || sample.HasWindowsDriver()
	seen.low, seen.high, seen.looks = min(seen.low, sum), max(seen.high, sum), seen.looks+1
	seen.strangers = len(s.strangers)
}

// surplus is the least that strangers hold among new processes whose ids tell nothing:
// those are strangers that are more than we have started.
func (s *sampler) surplus(seen *sampled, untold []proto.Bytes) (least proto.Bytes) {
	if len(untold) <= max(1, seen.ours) {
		return 0
	}
	below, err := descendants(s.guard)
	if err != nil {
		return 0
	}
	seen.ours = max(1, seen.ours, len(below)-1) // the runner has no context
	slices.Sort(untold)
	for _, used := range untold[:max(0, len(untold)-seen.ours)] {
		least += used
	}
	return least
}

// finish puts what was seen into the evidence. Where the meter and the runner
// both know the process's peak, the larger holds: each can miss a moment.
func (s *sampler) finish(e *proto.Evidence) {
	if s == nil {
		return
	}
	s.stop()
	var seen sampled
	if s.started {
		select {
		case seen = <-s.result:
		case <-time.After(s.timing.Kill):
			seen.err = errors.New("reading GPU memory use from the driver timed out")
		}
	}
	if s.before != nil {
		if seen.looks > 0 {
			seen.low, seen.high = min(seen.low, s.beforeSum), max(seen.high, s.beforeSum)
		}
		e.Meters.DeviceFreeBefore = cmp.Or(e.Meters.DeviceFreeBefore, &s.before.Free)
		e.Meters.DeviceTotal = cmp.Or(e.Meters.DeviceTotal, &s.before.Total)
	}
	s.seen = seen
	e.Neighbours, e.NeighbourMoved = seen.strangers, seen.high-seen.low
	if seen.ownPeak != nil && (e.Meters.ProcessPeak == nil || *seen.ownPeak > *e.Meters.ProcessPeak) {
		e.Meters.ProcessPeak = seen.ownPeak
	}
	if err := errors.Join(s.err, seen.err); err != nil {
		noteMissing(&e.Meters, "neighbours", err)
	}
	if e.Meters.ProcessPeak == nil && s.started {
		noteMissing(&e.Meters, "process_peak_bytes", errors.New("neither the driver nor the job reported how much GPU memory the process used"))
	}
}

const (
	// unlistedNoise is the most unlisted memory that is nobody's. An empty card has a few MiB in
	// use beyond the driver's part, and each process adds about 10 MiB more than it is charged.
	unlistedNoise = 96 * proto.MiB
	// releaseTime is how long the driver may take to free the memory of a process that has exited.
	releaseTime = 2 * time.Second
)

// unlistedAllowance returns how much unlisted memory is no sign of a hidden job. A desktop always has some.
func unlistedAllowance(sample probe.Sample) proto.Bytes {
	if sample.HasWindowsDriver() { // all of the desktop is unlisted
		return desktop.MaxListed + desktop.MaxUnlisted
	}
	if slices.ContainsFunc(sample.Processes, func(p probe.Process) bool { return p.Graphics }) {
		return desktop.MaxUnlisted
	}
	return unlistedNoise
}

// countUnlisted adds the neighbours that NVML does not list, as in a container, to the evidence
// of a run that has ended. It compares the card before and after the run: in between, unlisted
// memory may be the run's own, like managed memory or that of an MPS client.
func (s *sampler) countUnlisted(ctx context.Context, e *proto.Evidence) {
	if s == nil || s.before == nil {
		return
	}
	released := s.before.Used + unlistedNoise
	if s.seen.ownPeak == nil && isShared(*s.before) { // what is left over would count as a neighbour's change
		released = s.before.Used + sizeNoise
	}
	after, err := s.meter.Sample()
	for deadline := time.Now().Add(releaseTime); err == nil && after.Used > released && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			deadline = time.Time{}
		case <-time.After(s.timing.Sample):
			after, err = s.meter.Sample()
		}
	}
	if err != nil {
		return
	}
	s.after = &after
	low, high := min(s.before.Unlisted(), after.Unlisted()), max(s.before.Unlisted(), after.Unlisted())
	mayBeCounted := after.HasWindowsDriver() && e.Neighbours > 0 // as a process without a size
	isHidden := high > unlistedAllowance(after) || (after.HasWindowsDriver() && high > unlistedNoise)
	if isHidden && !mayBeCounted {
		e.Neighbours++
	}
	if high-low > unlistedNoise {
		e.NeighbourMoved += high - low
	}
}

// noteMissing says why a meter has no value.
func noteMissing(m *proto.Meters, meter string, why error) {
	if m.Missing == nil {
		m.Missing = map[string]string{}
	}
	m.Missing[meter] = why.Error()
}
