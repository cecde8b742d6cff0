package family

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// scenarioCount is how many programs stand for a run with uncertain sizes.
const scenarioCount = 12

// Scenarios yields the programs that a run of this size may turn out to have, the
// likeliest first; an exact model has just that one. The others differ in their
// workspaces. These hardly change the peak, but they decide how segments are
// split, which can move the boundary by a tenth: a safe answer covers them all.
//
// Unlike At it goes beyond the domain, where a last chunk of a kind that was not
// recorded does what a full one does. It fails with ErrOutOfDomain for a variable
// that the recordings kept fixed.
func (f *Family) Scenarios(seqLen, batch, chunk int) iter.Seq2[*Program, error] {
	return func(yield func(*Program, error) bool) {
		f.sharedScenarios(seqLen, batch, chunk)(func(p *Program, err error) bool {
			return yield(caching.Unshared(p), err)
		})
	}
}

// sharedScenarios is Scenarios without copying the ops.
func (f *Family) sharedScenarios(seqLen, batch, chunk int) iter.Seq2[*Program, error] {
	if f.generate != nil {
		return func(yield func(*Program, error) bool) { yield(f.generate.sharedProgram(cell{seqLen, batch, chunk})) }
	}
	if c := (cell{seqLen, batch, chunk}); f.sides.covers(c) {
		return f.sides.scenarios(c)
	}
	if c := (cell{seqLen, batch, chunk}); f.epochs.covers(c) {
		return f.epochs.scenarios(c)
	}
	return func(yield func(*Program, error) bool) {
		c := cell{seqLen, batch, chunk}
		if runs := f.listOwned(c); len(runs) > 0 {
			for _, s := range listVariantScenarios(runs, c) {
				if !yield(s.assemble(c, s.values)) {
					return
				}
			}
			return
		}
		p, err := f.piece(c)
		if errors.Is(err, ErrOutOfDomain) && seqLen > 0 && batch > 0 {
			if i := slices.IndexFunc(f.pieces, func(p *piece) bool { return p.domain.variesTo(c) }); i >= 0 {
				p = f.pieces[i]
			}
		}
		if p == nil {
			yield(f.At(seqLen, batch, chunk)) // the reason
			return
		}
		likely, err := p.sizesAt(c)
		recorded, recordedErr := p.sizesAt(p.base)
		if err := errors.Join(err, recordedErr); err != nil {
			yield(nil, err)
			return
		}
		count := 1
		if p.domain.Estimated || seqLen > p.domain.SeqLenTo || batch > p.domain.BatchTo {
			count = scenarioCount
		}
		for n := range count {
			sizes := p.varySizes(likely, recorded, n)
			if (n == 0 || !slices.Equal(sizes, likely)) && !yield(p.assemble(c, sizes)) {
				return
			}
		}
	}
}

// Likeliest returns the first of Scenarios.
func (f *Family) Likeliest(seqLen, batch, chunk int) (program *Program, err error) {
	f.Scenarios(seqLen, batch, chunk)(func(first *Program, failure error) bool {
		program, err = first, failure
		return false
	})
	return program, err
}

// varySizes returns the sizes of scenario n. In the first the uncertain sizes are
// as predicted, in the second as recorded; in the rest half of them lie in between.
func (p *piece) varySizes(likely, recorded []int64, n int) []int64 {
	sizes := slices.Clone(likely)
	for i := range sizes {
		if n == 0 || !p.sizes[i].uncertain || likely[i] <= recorded[i] {
			continue
		}
		if share := 2 * drawFraction(n, i); n == 1 {
			sizes[i] = recorded[i]
		} else if share < 1 {
			sizes[i] = int64(float64(recorded[i]) * math.Pow(float64(likely[i])/float64(recorded[i]), share))
		}
	}
	return sizes
}

// drawFraction returns a number in [0, 1) that looks random and depends on its arguments alone.
func drawFraction(scenario, formula int) float64 {
	sum := sha256.Sum256(fmt.Append(nil, scenario, formula))
	return float64(sum[0]) / 256
}

// AtWorst is At, but where sizes are uncertain it returns the scenario with the
// highest boundary under these options.
func (f *Family) AtWorst(seqLen, batch, chunk int, o SweepOptions) (*Program, error) {
	if d, err := f.Domain(seqLen, batch, chunk); err != nil || !d.Estimated {
		return f.At(seqLen, batch, chunk)
	}
	c := cell{seqLen, batch, chunk}
	if runs := f.listOwned(c); len(runs) > 0 && !f.sides.covers(c) && len(listVariantScenarios(runs, c)) == 1 {
		return f.Likeliest(seqLen, batch, chunk)
	}
	program, _, err := f.FindWorst(seqLen, batch, chunk, o)
	return program, err
}

// FindWorst returns the scenario with the highest boundary, and that boundary.
// Quotas are sampled where an exact sweep is slow: a second for each scenario of a deep network.
func (f *Family) FindWorst(seqLen, batch, chunk int, o SweepOptions) (worst *Program, boundary int64, err error) {
	for program, err := range f.DistinctScenarios(seqLen, batch, chunk) {
		if err != nil {
			return nil, 0, err
		}
		found, err := searchBoundary(program, o)
		if err != nil {
			return nil, 0, err
		}
		if worst == nil || found > boundary {
			worst = program
			boundary = found
		}
		o.Floor = max(o.Floor, boundary-caching.RoundLarge) // the others matter only if they fail above it
	}
	return caching.Unshared(worst), boundary, nil
}

// searchBoundary returns a program's boundary under one layout, from a sample of the caps if there are many.
func searchBoundary(program *Program, o SweepOptions) (int64, error) {
	o.OneLayout = true
	o.BoundaryOnly = true
	o.SkipSafe = true
	result, err := program.Search(o, Budget{Ops: 1 << 20, Replays: 12})
	return result.Boundary, err
}
