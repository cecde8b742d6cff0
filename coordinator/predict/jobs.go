package predict

import (
	"cmp"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/proto"
)

// longestBackoff is for how many audits of the queue a job that goes on failing is
// left alone at the most: a minute, at the usual interval. What fails for want of
// room in the store may have read gigabytes before.
const longestBackoff = 12

// jobs runs keyed work beside the loop that owns it: at most slots at once for each sweep, and never two of one key.
// All methods are of that one goroutine, which calls what comes out of done.
type jobs[K comparable] struct {
	slots int
	// busy has the sweep of each key at work, and started counts them by sweep.
	busy    map[K]proto.MatrixID
	started map[proto.MatrixID]int
	// failed are the keys that failed until they do not.
	failed map[K]*backoff.Backoff
	// audits is the clock of the backoffs: a machine's own may jump.
	audits int64
	done   *endings
	wg     sync.WaitGroup
	// spawn runs work beside the caller; nil is a goroutine, which wg counts.
	spawn func(work func())
}

func newJobs[K comparable](slots int, done *endings) *jobs[K] {
	return &jobs[K]{slots: slots, done: done,
		busy: map[K]proto.MatrixID{}, started: map[proto.MatrixID]int{}, failed: map[K]*backoff.Backoff{}}
}

// start runs work for the key, unless it is at work already, has failed a moment
// ago, or the sweep has no free slot; then the owner asks again later. ended is told what came
// of it. It reports whether it began.
func (j *jobs[K]) start(sweep proto.MatrixID, key K, work func() error, ended func(error)) bool {
	_, busy := j.busy[key]
	resting := j.failed[key] != nil && !j.failed[key].Ready(j.now())
	if busy || resting || j.full(sweep) {
		return false
	}
	j.busy[key] = sweep
	j.started[sweep]++
	do := func() {
		err := work()
		j.done.add(func() {
			j.finished(key, err)
			ended(err)
		})
	}
	if j.spawn != nil {
		j.spawn(do)
	} else {
		j.wg.Go(do)
	}
	return true
}

// full reports whether a sweep has no free slot.
func (j *jobs[K]) full(sweep proto.MatrixID) bool { return j.started[sweep] >= j.slots }

// finished frees the slot of a job.
func (j *jobs[K]) finished(key K, err error) {
	sweep := j.busy[key]
	delete(j.busy, key)
	j.started[sweep]--
	if j.started[sweep] == 0 {
		delete(j.started, sweep)
	}
	if err == nil {
		delete(j.failed, key)
		return
	}
	j.failed[key] = cmp.Or(j.failed[key], &backoff.Backoff{First: 1, Longest: longestBackoff})
	j.failed[key].Fail(j.now())
}

func (j *jobs[K]) now() time.Time { return time.Unix(0, j.audits) }

// audited lets failed keys be started once more, those that failed often not each
// time.
func (j *jobs[K]) audited() { j.audits++ }

// endings hands what is to be done after each job to the owner of the jobs, without making a job wait for it.
type endings struct {
	// ready holds callAll whenever calls is not empty.
	ready chan func()
	mu    sync.Mutex // guards calls
	calls []func()
}

func newEndings() *endings { return &endings{ready: make(chan func(), 1)} }

func (e *endings) add(call func()) {
	e.mu.Lock()
	e.calls = append(e.calls, call)
	e.mu.Unlock()
	select {
	case e.ready <- e.callAll:
	default:
	}
}

func (e *endings) callAll() {
	e.mu.Lock()
	calls := e.calls
	e.calls = nil
	e.mu.Unlock()
	for _, call := range calls {
		call()
	}
}
