package family

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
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
	*caching.Builder
	sizes []int64
}

func (w *programWriter) Alloc(size int32) int32 { return w.Builder.Alloc(w.sizes[size]) }

// write writes the outline with the sizes of a pass.
func (o *Outline) write() (*caching.Builder, error) {
	places, err := caching.NewPlaces(o.Segments)
	if err != nil {
		return nil, fmt.Errorf("the segments of %s: %w", o.Key, err)
	}
	b := caching.NewBuilder([]lane{{}}, places, o.Ops)
	o.Write(&programWriter{b, markVarying(o.Sizes, o.Varies)})
	return b, nil
}

func (g Generator) program(c cell) (*Program, error) {
	p, err := g.sharedProgram(c)
	return caching.Unshared(p), err
}

// sharedProgram returns a program that shares its ops with those of other sizes.
func (g Generator) sharedProgram(c cell) (*Program, error) {
	o, err := g(c.seqLen, c.batch, c.chunk)
	if err != nil {
		return nil, err
	}
	shared, err := cmp.Or(o.Cache, &PassCache{}).load(passKey{outline: o.Key, whole: true}, func() (*pass, error) {
		b, err := o.write()
		if err != nil {
			return nil, err
		}
		return &pass{Program: *b.Program()}, nil
	})
	if err != nil {
		return nil, err
	}
	return caching.WithSizes(&shared.Program, o.Sizes), nil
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
		whole, err := o.write()
		if err != nil {
			return nil, err
		}
		return cutPass(whole.Draft(), first)
	})
	return p, o.Sizes, err
}
