package evidence

import (
	"cmp"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// summary holds precomputed totals and extremes of a set of measurements, so that a lookup need not read them all.
type summary struct {
	count  int
	domain proto.Domain
	// hasBounds says that the boundary of some measurement is only an upper bound.
	hasBounds bool
	// least is the lowest memory need among the finished measurements, or 0 if none has finished.
	least proto.Bytes
	// oldest is the raft index of the earliest run, or 0 if there is none.
	oldest uint64
	// usable is the most free GPU memory that any run saw when it started.
	usable proto.Bytes
	// torchTotal is the lowest total GPU memory that torch reported, among runs in which it was less than NVML's total.
	torchTotal proto.Bytes
	outside    outside
	// These are the newest runs that reported the card's total memory, the torch version, the size of the weights, and
	// the free memory at the start. Each is nil if no run did.
	card, torch, weights, free *registry.Run
	// cardCell and freeCell are the records that have the runs card and free.
	cardCell, freeCell *registry.Record
}

// boundaryOf returns the memory need that a finished measurement found, or 0 if it has none.
func boundaryOf(r *registry.Record) proto.Bytes {
	if r.Settled == nil {
		return 0
	}
	return max(0, r.Settled.Boundary.Boundary)
}

func summaryOf(r *registry.Record) summary {
	s := summary{count: 1, domain: proto.Domain{SeqLen: only(r.Cell.SeqLen), Batch: only(r.Cell.Batch)}, least: boundaryOf(r)}
	s.hasBounds = r.IsBound()
	for i := range r.Runs {
		run := &r.Runs[i]
		s.oldest = lowest(s.oldest, run.Index)
		if run.Card.Total > 0 {
			s.card, s.cardCell = newer(s.card, run), r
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
			s.free, s.freeCell = run, r
		}
	}
	return s
}

func (s summary) and(o summary) summary {
	if s.count == 0 || o.count == 0 {
		return cmp.Or(s, o)
	}
	around := func(a, b proto.Range) proto.Range { return proto.Range{min(a[0], b[0]), max(a[1], b[1])} }
	sum := summary{count: s.count + o.count, oldest: lowest(s.oldest, o.oldest), usable: max(s.usable, o.usable),
		domain: proto.Domain{SeqLen: around(s.domain.SeqLen, o.domain.SeqLen), Batch: around(s.domain.Batch, o.domain.Batch)},
		least:  lowest(s.least, o.least), torchTotal: lowest(s.torchTotal, o.torchTotal), outside: s.outside.and(o.outside),
		card: newer(s.card, o.card), torch: newer(s.torch, o.torch), weights: newer(s.weights, o.weights), free: newer(s.free, o.free)}
	sum.hasBounds = s.hasBounds || o.hasBounds
	if sum.cardCell = s.cardCell; sum.card == o.card {
		sum.cardCell = o.cardCell
	}
	if sum.freeCell = s.freeCell; sum.free == o.free {
		sum.freeCell = o.freeCell
	}
	return sum
}

// lowest returns the smaller of two numbers, ignoring one that is 0.
func lowest[T cmp.Ordered](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// newer returns the run that was stored later, or b if both were stored together. Either run may be nil.
func newer(a, b *registry.Run) *registry.Run {
	if a == nil || b != nil && b.Index >= a.Index {
		return b
	}
	return a
}
