package family

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// cell is what a program depends on.
type cell struct{ seqLen, batch, chunk int }

func (c cell) String() string {
	s := fmt.Sprintf("batch %d", c.batch)
	if c.seqLen != 1 { // 1 stands for a job without a length
		s = fmt.Sprintf("length %d %s", c.seqLen, s)
	}
	if c.chunk > 0 {
		s += fmt.Sprintf(" chunk %d", c.chunk)
	}
	return s
}

// chunks is how many turns the chunked loops of the cell do, 0 without chunks.
func (c cell) chunks() int {
	if c.chunk == 0 {
		return 0
	}
	return (c.batch*c.seqLen + c.chunk - 1) / c.chunk
}

// lastRows is how many rows the last chunk holds.
func (c cell) lastRows() int { return c.batch*c.seqLen - (c.chunks()-1)*c.chunk }

// partial is whether the last chunk is not full.
func (c cell) partial() bool { return c.chunk > 0 && c.lastRows() < c.chunk }

// specimen is a recording, ready to compare.
type specimen struct {
	cell
	steps   []step
	sizes   []int64
	streams []lane
	places  caching.Places
}

// piece is one program of a family: steps that all its recordings share, loops
// that turn more often with more chunks, and a polynomial for each size.
type piece struct {
	domain  Domain
	streams []lane
	base    cell // the recording that steps is of
	steps   []step
	sites   []site
	sizeOf  []int32 // index into sizes for allocations
	sizes   []polynomial
	places  caching.Places // segments of the largest recording, see caching.PlacesOf
	// own lists the recordings that a variant reproduces; see Family.WithRecordings.
	own []cell
	// scalable, if not 0, marks a variant that is one recording with constant sizes. It is the
	// most that the uncertain sizes hold at once. They are scaled together for other cells.
	scalable int64
	// skeleton is the program of steps, with the complement of its formula's index in place of each size. It is built on first use.
	skeleton atomic.Pointer[Program]
}

// newPiece aligns recordings of one chunk size and finds their sizes.
func newPiece(examples []specimen) (*piece, error) {
	slices.SortStableFunc(examples, func(a, b specimen) int {
		return cmp.Or(a.chunks()-b.chunks(), a.seqLen-b.seqLen, a.batch-b.batch)
	})
	base := examples[0]
	p := &piece{base: base.cell, steps: base.steps, streams: base.streams, places: examples[len(examples)-1].places}
	for _, e := range examples[1:] {
		if len(e.streams) == len(base.streams) && !slices.EqualFunc(e.streams, base.streams, equallyPrivate) {
			return nil, fmt.Errorf("%w: %v and %v differ in their private pools", ErrSequencesDiffer, base.cell, e.cell)
		}
	}
	for _, e := range examples[1:] {
		if e.chunks() > base.chunks() {
			sites, err := findSites(base.steps, e.steps, e.chunks()-base.chunks())
			if err != nil {
				return nil, fmt.Errorf("%v and %v: %w", base.cell, e.cell, err)
			}
			p.sites = sites
			break
		}
	}
	points, err := p.observe(examples)
	if err != nil {
		return nil, err
	}
	return p, p.fit(points)
}

func equallyPrivate(a, b lane) bool { return a.Private() == b.Private() }

// points are what the recordings show: for each cell the size at every base
// step.
type points struct {
	cells []cell
	sizes [][]int64
}

// observe lays every recording over the base. Cells that were recorded more
// than once must agree.
func (p *piece) observe(examples []specimen) (points, error) {
	var out points
	for _, e := range examples {
		order := unroll(p.sites, len(p.steps), e.chunks()-p.base.chunks())
		seen := make([]int64, len(p.steps))
		for i, k := range order {
			if i >= len(e.steps) || e.steps[i] != p.steps[k] {
				return points{}, fmt.Errorf("%w: %v and %v, at operation %d", ErrSequencesDiffer, p.base, e.cell, i)
			}
			if seen[k] != 0 && seen[k] != e.sizes[i] {
				return points{}, fmt.Errorf("%w: %v allocates %d and %d bytes in two iterations of one loop, at operation %d", ErrSequencesDiffer, e.cell, seen[k], e.sizes[i], i)
			}
			seen[k] = e.sizes[i]
		}
		if len(order) != len(e.steps) {
			return points{}, fmt.Errorf("%w: %v continues after %v ends, at operation %d", ErrSequencesDiffer, e.cell, p.base, len(order))
		}
		if at := slices.Index(out.cells, e.cell); at >= 0 {
			if k := agree(out.sizes[at], seen); k < len(seen) {
				return points{}, fmt.Errorf("%w: two recordings of %v allocate %d and %d bytes at operation %d", ErrSequencesDiffer, e.cell, out.sizes[at][k], seen[k], k)
			}
			continue
		}
		out.cells, out.sizes = append(out.cells, e.cell), append(out.sizes, seen)
	}
	return out, nil
}

