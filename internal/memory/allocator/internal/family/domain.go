package family

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Tested says how far a program was held against recordings.
type Tested string

const (
	// LeftOneOut is a program that predicted recordings which it was not made
	// from.
	LeftOneOut Tested = "left-one-out"
	// Untested is a program that needed every recording.
	Untested Tested = "untested"
)

// How far a program reaches beyond its recordings. Kernels are chosen by size:
// the further away, the more likely another one is taken. ESMFold was exact from
// L = 128 to 320 down to 97 and up to 1,024.
const (
	reachUp       = 4 // times the largest recorded length, and batch
	reachDownNum  = 3 // three quarters of the smallest length, without chunks
	reachDownDen  = 4
	shortestChunk = 2 // rows; a last chunk of one row does other operations
)

// Domain is where one piece of a family holds. All ends are included.
type Domain struct {
	Chunk                int
	SeqLenFrom, SeqLenTo int
	BatchFrom, BatchTo   int
	// Partial is whether the last chunk may hold fewer rows than the others;
	// without it B*L must be a multiple of Chunk.
	Partial bool
	// Tested is that of full chunks, for a Domain of Family.Domain that of the
	// cell.
	Tested Tested
	// Estimated is whether some allocations are approximated; see FitFamily.
	Estimated bool

	partialTested Tested // where the last chunk is not full
	recorded      []cell
}

// ShortestRecorded returns the smallest length that was recorded; 0 if none was.
func (d Domain) ShortestRecorded() int {
	if len(d.recorded) == 0 {
		return 0
	}
	return spanOf(d.recorded).SeqLenFrom
}

// Recorded yields the length and batch size of each recording.
func (d Domain) Recorded() iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		for _, c := range d.recorded {
			if !yield(c.seqLen, c.batch) {
				return
			}
		}
	}
}

// holds says why a cell lies outside; nil inside.
func (d *Domain) holds(c cell) error {
	switch {
	case c.seqLen < d.SeqLenFrom || c.seqLen > d.SeqLenTo:
		return fmt.Errorf("the length is not within %d to %d", d.SeqLenFrom, d.SeqLenTo)
	case d.Chunk == 0:
		return nil
	case c.partial() && !d.Partial:
		return fmt.Errorf("the last chunk has %d of %d rows, but all recordings have full chunks: record a length that is not a multiple of the chunk size", c.lastRows(), c.chunk)
	case c.lastRows() < shortestChunk && c.chunk >= shortestChunk:
		return fmt.Errorf("length times batch size leaves a single row in the last chunk; PyTorch runs different operations for that, which were not recorded")
	}
	return nil
}

// String says the domain in words.
func (d Domain) String() string {
	var b strings.Builder
	switch {
	case d.SeqLenFrom < d.SeqLenTo:
		fmt.Fprintf(&b, "lengths %d to %d, ", d.SeqLenFrom, d.SeqLenTo)
	case d.SeqLenFrom > 1:
		fmt.Fprintf(&b, "length %d, ", d.SeqLenFrom)
	}
	fmt.Fprintf(&b, "batch %d", d.BatchFrom)
	if d.BatchTo > d.BatchFrom {
		fmt.Fprintf(&b, " to %d", d.BatchTo)
	}
	if d.Chunk > 0 {
		fmt.Fprintf(&b, ", chunks of %d", d.Chunk)
		if !d.Partial {
			b.WriteString(", recorded with full chunks only")
		}
	}
	if d.Estimated {
		b.WriteString(" (estimated)")
	}
	return b.String()
}

// Domains lists where the family holds, one entry for each piece.
func (f *Family) Domains() []Domain {
	var out []Domain
	for _, p := range f.pieces {
		out = append(out, p.domain)
	}
	if f.epochs != nil {
		out = append(out, f.epochs.domain)
	}
	// The variants of one chunk size share a domain. It is listed if the pieces leave a part of it out.
	i := slices.IndexFunc(f.variants, func(v *piece) bool { return v.domain.Chunk == 0 })
	if i >= 0 && !f.coversAll(f.variants[i].domain, func(*piece) bool { return true }) {
		out = append(out, f.variants[i].domain)
	}
	return out
}

// Domain is the domain that holds a cell; ErrOutOfDomain says why none does.
func (f *Family) Domain(seqLen, batch, chunk int) (Domain, error) {
	if f.generate != nil {
		return f.generate.domain(cell{seqLen, batch, chunk})
	}
	if f.sides.covers(cell{seqLen, batch, chunk}) {
		return f.sides.domain(), nil
	}
	if f.epochs.covers(cell{seqLen, batch, chunk}) {
		return f.epochs.domain, nil
	}
	p, err := f.piece(cell{seqLen, batch, chunk})
	if err != nil {
		if runs := f.listOwned(cell{seqLen, batch, chunk}); len(runs) > 0 {
			return runs[0].variant.domain, nil
		}
		return Domain{}, err
	}
	d := p.domain
	if (cell{seqLen, batch, chunk}).partial() {
		d.Tested = d.partialTested
	}
	return d, nil
}

// piece finds the piece of a cell.
func (f *Family) piece(c cell) (*piece, error) {
	if c.seqLen < 1 || c.batch < 1 || c.chunk < 0 {
		return nil, fmt.Errorf("%w: %v is not a valid size", ErrOutOfDomain, c)
	}
	var batches, chunks []string
	for _, p := range f.pieces {
		d := &p.domain
		switch {
		case d.Chunk != c.chunk:
			if text := fmt.Sprint(d.Chunk); !slices.Contains(chunks, text) {
				chunks = append(chunks, text)
			}
		case c.batch < d.BatchFrom || c.batch > d.BatchTo:
			batches = append(batches, fmt.Sprintf("%d to %d", d.BatchFrom, d.BatchTo))
		default:
			if err := d.holds(c); err != nil {
				return nil, fmt.Errorf("%w: %v: %w", ErrOutOfDomain, c, err)
			}
			return p, nil
		}
	}
	if len(f.pieces) == 0 && (len(f.variants) > 0 || f.epochs != nil) {
		return nil, fmt.Errorf("%w: %v is not between the recordings", ErrOutOfDomain, c)
	}
	if len(batches) > 0 {
		return nil, fmt.Errorf("%w: %v: the recordings cover batches of %s", ErrOutOfDomain, c, strings.Join(batches, ", "))
	}
	return nil, fmt.Errorf("%w: %v: the recordings cover chunk sizes %s", ErrOutOfDomain, c, strings.Join(chunks, ", "))
}
