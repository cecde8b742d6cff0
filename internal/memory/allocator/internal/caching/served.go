package caching

import (
	"errors"
	"fmt"
	"slices"
)

// ErrNotRefused is returned by Served for a recording in which nothing was refused.
var ErrNotRefused = errors.New("the recording has no out-of-memory error")

// Served returns a recording up to its first out-of-memory, as if there had been
// room: without what was given back to the driver for it, and with the request
// placed where the allocator would have put it under the recorded settings. What
// fails from it fails the whole run too, so that its boundary is a lower bound of
// the run's.
func Served(events []Event, recorded Settings) ([]Event, error) {
	at := slices.IndexFunc(events, func(e Event) bool { return e.Action == OOM })
	if at < 0 {
		return nil, ErrNotRefused
	}
	refused := events[at]
	from := at
	for from > 0 && events[from-1].Action.inFlush() {
		from--
	}
	out := append(make([]Event, 0, at+4), events[:from]...)
	for i := from; i < at; i++ {
		// A block's own completion belongs to the free before it; the others came
		// with the wait for all streams, and the blocks are free then as well.
		if events[i].Action == FreeCompleted {
			out = append(out, events[i])
		}
	}
	request := Event{Action: Alloc, Addr: AddressEnd, Size: refused.Size,
		Stream: refused.Stream, Pool: refused.Pool, TimeUS: refused.TimeUS}
	p, err := Compile(append(out, request))
	if err != nil {
		return nil, err
	}
	r := p.start(recorded, ReplayOptions{})
	r.run(len(p.ops) - 1)
	r.a.observe = func(e Event) {
		e.TimeUS = refused.TimeUS
		out = append(out, e)
	}
	if r.oomAt >= 0 || !r.execute(len(p.ops)) {
		return nil, fmt.Errorf("event %d: %w", at, ErrUncapped)
	}
	return out, nil
}
