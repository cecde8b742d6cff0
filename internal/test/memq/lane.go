package memq

import (
	"slices"
	"time"
)

// item is one message. It is held until due, and ready from then on.
type item struct {
	key   string
	data  []byte
	fence uint64
	due   time.Time
	gone  bool
}

// lane is a line of messages that are taken in order and come back when their
// lease is up. The caller holds the store's mutex.
type lane struct {
	items map[string]*item
	order []*item // oldest first
}

func newLane() *lane { return &lane{items: map[string]*item{}} }

func (l *lane) add(it *item) { l.items[it.key], l.order = it, append(l.order, it) }

// take hands out the oldest ready item until due. Without one, it returns when
// the first held item comes back, or the zero time.
func (l *lane) take(now, due time.Time) (_ *item, next time.Time) {
	for _, it := range l.order {
		if !it.due.After(now) {
			it.due = due
			return it, time.Time{}
		}
		if next.IsZero() || it.due.Before(next) {
			next = it.due
		}
	}
	return nil, next
}

// remove takes an item out, whoever holds it.
func (l *lane) remove(it *item) {
	if !it.gone {
		at := slices.Index(l.order, it)
		it.gone, l.order = true, slices.Delete(l.order, at, at+1)
		delete(l.items, it.key)
	}
}
