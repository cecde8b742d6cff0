package phasefit

import (
	"math/bits"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// mostGrowingTerms bounds the sums that are tried in place of one with all variables.
const mostGrowingTerms = 4

// dropTerms gives each phase in turn the fewest terms that keep the error within allowed. Among sums of as many terms,
// one with likelier variables wins unless another is clearly closer.
func (c candidate) dropTerms(allowed float64) candidate {
	for phase := range c.sums {
		alternatives := c.listAlternatives(phase, allowed)
		if len(alternatives) == 0 {
			continue
		}
		best := alternatives[0]
		for _, other := range alternatives[1:] {
			saved := best.countTerms(phase) - other.countTerms(phase)
			if saved > 0 || (saved == 0 && other.isClearlyCloser(best)) {
				best = other
			}
		}
		c = best
	}
	return c
}

func (c candidate) isClearlyCloser(than candidate) bool {
	const roundingErrors = 1e-12
	return c.squares+roundingErrors < clearlyLess*than.squares
}

func (c candidate) countTerms(phase int) int {
	return len(lists.Keep(c.sums[phase][1:], func(bytes float64) bool { return bytes > 0 }))
}

// listAlternatives fits a phase with each small set of variables, the likelier first. It returns the candidates whose
// error is within allowed.
func (c candidate) listAlternatives(phase int, allowed float64) (alternatives []candidate) {
	members := membersOf(c.owners, phase)
	if len(members) == 0 {
		return nil
	}
	fitter := c.newSumFitter(members)
	for set := range uint(1) << (len(c.variables) - 1) {
		if bits.OnesCount(set) > mostGrowingTerms {
			continue
		}
		sums := slices.Clone(c.sums)
		sums[phase] = fitter.fit(listGrowing(set))
		if other := c.judge(sums); other.err <= allowed {
			alternatives = append(alternatives, other)
		}
	}
	return alternatives
}

// listGrowing returns the variables of a set, whose lowest bit stands for the first one after the constant.
func listGrowing(set uint) (growing []int) {
	for bit := range bits.Len(set) {
		if set&(1<<bit) != 0 {
			growing = append(growing, bit+1)
		}
	}
	return growing
}
