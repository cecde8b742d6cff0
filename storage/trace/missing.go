package trace

import (
	"fmt"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Missing says what of a run is not in its trace; the zero value is a trace of the
// whole run. An out-of-memory that ends one is among its events.
type Missing struct {
	// Start is whether the recording began in the middle of the run, and nothing
	// says what was held then. It cannot be replayed.
	Start bool `json:"start,omitempty"`
	// Before is how many events at the front were never recorded: the recording
	// began in the middle, and they lead to what was held then, HeldBefore bytes in
	// segments.
	Before     int         `json:"before_events,omitempty"`
	HeldBefore proto.Bytes `json:"held_before_bytes,omitempty"`
	// Kept is how many events the recording seems to have had room for, where the
	// newest took the place of the oldest; 0 where that is not the reason.
	Kept int `json:"kept_events,omitempty"`
	// Convolutions is whether the run has any: their workspaces are smaller where
	// less memory is free.
	Convolutions bool `json:"convolutions,omitempty"`
}

// keyMissing is the key of a trace file's metadata that says what is missing.
const keyMissing = "fleet.trace.missing"

// missingOf is what a trace file says of that.
func missingOf(meta Meta, events int) (Missing, error) {
	var m Missing
	if err := decodeKey(keyMissing, meta.Extra[keyMissing], &m); err != nil {
		return m, err
	}
	if m.Before < 0 || m.Before > events {
		return m, fmt.Errorf("its metadata is invalid: it marks %d of its %d events as reconstructed", m.Before, events)
	}
	return m, nil
}

// Events and segments that beganLate looks at: what is missing shows early.
const (
	lateEvents   = 1 << 16
	lateSegments = 1 << 12
)

// beganLate is whether a trace uses memory that it never shows to have been given.
func beganLate(events []allocator.Event) bool {
	type place struct{ from, to uint64 }
	var segments []place
	live := map[uint64]bool{}
	find := func(addr uint64) int {
		return sort.Search(len(segments), func(i int) bool { return segments[i].to > addr })
	}
	for _, e := range events[:min(len(events), lateEvents)] {
		switch e.Action {
		case allocator.SegmentAlloc, allocator.SegmentMap:
			if len(segments) == lateSegments {
				return false
			}
			// The driver reuses released addresses, so ranges are merged to keep them sorted.
			merged, from := place{e.Addr, e.Addr + uint64(e.Size)}, find(e.Addr)
			to := from
			for ; to < len(segments) && segments[to].from < merged.to; to++ {
				merged = place{min(merged.from, segments[to].from), max(merged.to, segments[to].to)}
			}
			segments = slices.Replace(segments, from, to, merged)
		case allocator.Alloc:
			if i := find(e.Addr); i == len(segments) || e.Addr < segments[i].from {
				return true
			}
			live[e.Addr] = true
		case allocator.FreeRequested:
			if !live[e.Addr] {
				return true
			}
		}
	}
	return false
}

// Use is how much memory a recorded run took at most, whatever the allocator's
// model makes of it.
type Use struct {
	// Held is what tensors held at once, in blocks as small as they can be: no quota
	// below lets the run pass.
	Held proto.Bytes
	// Reserved is the quota from which on the allocator was never refused anything:
	// the run passes with it as it was recorded.
	Reserved proto.Bytes
}

// UseOf adds up a trace; what leads to the recording's beginning counts only by
// what is there in the end.
func UseOf(events []allocator.Event, missing Missing) Use {
	const block, step = 512, 2 << 20
	var held, most, reserved, before, peak int64
	live := map[uint64]int64{}
	for i, e := range events {
		switch e.Action {
		case allocator.Alloc:
			size := (e.Size + block - 1) / block * block
			live[e.Addr] = size
			held += size
			if reserved > before { // the quota is asked before pages are mapped, and of the whole request
				peak = max(peak, reserved, before+(size+step-1)/step*step)
			}
			before = reserved
		case allocator.FreeRequested:
			held -= live[e.Addr]
			delete(live, e.Addr)
		case allocator.SegmentAlloc, allocator.SegmentMap:
			reserved += e.Size
		case allocator.SegmentFree, allocator.SegmentUnmap:
			reserved -= e.Size
			before = reserved
		}
		if i+1 >= missing.Before {
			most = max(most, held)
		}
	}
	return Use{Held: proto.Bytes(most), Reserved: proto.Bytes(max(peak, reserved))}
}
