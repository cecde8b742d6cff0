package family

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// Holdout is a test of a family: one recording was left out and predicted from the others.
type Holdout struct {
	SeqLen, Batch, Chunk int
	// Predicted and Recorded are boundaries under default settings, in bytes.
	Predicted, Recorded int64
}

// RelativeError is positive where the prediction was too high.
func (h Holdout) RelativeError() float64 {
	return float64(h.Predicted-h.Recorded) / float64(h.Recorded)
}

// maxHoldoutShortfall is how far too low a holdout may be predicted. Small runs
// differ by several percent through a single workspace.
const maxHoldoutShortfall = 0.15

// FitFamily is BuildFamily for recordings that may vary in the batch alone, differ
// in a few allocations, or have sizes that only roughly follow length and batch.
// Where no exact model exists it estimates one (Domain.Estimated), and rounds
// uncertain sizes up. It returns a Holdout for each piece that has a recording to
// spare. Its errors are those of BuildFamily, and ErrStopped once stop, which may
// be nil, returns true.
func FitFamily(recordings []Recording, stop func() bool) (*Family, []Holdout, error) {
	return FitFamilyWithTies(recordings, caching.TiesByAddress, stop)
}

// FitFamilyWithTies is FitFamily for recordings that follow these tie rules.
func FitFamilyWithTies(recordings []Recording, rules TieRules, stop func() bool) (*Family, []Holdout, error) {
	groups, err := groupByChunk(recordings)
	if err != nil {
		return nil, nil, err
	}
	f := new(Family).WithTies(rules)
	var holdouts []Holdout
	for _, runs := range groups {
		slices.SortStableFunc(runs, compareWork)
		pieces, err := fitPieces(runs)
		if err != nil {
			return nil, nil, err
		}
		for _, p := range pieces {
			h, err := p.testHoldout(runs, SweepOptions{Settings: Settings{Ties: f.ties}, Stop: stop})
			if err != nil {
				return nil, nil, err
			}
			if h != nil {
				holdouts = append(holdouts, *h)
			}
		}
		f.pieces = append(f.pieces, pieces...)
	}
	return f, holdouts, nil
}

// fitPieces prefers exact pieces, and keeps an exact one for batch 1 even if the
// larger batches can only be estimated.
func fitPieces(runs []specimen) ([]*piece, error) {
	exact, exactErr := newPieces(runs)
	if exactErr == nil && !slices.ContainsFunc(exact, (*piece).isOverfitted) {
		return exact, nil
	}
	var pieces []*piece
	if one, more := splitByBatch(runs); len(one) > 0 && len(more) > 0 && exactErr != nil {
		if p, err := testedPiece(one); err == nil && !p.isOverfitted() {
			pieces, runs = []*piece{p}, more
		}
	}
	p, err := estimatePiece(selectTypical(runs))
	if err != nil {
		return nil, err
	}
	return append(pieces, p), nil
}

// selectTypical leaves out repeated runs, and those whose last chunk has a single
// row and so takes another path.
func selectTypical(runs []specimen) []specimen {
	runs = slices.CompactFunc(slices.Clone(runs), func(a, b specimen) bool { return a.cell == b.cell })
	typical := slices.DeleteFunc(slices.Clone(runs), func(r specimen) bool { return r.partial() && r.lastRows() < shortestChunk })
	if len(typical) < 2 {
		return runs
	}
	return typical
}

// isOverfitted reports whether a size has as many terms as there are recordings,
// so that it passes through any values, and does not look like a tensor's shape.
func (p *piece) isOverfitted() bool {
	return slices.ContainsFunc(p.sizes, func(size polynomial) bool {
		if len(size.terms) < len(p.domain.recorded) {
			return size.fitsAnyLengths(p.domain.recorded)
		}
		return !size.hasWholeCoefficients() || size.terms[len(size.terms)-1].coef.Sign() < 0
	})
}

// testHoldout predicts the largest recording that the others can do without.
// It returns nil if there is none.
func (p *piece) testHoldout(runs []specimen, o SweepOptions) (*Holdout, error) {
	runs = slices.DeleteFunc(selectTypical(runs), func(r specimen) bool { return !slices.Contains(p.domain.recorded, r.cell) })
	for i := len(runs) - 1; i > 0 && len(runs) > 2; i-- {
		if o.Stop != nil && o.Stop() {
			return nil, caching.ErrStopped
		}
		out := runs[i]
		rest, err := estimatePiece(slices.Delete(slices.Clone(runs), i, i+1))
		if err != nil || !rest.domain.variesTo(out.cell) {
			continue
		}
		program, err := rest.extend(out.cell)
		if err != nil {
			continue
		}
		budget := Budget{Ops: 4 << 20, Replays: 32}
		predicted, err := program.Search(o, budget)
		recorded, recordedErr := out.rebuild().Search(o, budget)
		if err := errors.Join(err, recordedErr); errors.Is(err, caching.ErrStopped) {
			return nil, caching.ErrStopped
		} else if err != nil {
			return nil, nil // too costly to test
		}
		h := &Holdout{SeqLen: out.seqLen, Batch: out.batch, Chunk: out.chunk, Predicted: predicted.Boundary, Recorded: recorded.Boundary}
		return h, p.noteHoldout(h)
	}
	return nil, nil
}

func (p *piece) noteHoldout(h *Holdout) error {
	if !p.domain.Estimated {
		return nil
	}
	if h.RelativeError() < -maxHoldoutShortfall && h.Recorded-h.Predicted > 64<<20 {
		return fmt.Errorf("%w: the run at %v needs %d MiB, but the other runs predict %d MiB; record larger values",
			ErrNotPolynomial, cell{h.SeqLen, h.Batch, h.Chunk}, h.Recorded>>20, h.Predicted>>20)
	}
	p.domain.Tested, p.domain.partialTested = LeftOneOut, LeftOneOut
	return nil
}

// rebuild returns the recording's program without its addresses, so that it
// replays under any settings.
func (s *specimen) rebuild() *Program {
	b := caching.NewBuilder(s.streams, s.places, len(s.steps))
	for i := range s.steps {
		b.Add(s.steps[i], s.sizes[i])
	}
	return b.Program()
}

// variesTo reports whether c differs from the recordings only in what they vary.
func (d *Domain) variesTo(c cell) bool {
	return c.chunk == d.Chunk && (d.SeqLenFrom < d.SeqLenTo || c.seqLen == d.SeqLenFrom) && (d.BatchFrom < d.BatchTo || c.batch == d.BatchFrom)
}
