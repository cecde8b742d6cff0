package memprofile

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Requests names the line of each allocation of a replay. It keeps nothing else of
// the recording.
type Requests struct {
	origins []Origin
	byEvent []int32
}

// Origin is the line that asked for memory, and the library frame beneath it, if any.
type Origin struct{ Line, Call Location }

// NewRequests takes the events that were derived from r for replay: its allocations in
// their order, where the last may stand for a refused request.
func NewRequests(r *trace.Recording, replayed []allocator.Event) Requests {
	if !r.HasStacks() {
		return Requests{}
	}
	a, ids := newAnalysis(r), map[sampleKey]int32{}
	q := Requests{origins: []Origin{{}}, byEvent: make([]int32, len(replayed))}
	next := 0
	for i, e := range replayed {
		if e.Action != allocator.Alloc {
			continue
		}
		skip := slices.IndexFunc(r.Events[next:], func(o allocator.Event) bool {
			return o.Size == e.Size && o.TimeUS == e.TimeUS && (o.Action == allocator.Alloc || o.Action == allocator.OOM && i == len(replayed)-1)
		})
		if skip < 0 {
			break
		}
		event := next + skip
		key := sampleKey{site: r.SiteAt(event), before: event < r.Missing.Before}
		if ids[key] == 0 {
			ids[key], q.origins = int32(len(q.origins)), append(q.origins, a.describeRequest(event).Origin())
		}
		q.byEvent[i], next = ids[key], event+1
	}
	return q
}

// At returns the origin of a replayed event, or nil if it is unknown.
func (q Requests) At(event int) *Origin {
	if event < 0 || event >= len(q.byEvent) || q.byEvent[event] == 0 {
		return nil
	}
	return &q.origins[q.byEvent[event]]
}

// Origin returns the line and its largest call.
func (l Line) Origin() Origin {
	if len(l.Calls) == 0 || l.Calls[0].Location == l.Location {
		return Origin{Line: l.Location}
	}
	return Origin{l.Location, l.Calls[0].Location}
}

// String returns "at train.py:13 (torch/nn/functional.py:1723 in relu)".
func (o Origin) String() string {
	if o.Call.File == "" {
		return o.Line.Phrase()
	}
	return o.Line.Phrase() + " (" + o.Call.Name() + ")"
}