// fit finds the polynomial of every size.
func (p *piece) fit(pts points) error {
	monomials, err := chooseBasis(pts.cells)
	if err != nil {
		return err
	}
	for _, k := range p.numberSizes(pts.sizes) {
		s := pts.samplesAt(k)
		size, err := s.fitExactly(monomials)
		if err != nil {
			return fmt.Errorf("the allocation at operation %d, %v bytes at %v: %w", k, s.sizes, s.cells, err)
		}
		p.sizes = append(p.sizes, size)
	}
	p.domain = reachOf(pts.cells)
	return nil
}

// samplesAt returns the sizes at a step, of the recordings that have that allocation.
func (pts points) samplesAt(step int) (s samples) {
	for i, sizes := range pts.sizes {
		if sizes[step] > 0 {
			s.cells, s.sizes = append(s.cells, pts.cells[i]), append(s.sizes, sizes[step])
		}
	}
	return s
}

// numberSizes sets sizeOf: allocations that agree in each of the lists, which have a value for
// every step, share a formula. It returns the first step of each formula.
func (p *piece) numberSizes(lists [][]int64) (firsts []int) {
	p.sizeOf = make([]int32, len(p.steps))
	known := map[string]int32{}
	var key []byte
	for k, s := range p.steps {
		if s.Kind != caching.OpAlloc {
			continue
		}
		key = key[:0]
		for _, list := range lists {
			key = binary.AppendVarint(key, list[k])
		}
		index, ok := known[string(key)]
		if !ok {
			index, firsts = int32(len(firsts)), append(firsts, k)
			known[string(key)] = index
		}
		p.sizeOf[k] = index
	}
	return firsts
}

// sizesAt evaluates every size formula.
func (p *piece) sizesAt(c cell) ([]int64, error) {
	sizes := make([]int64, len(p.sizes))
	for i := range p.sizes {
		n, err := p.sizes[i].at(c)
		if err != nil {
			return nil, fmt.Errorf("%w: at %v %w", ErrOutOfDomain, c, err)
		}
		sizes[i] = n
	}
	return sizes, nil
}

// extend gives the program of a cell.
func (p *piece) extend(c cell) (*Program, error) {
	sizes, err := p.sizesAt(c)
	if err != nil {
		return nil, err
	}
	program, err := p.assemble(c, sizes)
	return caching.Unshared(program), err
}

// assemble gives the program of a cell with these values for the size formulas. Its ops may be shared.
func (p *piece) assemble(c cell, sizes []int64) (*Program, error) {
	turns := c.chunks() - p.base.chunks()
	if turns < -len(p.steps) || turns < 0 && !slices.ContainsFunc(p.domain.recorded, func(r cell) bool { return r.chunks() <= c.chunks() }) {
		return nil, fmt.Errorf("%w: %v has fewer chunks than any recording", ErrOutOfDomain, c)
	}
	total := len(p.steps)
	for _, s := range p.sites {
		if turns > maxSteps/s.length {
			total = maxSteps
		}
		total += turns * s.length
	}
	if total > maxSteps {
		return nil, fmt.Errorf("%w: %v would do more than %d operations", ErrOutOfDomain, c, maxSteps)
	}
	if total != len(p.steps) || total > maxSkeleton {
		return p.build(c, turns, func(formula int32) int64 { return sizes[formula] })
	}
	// Building a program and finding its loops costs several replays, and neither depends on the sizes.
	skeleton := p.skeleton.Load()
	if skeleton == nil {
		var err error
		if skeleton, err = p.build(c, 0, func(formula int32) int64 { return ^int64(formula) }); err != nil {
			return nil, err
		}
		p.skeleton.Store(skeleton)
	}
	return caching.WithSizes(skeleton, sizes), nil
}

// maxSkeleton is the most steps of a piece whose skeleton is kept, at 24 bytes each.
const maxSkeleton = 1 << 21

// build gives the program whose loops turn so many times more than those of the base.
func (p *piece) build(c cell, turns int, sizeOf func(formula int32) int64) (*Program, error) {
	order := unroll(p.sites, len(p.steps), turns)
	b := caching.NewBuilder(p.streams, p.places, len(order))
	for _, k := range order {
		size := int64(0)
		if p.steps[k].Kind == caching.OpAlloc {
			size = sizeOf(p.sizeOf[k])
		}
		if !b.Add(p.steps[k], size) {
			return nil, errBroken
		}
		if b.TooCostly() {
			return nil, fmt.Errorf("%w: %v frees too many blocks oldest first", caching.ErrTooMuchWork, c)
		}
	}
	return b.Program(), nil
}

var errBroken = errors.New("the memory model is damaged: it frees a block that it never allocated")
