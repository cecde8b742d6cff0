package family

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

var (
	// ErrSequencesDiffer is returned when recordings of one workload do not do
	// the same operations, so that none of them says what another length does.
	ErrSequencesDiffer = errors.New("the recordings do not run the same sequence of operations")
	// ErrTooFewTraces is returned when the recordings agree but do not
	// determine every size; the text says what to record.
	ErrTooFewTraces = errors.New("too few recordings")
	// ErrNotPolynomial is returned when a size follows no polynomial of degree
	// 3 (2 with chunks at batch 1) in the length and affine in the batch.
	ErrNotPolynomial = errors.New("allocation sizes do not follow the length or batch size")
	// ErrOutOfDomain is returned for a cell that the recordings say nothing of.
	ErrOutOfDomain = errors.New("the memory model cannot predict this length, batch or chunk size")
)

// Recording is a trace of one cell, recorded without a limit. Chunk 0 is no
// chunking.
type Recording struct {
	SeqLen, Batch, Chunk int
	Events               []Event
}

// Family is a workload's allocation programs: for every cell of its domain the
// sequence of allocations and frees, with each size an exact polynomial in the
// sequence length, affine in the batch, and loops that turn once for each chunk.
// It is a set of pieces, one for each chunk size, and where a batch of one does
// other operations than larger batches, one for each of the two. It is
// immutable and safe for concurrent use.
type Family struct {
	pieces   []*piece
	variants []*piece  // see WithRecordings
	epochs   *epochs   // in place of variants, for a job that goes through a data set
	generate Generator // in place of pieces; see GenerateFamily
	sides    *sides    // in place of all these, between the recordings of a job whose memory jumps
	ties     TieRules
	// outliers are lengths and batch sizes; see WithOutliers. They are not stored.
	outliers [][2]int
	// noise is what WithNoise was given. It is not stored either.
	noise     int64
	foresight Foresight
	leaps     Leaps
}

// TieRules returns the rules that the family's recordings follow.
func (f *Family) TieRules() TieRules { return f.ties }

// WithTies returns the family for recordings that follow these rules.
func (f *Family) WithTies(rules TieRules) *Family {
	out := *f
	out.ties = Settings{}.WithTies(rules).Ties
	return &out
}

// BuildFamily finds the programs behind a workload's recordings. It refuses
// (ErrSequencesDiffer, ErrTooFewTraces, ErrNotPolynomial) rather than leave out
// a recording or guess a size.
func BuildFamily(recordings []Recording) (*Family, error) {
	groups, err := groupByChunk(recordings)
	if err != nil {
		return nil, err
	}
	f := &Family{}
	for _, group := range groups {
		pieces, err := newPieces(group)
		if err != nil {
			return nil, err
		}
		f.pieces = append(f.pieces, pieces...)
	}
	return f, nil
}

// groupByChunk compiles the recordings and groups them by ascending chunk size.
func groupByChunk(recordings []Recording) ([][]specimen, error) {
	if len(recordings) == 0 {
		return nil, fmt.Errorf("%w: none", ErrTooFewTraces)
	}
	byChunk := map[int][]specimen{}
	for _, r := range recordings {
		c := cell{r.SeqLen, r.Batch, r.Chunk}
		if c.seqLen < 1 || c.batch < 1 || c.chunk < 0 {
			return nil, fmt.Errorf("%v is not a valid size", c)
		}
		p, err := caching.Compile(r.Events)
		if err != nil {
			return nil, fmt.Errorf("recording %v: %w", c, err)
		}
		if caching.RanOutOfMemory(p) {
			return nil, fmt.Errorf("the run at %v ran out of memory: record it without a cap, or at a smaller size", c)
		}
		steps, sizes := caching.ShapeOf(p)
		byChunk[c.chunk] = append(byChunk[c.chunk], specimen{c, steps, sizes, caching.LanesOf(p), caching.PlacesOf(p)})
	}
	var groups [][]specimen
	for _, chunk := range slices.Sorted(maps.Keys(byChunk)) {
		groups = append(groups, byChunk[chunk])
	}
	return groups, nil
}

// newPieces makes one piece of all recordings of a chunk size, or two where a
// batch of one differs from the others.
func newPieces(all []specimen) ([]*piece, error) {
	one, more := splitByBatch(all)
	if p, err := testedPiece(all); err == nil || len(one) == 0 || len(more) == 0 {
		return []*piece{p}, err
	}
	first, err := testedPiece(one)
	if err != nil {
		return nil, err
	}
	second, err := testedPiece(more)
	return []*piece{first, second}, err
}

// splitByBatch separates the runs of batch 1 from the others.
func splitByBatch(all []specimen) (one, more []specimen) {
	return slices.DeleteFunc(slices.Clone(all), func(r specimen) bool { return r.batch > 1 }),
		slices.DeleteFunc(slices.Clone(all), func(r specimen) bool { return r.batch == 1 })
}

// testedPiece makes a piece and holds it against its own recordings: each is
// left out in turn, where the others still determine every size, and must be
// predicted to the byte.
func testedPiece(examples []specimen) (*piece, error) {
	p, err := newPiece(slices.Clone(examples))
	if err != nil {
		return nil, err
	}
	p.domain.Tested, p.domain.partialTested = Untested, Untested
	for i, out := range examples {
		rest, err := newPiece(slices.Delete(slices.Clone(examples), i, i+1))
		if err != nil || out.chunks() < rest.base.chunks() || out.partial() && !rest.domain.Partial {
			continue // the others do not reach so far
		}
		if slices.Contains(rest.domain.recorded, out.cell) {
			continue // recorded twice: no test
		}
		if rest.domain.BatchFrom == rest.domain.BatchTo && out.batch != rest.domain.BatchFrom {
			return nil, fmt.Errorf("%w: only the one at %v has another batch size; record a second such run",
				ErrTooFewTraces, out.cell)
		}
		program, err := rest.extend(out.cell)
		if err != nil {
			return nil, fmt.Errorf("%w: the other recordings do not predict the one at %v: %w", ErrNotPolynomial, out.cell, err)
		}
		steps, sizes := caching.ShapeOf(program)
		if !slices.Equal(steps, out.steps) || !slices.Equal(sizes, out.sizes) {
			return nil, fmt.Errorf("%w: the other recordings do not predict the one at %v", ErrNotPolynomial, out.cell)
		}
		if out.partial() {
			p.domain.partialTested = LeftOneOut
		} else {
			p.domain.Tested = LeftOneOut
		}
	}
	return p, nil
}

// At is the program of a cell: what a recording of it would compile to. It has
// no recorded addresses, so its SelfCheck has nothing to compare. ErrOutOfDomain
// says where the recordings end.
func (f *Family) At(seqLen, batch, chunk int) (*Program, error) {
	if f.generate != nil {
		return f.generate.program(cell{seqLen, batch, chunk})
	}
	if _, err := f.Domain(seqLen, batch, chunk); err != nil {
		return nil, err
	}
	return f.Likeliest(seqLen, batch, chunk)
}

// Trace is the trace that a run of a cell would leave under default settings,
// with the addresses of a simulated driver.
func (f *Family) Trace(seqLen, batch, chunk int) ([]Event, error) {
	p, err := f.At(seqLen, batch, chunk)
	if err != nil {
		return nil, err
	}
	events := make([]Event, 0, 2*caching.CountOps(p))
	p.Replay(Settings{Ties: f.ties}, ReplayOptions{Observe: func(e Event) { events = append(events, e) }})
	return events, nil
}
