package facts

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Higher is a size whose runs may say something about the sizes around it: they exceed its result, or it has no result
// yet that a prediction could learn from.
type Higher struct {
	Need
	// Reach returns the sizes that share its excess; see Knowledge.Reach.
	Reach func() formulaset.Sizes
}

// IncludedIn returns the excess that a fit has allowed for throughout the size's reach, given its stored needs.
func (h Higher) IncludedIn(stored []formulaset.Need) proto.Bytes {
	own := formulaset.ListNeedsIn(stored, h.Domain())
	if len(own) == 0 {
		return 0
	}
	least := own[0].Excess
	for _, d := range h.Reach() {
		for _, need := range formulaset.ListNeedsIn(stored, d) {
			least = min(least, need.Excess)
		}
	}
	return least
}

// Expected returns what the size's result says that its runs take, or 0. A search in coarse steps does not tell, since
// its runs pass anywhere up to a step above the quota that failed.
func (n Need) Expected() proto.Bytes {
	if n.isCoarse {
		return 0
	}
	return n.Result
}

// Surplus returns by how much the size's runs exceed what is expected of it. If that is not known, it is 0.
func (n Need) Surplus(expected proto.Bytes) Peak {
	beyond := n.Floor()
	beyond.Bytes -= expected
	if expected <= 0 || beyond.Bytes <= Tolerance {
		return n.Excess
	}
	return n.Excess.Higher(beyond)
}

// Higher returns the sizes whose runs raise, or may raise, the answers around them.
func (k *Knowledge) Higher() []Higher { return k.higher() }

func (k *Knowledge) findHigher() []Higher {
	return lists.Map(k.find(search{name: "higher", domain: Everywhere(), test: k.isHigher}), func(need Need) Higher {
		return Higher{need, sync.OnceValue(func() formulaset.Sizes { return k.Reach(need.Size) })}
	})
}

func (k *Knowledge) isHigher(need Need) bool {
	isOpen := !need.HasResult && need.Floor().Bytes > 0
	exceedsResult := need.Surplus(need.Expected()).Bytes > 0
	return (isOpen || exceedsResult) && !k.IsMisfit(need.Size)
}

// HigherAround returns the needs of the other sizes among Higher whose reach has one size, the smallest first.
//
// A reach has a size if no cell that ends it lies between the two. So it looks only within the size's own reach, and
// at the cells that end that.
func (k *Knowledge) HigherAround(size Size) []Need {
	if k.Cells.Find(Filter{Domain: size.Domain(), Test: k.endsReach}) != nil {
		return nil
	}
	reach, ends := k.findReach(size)
	around := lists.Keep(ends, func(end Size) bool { return k.reaches(end, size) })
	for _, d := range reach {
		around = slices.AppendSeq(around, k.selectSizes(d, both(hasRun, k.MatchesTorch)))
	}
	around = slices.DeleteFunc(sortSizes(around), func(other Size) bool { return other == size })
	return lists.Keep(lists.Map(around, k.NeedAt), k.isHigher)
}

// reaches reports whether the reach of one size has another.
func (k *Knowledge) reaches(from, to Size) bool {
	between := formulaset.Sizes{from.Domain(), to.Domain()}.Span()
	isStart := func(sizes proto.Domain) bool { return sizes == from.Domain() }
	return k.Cells.Find(Filter{Domain: between, Test: k.endsReach, isDone: isStart}) == nil
}

// Reach returns the sizes that a surprise at one size says something about. They are itself and all others up to the
// next swept sizes that have run, along the lengths, along the batch sizes, or both.
func (k *Knowledge) Reach(from Size) formulaset.Sizes {
	reach, _ := k.findReach(from)
	return reach
}

// findReach also returns the sizes that end the reach, and a few that lie behind those.
func (k *Knowledge) findReach(from Size) (reach formulaset.Sizes, ends []Size) {
	// The next ones in its own row and column hide all that lies behind them, which saves a look at most cells.
	box := Everywhere()
	for _, end := range k.listNextInRow(from.SeqLen, From(1), from.Batch) {
		box.SeqLen = stopBefore(box.SeqLen, from.SeqLen, end.SeqLen)
		ends = append(ends, end)
	}
	for _, end := range k.listNextInColumn(from) {
		box.Batch = stopBefore(box.Batch, from.Batch, end.Batch)
		ends = append(ends, end)
	}
	reach = formulaset.Sizes{box}
	rest := Filter{Domain: box, Test: k.endsReach}
	for row := k.Cells.Find(rest); row != nil; row = k.Cells.Find(rest) {
		for _, end := range k.listNextInRow(from.SeqLen, box.SeqLen, row.Batch) {
			if !reach.Contains(end.SeqLen, end.Batch) {
				continue
			}
			hidden := proto.Domain{SeqLen: behind(from.SeqLen, end.SeqLen), Batch: behind(from.Batch, end.Batch)}
			reach = reach.Without(hidden)
			ends = append(ends, end)
		}
		rest.Batch[0] = row.Batch + 1
	}
	return reach, ends
}

// endsReach reports whether a cell answers for the sizes behind it. A cancelled one does not, since no sweep will run
// it again and show whether it has changed too.
func (k *Knowledge) endsReach(t *Traits) bool {
	isWanted := t.IsSwept && !t.isCancelled
	return isWanted && t.hasFinishedRun() && k.MatchesTorch(t)
}

// listNextInRow returns the next shorter and longer sizes that end a reach, among some lengths of one batch size.
func (k *Knowledge) listNextInRow(length int, among proto.Range, batch int) []Size {
	shorter := proto.Domain{SeqLen: proto.Range{among[0], length - 1}, Batch: Only(batch)}
	longer := proto.Domain{SeqLen: proto.Range{length + 1, among[1]}, Batch: Only(batch)}
	return k.listNext(shorter, longer)
}

// listNextInColumn is listNextInRow for the batch sizes of one length.
func (k *Knowledge) listNextInColumn(from Size) []Size {
	smaller := proto.Domain{SeqLen: Only(from.SeqLen), Batch: proto.Range{1, from.Batch - 1}}
	larger := proto.Domain{SeqLen: Only(from.SeqLen), Batch: From(from.Batch + 1)}
	return k.listNext(smaller, larger)
}

// listNext returns the last size of one domain that ends a reach, and the first of another, as far as there are any.
func (k *Knowledge) listNext(below, above proto.Domain) (next []Size) {
	for _, filter := range []Filter{{Domain: below, Backward: true}, {Domain: above}} {
		filter.Test = k.endsReach
		if f := k.Cells.Find(filter); f != nil {
			next = append(next, f.Size)
		}
	}
	return next
}

// stopBefore returns a range without one value, and without those behind it as seen from another.
func stopBefore(values proto.Range, viewer, value int) proto.Range {
	if value < viewer {
		return proto.Range{value + 1, values[1]}
	}
	return proto.Range{values[0], value - 1}
}

// behind returns the values from one on, as seen from another. If both are the same, that is all values.
func behind(viewer, value int) proto.Range {
	switch {
	case value > viewer:
		return From(value)
	case value < viewer:
		return proto.Range{1, value}
	}
	return From(1)
}
