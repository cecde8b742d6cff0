package caching

import "slices"

// slotList holds slots in the order in which they came. It is cheap to take out one of the newest, and to work
// through old ones in their order, as when Python frees a list. For that, old slots leave a gap that moves along.
type slotList struct {
	slots []int32
	// The gap is slots[gapStart:gapEnd].
	gapStart, gapEnd int
}

// nearEnd is how many newer slots are simply moved up when one is taken out.
const nearEnd = 256

func (l *slotList) len() int { return len(l.slots) - (l.gapEnd - l.gapStart) }

func (l *slotList) push(slot int32) { l.slots = append(l.slots, slot) }

// take removes the slot that has so many newer ones. It also returns how many others it had to move.
func (l *slotList) take(newer int) (slot int32, moved int) {
	if at := len(l.slots) - 1 - newer; newer < nearEnd && at >= l.gapEnd {
		slot = l.slots[at]
		l.slots = slices.Delete(l.slots, at, at+1)
		return slot, newer
	}
	older := l.len() - 1 - newer
	gap := l.gapEnd - l.gapStart
	switch {
	case gap == 0:
	case older < l.gapStart:
		moved = copy(l.slots[older+gap:], l.slots[older:l.gapStart])
	default:
		moved = copy(l.slots[l.gapStart:], l.slots[l.gapEnd:older+gap])
	}
	l.gapStart = older
	l.gapEnd = older + gap + 1
	return l.slots[older+gap], moved
}
