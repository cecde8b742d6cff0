package facts

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// Hole is the sizes that cannot be relied on to fit the card, because one of them ran out of memory without a cap.
// It ends at the next sizes that have run. It takes in no size that lies between two of those, unless the misfit lies
// between the same two, or below that size.
type Hole struct {
	Misfit *Fact
	// Bounds holds all of it.
	Bounds proto.Domain
	// Larger returns the sizes from the misfit upwards. Around returns the smaller ones too.
	Larger, Around func() formulaset.Sizes
}

// Holes returns those of the job.
func (k *Knowledge) Holes() []Hole { return k.holes() }

func (k *Knowledge) findHoles() (holes []Hole) {
	isKnown := func(sizes proto.Domain) bool {
		return slices.ContainsFunc(holes, func(h Hole) bool {
			return liesWithin(sizes, h.Bounds) && h.Larger().Covers(sizes)
		})
	}
	for f := range k.own.Select(Filter{Domain: Everywhere(), Test: k.isMisfit, isDone: isKnown}) {
		holes = append(holes, k.findHole(f))
	}
	return holes
}

// hasFitted reports whether a run of a cell under the job's torch has found room on the card.
func (k *Knowledge) hasFitted(t *Traits) bool {
	hasOwnPass := t.hasPassed && !t.isTooLarge
	return (t.hasFinishedRun() || hasOwnPass) && k.MatchesTorch(t)
}

func lengthOf(f *Fact) int { return f.SeqLen }
func batchOf(f *Fact) int  { return f.Batch }

func (k *Knowledge) findHole(misfit *Fact) Hole {
	var around, larger proto.Domain
	around.SeqLen = k.findUnrun(misfit.SeqLen, lengthOf, func(lengths proto.Range) proto.Domain {
		return proto.Domain{SeqLen: lengths, Batch: From(misfit.Batch)}
	})
	larger.SeqLen = proto.Range{misfit.SeqLen, around.SeqLen[1]}
	around.Batch = k.findUnrun(misfit.Batch, batchOf, func(batches proto.Range) proto.Domain {
		return proto.Domain{SeqLen: larger.SeqLen, Batch: batches}
	})
	larger.Batch = proto.Range{misfit.Batch, around.Batch[1]}
	sizes := sync.OnceValue(func() formulaset.Sizes {
		return formulaset.Sizes{around}.Without(k.listFittingBeside(misfit.Size)...)
	})
	return Hole{
		Misfit: misfit,
		Bounds: around,
		Around: sizes,
		Larger: sync.OnceValue(func() formulaset.Sizes { return sizes().Within(larger) }),
	}
}

// findUnrun returns the widest range around a length or batch size in which no size has run. sizesOf says which sizes a
// range means.
func (k *Knowledge) findUnrun(at int, valueOf func(*Fact) int, sizesOf func(proto.Range) proto.Domain) proto.Range {
	gap := From(1)
	findRun := func(within proto.Range, isBelow bool) *Fact {
		return k.own.Find(Filter{Domain: sizesOf(within), Test: k.hasFitted, Backward: isBelow})
	}
	for {
		below := findRun(proto.Range{gap[0], at - 1}, true)
		if below != nil {
			gap[0] = valueOf(below) + 1
		}
		above := findRun(proto.Range{at + 1, gap[1]}, false)
		if above != nil {
			gap[1] = valueOf(above) - 1
		}
		if below == nil && above == nil {
			return gap
		}
	}
}

// listFittingBeside returns the sizes that a misfit says nothing about, because they lie between runs on one side of
// it. On the two smaller sides, all sizes below a run count too. A size that is at least as long and as large as the
// misfit needs such runs above and below it.
func (k *Knowledge) listFittingBeside(misfit Size) (fitting []proto.Domain) {
	listRan := func(lengths, batches proto.Range) []Size {
		return k.own.listCorners(proto.Domain{SeqLen: lengths, Batch: batches}, k.hasFitted)
	}
	shorter := listRan(proto.Range{1, misfit.SeqLen - 1}, From(1))
	smaller := listRan(From(1), proto.Range{1, misfit.Batch - 1})
	longer := listRan(From(misfit.SeqLen+1), From(1))
	larger := listRan(From(1), From(misfit.Batch+1))
	for _, side := range [][]Size{shorter, smaller} {
		if len(side) > 0 {
			fitting = append(fitting, formulaset.Between(append(side, Size{SeqLen: 1, Batch: 1}))...)
		}
	}
	above := proto.Domain{SeqLen: From(misfit.SeqLen), Batch: From(misfit.Batch)}
	return slices.Concat(
		fitting,
		formulaset.Between(longer).Without(above),
		formulaset.Between(larger).Without(above),
		formulaset.Between(listRan(above.SeqLen, above.Batch)),
	)
}
