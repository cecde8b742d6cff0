package memq

import (
	"slices"
	"sort"
	"time"
)

// item is one message. It is ready, or held until due.
type item struct {
	key   string
	data  []byte
	seq   uint64
	fence uint64
	due   time.Time // held until then; the zero time when ready
	gone  bool
}

// lane is a line of messages that are taken in order and come back when their
// lease is up. The caller holds the store's mutex.
type lane struct {
	items map[string]*item
	ready []*item // oldest first
	held  []hold  // by due time
}

func newLane() *lane { return &lane{items: map[string]*item{}} }

func (l *lane) add(it *item) {
	l.items[it.key] = it
	l.ready = append(l.ready, it) // it is the newest
}

// take hands out the oldest ready item until due, or returns nil.
func (l *lane) take(now, due time.Time) *item {
	l.release(now)
	for len(l.ready) > 0 {
		it := l.ready[0]
		if l.ready = l.ready[1:]; !it.gone && it.due.IsZero() {
			l.hold(it, due)
			return it
		}
	}
	return nil
}

// hold keeps an item from being taken until due.
func (l *lane) hold(it *item, due time.Time) {
	if it.gone {
		return
	}
	it.due = due
	at := sort.Search(len(l.held), func(i int) bool { return l.held[i].due.After(due) })
	l.held = slices.Insert(l.held, at, hold{it, due})
}

// release makes items ready whose time is up. An entry whose item is due at
// another time by now is out of date.
func (l *lane) release(now time.Time) {
	for ; len(l.held) > 0 && !l.held[0].due.After(now); l.held = l.held[1:] {
		if h := l.held[0]; !h.gone && h.item.due.Equal(h.due) {
			h.item.due = time.Time{}
			at := sort.Search(len(l.ready), func(i int) bool { return l.ready[i].seq > h.seq })
			l.ready = slices.Insert(l.ready, at, h.item)
		}
	}
}

// remove takes an item out, whoever holds it.
func (l *lane) remove(it *item) {
	if !it.gone {
		it.gone, it.data = true, nil
		delete(l.items, it.key)
	}
}

// next is when the first held item may come back; ok is false if none is held.
func (l *lane) next() (due time.Time, ok bool) {
	if len(l.held) == 0 {
		return time.Time{}, false
	}
	return l.held[0].due, true
}

// hold is one time at which an item was to come back.
type hold struct {
	*item
	due time.Time
}
