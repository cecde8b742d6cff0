package quota

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Order is what a job promises of the order of its inputs. The set is closed.
type Order string

// The orders. An input that is longer than those before it finds their cached blocks
// too small, and splits them so that no flush gives them back.
const (
	AnyOrder     Order = "any"
	LongestFirst Order = "longest-first"
)

// Stream is what an answer says of a job that works through many inputs in one process.
type Stream struct {
	Shortest int `json:"shortest"`
	Longest  int `json:"longest"`
	// Lengths is how many different ones there are, StandIns how many of them the
	// program does not cover, so that the next longer one was replayed.
	Lengths  int   `json:"lengths"`
	StandIns int   `json:"stand_ins"`
	Order    Order `json:"order"`
	// Orders is how many were replayed and pass at the quota, with Inputs in all and
	// so many Flushes.
	Orders  int `json:"orders"`
	Inputs  int `json:"inputs"`
	Flushes int `json:"flushes"`
	// Alone is the boundary of the longest input in a process of its own.
	Alone proto.Bytes `json:"alone_bytes"`
}

// ForStream is the quota of a process that loads its model once and works through
// inputs of these lengths, each any number of times. It may hold the results of one
// input while it works on the next, and no others. The question's own length is not
// read. Every error is a *Refusal.
func (a Adviser) ForStream(q Question, lengths Lengths, order Order) (Recommendation, error) {
	lengths, err := LengthsOf(lengths)
	if err != nil {
		return Recommendation{}, err
	}
	if order != AnyOrder && order != LongestFirst {
		return Recommendation{}, refusef(BadQuestion, "order is %.40q, and must be %s or %s", order, AnyOrder, LongestFirst)
	}
	q.SeqLen = lengths.longest()
	q, s, err := a.resolve(q)
	if err != nil {
		return Recommendation{}, err
	}
	if s.drivers != nil {
		return a.answerForDrivers(s, q, func(_ scope, q Question) (Recommendation, error) { return a.ForStream(q, lengths, order) })
	}
	d := a.draft(s, q)
	d.outside = s.outside(nil) // it loads the kernels of all its lengths
	d.Stream = &Stream{Shortest: lengths[0], Longest: q.SeqLen, Lengths: len(lengths), Order: order}
	p := d.program(q.Batch)
	switch {
	case !p.Usable():
		return Recommendation{}, refusef(NotCovered, "a stream is replayed from an allocation program, and %s has none at batch %d: sweep four or more lengths on a fleet, or record the whole job with fleetctl measure", q.Workload, q.Batch)
	case !d.replays():
		return Recommendation{}, refusef(NotCovered, "a stream cannot be replayed under these settings and this kind of quota: record the whole job with fleetctl measure")
	}
	if err := d.fromStream(p, lengths); err != nil {
		return Recommendation{}, err
	}
	return d.told()
}

// fromStream reads the amounts off replays of the family's program.
func (d *draft) fromStream(p *registry.Program, lengths Lengths) error {
	family, err := d.family(p)
	if err != nil {
		return refusef(NotCovered, "the allocation program could not be read: %v", err)
	}
	if lengths, err = d.covered(family, lengths); err != nil {
		return err
	}
	longest := d.q
	longest.SeqLen = lengths.longest()
	alone, err := d.at(d.scope, longest)
	if err != nil {
		return err
	}
	key := streamKey{program: p.Digest, lengths: sha256.Sum256([]byte(lengths.String())), order: d.Stream.Order, batch: d.Batch, chunk: d.ChunkSize}
	key.settings, _ = d.settings()
	if d.q.limitsProcess() {
		key.kind, key.overhead = allocator.SweepDevice, d.outside.most
	}
	t := &trials{streamKey: key, series: family.Series(d.Batch, d.ChunkSize), all: lengths, orders: ordersOf(lengths, key.order), stop: d.Stop, kept: &d.Index.streams}
	d.Survive = t.hold(alone.Survive).quota
	d.margins()
	if more := ((d.Survive - alone.Survive) / 2).RoundUp(d.Step); d.q.Margin == nil && more > 0 {
		d.widen(more, "half of what the stream needs above its longest input alone, for orders that were not replayed")
		d.Quota += more
	}
	held := t.hold(d.Quota)
	if held.quota > d.Quota {
		d.widen(held.quota-d.Quota, fmt.Sprintf("an order fails at %s", d.Quota))
		d.Quota = held.quota
	}
	if noRetry := t.hold(0).quota; noRetry > 0 {
		noRetry = max(noRetry, d.Survive)
		d.NoRetry = &noRetry
	}
	if t.err != nil {
		return refusef(NotCovered, "the stream cannot be replayed (%v): record the whole job with fleetctl measure", t.err)
	}
	d.Stream.Alone, d.Stream.Orders, d.Stream.Inputs, d.Stream.Flushes = alone.Survive, len(t.orders), held.inputs, held.flushes
	d.Basis, d.Torch = BasisStream, d.scope.torch()
	d.Evidence = []Evidence{{What: "program", Program: p.Digest, Index: p.Index, AgeSeconds: d.age(p.Set),
		Detail: fmt.Sprintf("made of %s (%s)", recordings(len(p.Inputs)), p.Tested)}}
	d.note("replayed from recordings of single inputs: no stream was run on a card for this. The job may hold the results of one input while it works on the next; move older ones off the card")
	if key.order == AnyOrder && len(lengths) > 1 {
		d.note("a job that sorts its inputs flushes less, and mostly needs less: ask with order %s", LongestFirst)
	}
	return nil
}

// covered puts the next longer length that a program covers in the place of each that
// it does not.
func (d *draft) covered(family *allocator.Family, lengths Lengths) (Lengths, error) {
	shortest := 0
	for _, domain := range family.Domains() {
		if domain.Chunk == d.ChunkSize && domain.BatchFrom <= d.Batch && d.Batch <= domain.BatchTo {
			shortest = domain.SeqLenFrom
		}
	}
	var out []int
	example := ""
	for _, length := range lengths {
		n := max(length, shortest)
		_, err := family.Domain(n, d.Batch, d.ChunkSize)
		for end := n + min(d.ChunkSize, maxLengths); err != nil && n < end; {
			n++
			if _, further := family.Domain(n, d.Batch, d.ChunkSize); further == nil {
				err = nil
			}
		}
		if err != nil {
			return nil, refusef(OutsideDomain, "the stream is %v; leave such inputs out, or add their lengths to the matrix", err)
		}
		if out = append(out, n); n != length {
			d.Stream.StandIns++
			example = cmp.Or(example, fmt.Sprintf("%d as %d", length, n))
		}
	}
	if example != "" {
		d.note("the program does not cover %d of the lengths: each is replayed as the next longer one that it does (%s)", d.Stream.StandIns, example)
	}
	return LengthsOf(out)
}
