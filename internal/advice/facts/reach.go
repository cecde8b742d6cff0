package facts

import (
	"math"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Higher is a size whose runs may say something about the sizes around it: they exceed its result, or it has no result
// yet that a prediction could learn from.
type Higher struct {
	Need
	// Reach returns the sizes that share its excess; see Job.Reach.
	Reach func() formulaset.Sizes
}

// IncludedIn returns the excess that a fit has allowed for throughout the size's reach, given its stored needs.
func (h Higher) IncludedIn(stored []formulaset.Need) (least proto.Bytes) {
	if !slices.ContainsFunc(stored, func(n formulaset.Need) bool { return n.Size == h.Size }) {
		return 0
	}
	least = math.MaxInt64
	for _, need := range stored {
		if need.Size == h.Size || h.Reach().Contains(need.SeqLen, need.Batch) {
			least = min(least, need.Excess)
		}
	}
	return least
}

// Surplus returns by how much the size's runs exceed what is expected of it. If that is not known, it is 0.
func (n Need) Surplus(expected proto.Bytes) Peak {
	beyond := n.Floor()
	beyond.Bytes -= expected
	if expected <= 0 || beyond.Bytes <= registry.Tolerance {
		return n.Excess
	}
	return n.Excess.Higher(beyond)
}

// Higher returns the sizes whose runs raise, or may raise, the answers around them.
func (j *Job) Higher() []Higher { return j.higher() }

func (j *Job) findHigher(needs []Need) (higher []Higher) {
	for _, need := range needs {
		isOpen := !need.HasResult && need.Floor().Bytes > 0
		exceedsResult := need.Surplus(need.Result).Bytes > 0
		if (isOpen || exceedsResult) && !j.IsMisfit(need.Size) {
			higher = append(higher, Higher{need, sync.OnceValue(func() formulaset.Sizes { return j.Reach(need.Size) })})
		}
	}
	return higher
}

// Reach returns the sizes that a surprise at one size says something about. They are itself and all others up to the
// next swept sizes that have run, along the lengths, along the batch sizes, or both.
func (j *Job) Reach(from Size) formulaset.Sizes {
	// The next ones in its own row and column hide all that lies behind them, which saves a look at most cells.
	box := proto.Domain{
		SeqLen: j.findGap(from.SeqLen, lengthOf, func(r proto.Range) proto.Domain {
			return proto.Domain{SeqLen: r, Batch: Only(from.Batch)}
		}),
		Batch: j.findGap(from.Batch, batchOf, func(r proto.Range) proto.Domain {
			return proto.Domain{SeqLen: Only(from.SeqLen), Batch: r}
		}),
	}
	reach := formulaset.Sizes{box}
	for f := range j.ran.In(box) {
		if j.endsReach(f) && f.Size != from && reach.Contains(f.SeqLen, f.Batch) {
			reach = reach.Without(proto.Domain{
				SeqLen: behind(from.SeqLen, f.SeqLen),
				Batch:  behind(from.Batch, f.Batch),
			})
		}
	}
	return reach
}

// endsReach reports whether a cell answers for the sizes behind it. A cancelled one does not, since no sweep will run
// it again and show whether it has changed too.
func (j *Job) endsReach(f *Fact) bool {
	hasRun := f.IsTested() || f.Recording != nil
	isWanted := f.IsSwept() && f.State != proto.CellCancelled
	return isWanted && j.HasTorch(f) && hasRun
}

func lengthOf(f *Fact) int { return f.SeqLen }
func batchOf(f *Fact) int  { return f.Batch }

// findGap returns the lengths or batch sizes around one, up to the next cells on a line that end a reach.
func (j *Job) findGap(at int, valueOf func(*Fact) int, line func(proto.Range) proto.Domain) proto.Range {
	gap := From(1)
	for f := range j.ran.Select(Filter{Domain: line(proto.Range{1, at - 1}), Backward: true}) {
		if j.endsReach(f) {
			gap[0] = valueOf(f) + 1
			break
		}
	}
	for f := range j.ran.In(line(From(at + 1))) {
		if j.endsReach(f) {
			gap[1] = valueOf(f) - 1
			break
		}
	}
	return gap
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
