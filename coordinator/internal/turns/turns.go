// Package turns shares a coordinator's processors and memory between the sweeps that have something to compute.
//
// A job that has begun is never interrupted. So that no sweep waits for the long jobs of another, a sweep with nothing
// running may start one job although all processors are taken, and the Go runtime divides the time between them.
// Users' questions never wait here, and sweeps leave a processor to each.
package turns

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/proto"
)

// Scheduler decides which job begins next. It is safe for concurrent use.
type Scheduler struct {
	processors int
	memory     int64

	mu        sync.Mutex // guards all below
	sweeps    map[proto.MatrixID]*sweep
	running   int
	inUse     int64
	questions int
	// clock counts events, to tell which sweep has waited longest.
	clock uint64
}

// sweep has the jobs of one sweep, as long as any runs or waits.
type sweep struct {
	running int
	waiting []*job
	// since is the clock at its last start, or at its arrival.
	since uint64
}

type job struct {
	bytes   int64
	started chan struct{}
}

// New returns a Scheduler for a number of processors and a budget of memory in bytes.
func New(processors int, memory int64) *Scheduler {
	return &Scheduler{processors: processors, memory: memory, sweeps: map[proto.MatrixID]*sweep{}}
}

// Wait blocks until a sweep may run a job that takes so many bytes. The caller calls done when that has ended.
// It fails only when ctx ends.
func (s *Scheduler) Wait(ctx context.Context, id proto.MatrixID, bytes int64) (done func(), err error) {
	// A job that exceeds the budget must run all the same, and small ones may run beside it.
	j := &job{bytes: min(bytes, s.memory-s.memory/4), started: make(chan struct{})}
	s.update(func() {
		if s.sweeps[id] == nil {
			s.clock++
			s.sweeps[id] = &sweep{since: s.clock}
		}
		s.sweeps[id].waiting = append(s.sweeps[id].waiting, j)
	})
	done = func() { s.update(func() { s.removeLocked(id, j) }) }
	select {
	case <-j.started:
		return done, nil
	case <-ctx.Done():
		done()
		return nil, context.Cause(ctx)
	}
}

// BeginQuestion takes a processor for a user's question at once, until done is called.
func (s *Scheduler) BeginQuestion() (done func()) {
	s.update(func() { s.questions++ })
	return func() { s.update(func() { s.questions-- }) }
}

// removeLocked removes a job that runs or waits.
func (s *Scheduler) removeLocked(id proto.MatrixID, j *job) {
	owner := s.sweeps[id]
	at := slices.Index(owner.waiting, j)
	if at >= 0 {
		owner.waiting = slices.Delete(owner.waiting, at, at+1)
	} else {
		owner.running--
		s.running--
		s.inUse -= j.bytes
	}
	if owner.running == 0 && len(owner.waiting) == 0 {
		delete(s.sweeps, id)
	}
}

// update makes a change, and then starts the jobs that have room. No job overtakes one that waits for memory, or a
// large one might never run.
func (s *Scheduler) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	for {
		next := s.findNextLocked()
		if next == nil || !s.hasRoomLocked(next) {
			return
		}
		j := next.waiting[0]
		next.waiting = next.waiting[1:]
		next.running++
		s.clock++
		next.since = s.clock
		s.running++
		s.inUse += j.bytes
		close(j.started)
	}
}

// findNextLocked returns the waiting sweep with the fewest running jobs, and of those the one that has waited longest.
func (s *Scheduler) findNextLocked() (next *sweep) {
	for _, candidate := range s.sweeps {
		if len(candidate.waiting) == 0 {
			continue
		}
		if next == nil || compareSweeps(candidate, next) < 0 {
			next = candidate
		}
	}
	return next
}

func compareSweeps(a, b *sweep) int {
	return cmp.Or(cmp.Compare(a.running, b.running), cmp.Compare(a.since, b.since))
}

// extraJobs is how many more jobs than processors may run, if each is the only one of its sweep. Many more would
// delay raft's heartbeats.
const extraJobs = 6

func (s *Scheduler) hasRoomLocked(next *sweep) bool {
	if s.inUse+next.waiting[0].bytes > s.memory {
		return false
	}
	if next.running == 0 {
		return s.running < s.processors+extraJobs
	}
	return s.running+s.questions < s.processors
}
