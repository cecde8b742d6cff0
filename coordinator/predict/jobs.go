package predict

import (
	"cmp"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
)

// longestBackoff is for how many audits of the queue a job that goes on failing is
// left alone at the most: a minute, at the usual interval. What fails for want of
// room in the store may have read gigabytes before.
const longestBackoff = 12

// jobs runs keyed work beside the loop that owns it: at most slots at once, and
// never two of one key. All methods are of that one goroutine, which calls what
// comes out of done.
type jobs[K comparable] struct {
	slots int
	// room is what each job takes of the room that all terms of leadership share,
	// while it lasts: one that cannot be interrupted may outlive its term. nil is
	// room for all.
	room chan struct{}
	// busy are the keys at work, failed those that failed until they do not.
	busy   map[K]bool
	failed map[K]*backoff.Backoff
	// audits is the clock of the backoffs: a machine's own may jump.
	audits int64
	// done takes what is to be called for each job that has ended. It has room for
	// all, so that none waits for the owner.
	done chan<- func()
	wg   sync.WaitGroup
	// spawn runs work beside the caller; nil is a goroutine, which wg counts.
	spawn func(work func())
}

func newJobs[K comparable](slots int, room chan struct{}, done chan<- func()) *jobs[K] {
	return &jobs[K]{slots: slots, room: room, busy: make(map[K]bool), failed: make(map[K]*backoff.Backoff), done: done}
}

// start runs work for the key, unless it is at work already, has failed a moment
// ago, or no slot is free; then the owner asks again later. ended is told what came
// of it. It reports whether it began.
func (j *jobs[K]) start(key K, work func() error, ended func(error)) bool {
	if b := j.failed[key]; j.busy[key] || b != nil && !b.Ready(j.now()) || j.full() {
		return false
	}
	j.busy[key] = true
	do := func() {
		err := work()
		j.done <- func() {
			j.finished(key, err)
			ended(err)
		}
	}
	if j.spawn != nil {
		j.spawn(do)
		return true
	}
	j.wg.Go(func() {
		if j.room != nil {
			j.room <- struct{}{}
			defer func() { <-j.room }()
		}
		do()
	})
	return true
}

// full reports whether no slot is free.
func (j *jobs[K]) full() bool { return len(j.busy) >= j.slots }

// finished frees the slot of a job.
func (j *jobs[K]) finished(key K, err error) {
	delete(j.busy, key)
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
