package allocator

import (
	"cmp"
	"fmt"
	"slices"
)

// Generator describes a run of any size of a workload whose loops are known. It returns
// an error that wraps ErrOutOfDomain for a run that it cannot describe.
type Generator func(seqLen, batch, chunk int) (Outline, error)

// Outline is one run on one stream, before its operations are written out.
type Outline struct {
	// Key is the same for runs that differ in nothing but Sizes.
	Key string
	// Sizes are in bytes. Varies says of each whether it depends on the input.
	Sizes  []int64
	Varies []bool
	// Write passes the run's operations to w, Ops of them.
	Write func(w OpWriter)
	Ops   int
	// Segments are the addresses and sizes of the first segments of a real run.
	Segments [][2]uint64
	// Cache, if set, keeps the written operations for other runs of the same Key. Those must
	// then have the same Segments, and differ only in the sizes that vary.
	Cache *PassCache
}

// OpWriter takes the operations of an Outline.
type OpWriter interface {
	// Alloc allocates Sizes[size] bytes and returns the number by which Free names the block.
	Alloc(size int32) int32
	Free(block int32)
}

// GenerateFamily returns a family whose programs come from a generator. It lists no
// Domains and cannot be stored.
func GenerateFamily(g Generator) *Family { return &Family{generate: g} }

// programWriter is the OpWriter that builds a Program.
type programWriter struct {
	builder
	sizes []int64
}

func (w *programWriter) Alloc(size int32) int32 {
	slot := w.slots.take()
	w.p.ops = append(w.p.ops, op{kind: opAlloc, size: w.sizes[size], slot: slot, event: int32(len(w.p.ops))})
	return slot
}

func (w *programWriter) Free(slot int32) {
	w.slots.give(slot)
	w.p.ops = append(w.p.ops, op{kind: opFree, slot: slot, event: int32(len(w.p.ops))})
}

// writeProgram writes the outline with the sizes of a pass. It does not look for stretches.
func (o *Outline) writeProgram() (*Program, error) {
	w := &programWriter{sizes: slices.Clone(o.Sizes)}
	for i, varies := range o.Varies {
		if varies {
			w.sizes[i] = ^int64(i)
		}
	}
	w.p = Program{oomAt: -1, synthetic: true, streams: []lane{{}}, ops: make([]op, 0, o.Ops)}
	for _, s := range o.Segments {
		w.p.segments = append(w.p.segments, recorded{span: span{s[0], int64(s[1])}})
	}
	if err := noteHidden(w.p.segments, hiddenWork); err != nil {
		return nil, fmt.Errorf("the segments of %s: %w", o.Key, err)
	}
	o.Write(w)
	w.p.slots = w.slots.n
	return &w.p, nil
}

func (g Generator) program(c cell) (*Program, error) {
	o, err := g(c.seqLen, c.batch, c.chunk)
	if err != nil {
		return nil, err
	}
	shared, err := cmp.Or(o.Cache, &PassCache{}).load(passKey{outline: o.Key, whole: true}, func() (*pass, error) {
		p, err := o.writeProgram()
		if err != nil {
			return nil, err
		}
		p.repeated = findStretches(p.ops)
		return &pass{Program: *p}, nil
	})
	if err != nil {
		return nil, err
	}
	p := shared.Program
	p.ops = slices.Clone(p.ops)
	for i := range p.ops {
		if size := p.ops[i].size; size < 0 {
			p.ops[i].size = o.Sizes[^size]
		}
	}
	return &p, nil
}

// domain returns a domain of the one cell.
func (g Generator) domain(c cell) (Domain, error) {
	_, err := g(c.seqLen, c.batch, c.chunk)
	return Domain{Chunk: c.chunk, SeqLenFrom: c.seqLen, SeqLenTo: c.seqLen, BatchFrom: c.batch, BatchTo: c.batch, Partial: true, Tested: Untested}, err
}

// generatePass is Series.pass for a generated family.
func (s *Series) generatePass(c cell, first bool) (*pass, []int64, error) {
	o, err := s.family.generate(c.seqLen, c.batch, c.chunk)
	if err != nil {
		return nil, nil, err
	}
	p, err := cmp.Or(o.Cache, &s.passes).load(passKey{outline: o.Key, first: first}, func() (*pass, error) {
		whole, err := o.writeProgram()
		if err != nil {
			return nil, err
		}
		return cutPass(whole, first)
	})
	return p, o.Sizes, err
}
