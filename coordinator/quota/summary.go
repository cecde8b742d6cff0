package quota

import (
	"cmp"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// summary is what an answer must know of many records together.
type summary struct {
	count  int
	domain proto.Domain
	// least is the smallest settled boundary; 0 for none.
	least proto.Bytes
	// usable is the most of its card that any run could have had.
	usable proto.Bytes
	// torchTotal is the lowest total that torch reported, where it differs from NVML's.
	torchTotal proto.Bytes
	outside    outside
	// The newest run that names its card's total, and its torch; the newest recording
	// that measured its weights, and what its card had free. nil for none.
	card, torch, weights, free *registry.Run
}

// boundaryOf is a record's settled boundary; 0 for none.
func boundaryOf(r *registry.Record) proto.Bytes {
	if r.Settled == nil {
		return 0
	}
	return max(0, r.Settled.Boundary.Boundary)
}

func summaryOf(r *registry.Record) summary {
	s := summary{count: 1, domain: proto.Domain{SeqLen: only(r.Cell.SeqLen), Batch: only(r.Cell.Batch)}, least: boundaryOf(r)}
	for i := range r.Runs {
		run := &r.Runs[i]
		if run.Card.Total > 0 {
			s.card = newer(s.card, run)
		}
		if free := run.Meters.DeviceFreeBefore; free != nil {
			s.usable = max(s.usable, *free)
		}
		if total := run.Meters.DeviceTotal; total != nil && *total < run.Card.Total {
			s.torchTotal = lowest(s.torchTotal, *total)
		}
		if run.Stack.Torch != "" {
			s.torch = newer(s.torch, run)
		}
	}
	if run := r.Recording(); run != nil {
		s.outside = outsideOf(run)
		if run.Meters.Weights != nil {
			s.weights = run
		}
		if run.Meters.DeviceFreeBefore != nil && run.Meters.DeviceTotal != nil {
			s.free = run
		}
	}
	return s
}

// and is the summary of these records and of those that follow them.
func (s summary) and(o summary) summary {
	if s.count == 0 {
		return o
	}
	if o.count == 0 {
		return s
	}
	around := func(a, b proto.Range) proto.Range { return proto.Range{min(a[0], b[0]), max(a[1], b[1])} }
	return summary{count: s.count + o.count, usable: max(s.usable, o.usable),
		domain: proto.Domain{SeqLen: around(s.domain.SeqLen, o.domain.SeqLen), Batch: around(s.domain.Batch, o.domain.Batch)},
		least:  lowest(s.least, o.least), torchTotal: lowest(s.torchTotal, o.torchTotal), outside: s.outside.and(o.outside),
		card: newer(s.card, o.card), torch: newer(s.torch, o.torch), weights: newer(s.weights, o.weights), free: newer(s.free, o.free)}
}

// lowest returns the smaller amount, where 0 is none.
func lowest(a, b proto.Bytes) proto.Bytes { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// newer is the run with the later log position, or the second; either may be nil.
func newer(a, b *registry.Run) *registry.Run {
	if a == nil || b != nil && b.Index >= a.Index {
		return b
	}
	return a
}
