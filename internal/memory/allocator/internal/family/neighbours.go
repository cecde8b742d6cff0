package family

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// Which variant does a size take that has not run? Kernels are chosen by thresholds, and by whether the length is
// aligned. The recordings mostly allow several such rules, so a size gets the variants that any of them gives it.

// variantRule says that a job's variants follow each other in some order, among the multiples of a divisor and among
// the other lengths.
type variantRule struct {
	divisor int
	order   monomial
	// padding is the job's, if the divisor is one of the padded length.
	padding jumps.Padding
	// blocks, if set, takes the divisor's place. The multiples are then the lengths that need none of this padding.
	blocks jumps.Padding
	// counted is what the job does to its length before it counts its tokens.
	counted padding
}

// rank returns a cell's place in the order.
func (r variantRule) rank(c cell) float64 { return r.order.value(r.counted.apply(c)) }

func (r variantRule) isMultiple(length int) bool {
	if !r.blocks.IsZero() {
		return r.blocks.EndOfStep(length) == length
	}
	return r.padding.Apply(length)%r.divisor == 0
}

// listOrders returns what a threshold may be of: the length, the tokens or the batch size.
func listOrders() []monomial { return []monomial{{1, 0}, {1, 1}, {0, 1}} }

// listOrderRules returns a rule for each order. A job that pads its length may also count its tokens after that.
func listOrderRules(runs []owned) []variantRule {
	rules := lists.Map(listOrders(), func(order monomial) variantRule { return variantRule{order: order} })
	if len(runs) == 0 {
		return rules
	}
	for _, size := range runs[0].variant.sizes {
		ofLength := padding{Length: size.padding.Length, Job: size.padding.Job}
		isPadded := ofLength.Length > 0 || !ofLength.Job.IsZero()
		if isPadded {
			return append(rules, variantRule{order: monomial{1, 1}, counted: ofLength})
		}
	}
	return rules
}

// listLike returns the runs whose length is a multiple of the divisor, or those whose length is not.
func (r variantRule) listLike(runs []owned, isMultiple bool) []owned {
	return lists.Keep(runs, func(run owned) bool { return r.isMultiple(run.seqLen) == isMultiple })
}

// listRules returns the rules that some runs allow. If an order will do alone, it tries only the divisors that there is
// a reason for; see listInputBlocks. The swept lengths are mostly round and the largest, so their variant can seem to
// follow the size.
func listRules(runs []owned) (rules []variantRule) {
	orders := listOrderRules(runs)

	// Each question about a size tries dozens of divisors, so they share these slices.
	multiples, others := make([]owned, 0, len(runs)), make([]owned, 0, len(runs))
	try := func(sorter variantRule) {
		multiples, others = multiples[:0], others[:0]
		for _, run := range runs {
			if sorter.isMultiple(run.seqLen) {
				multiples = append(multiples, run)
			} else {
				others = append(others, run)
			}
		}

		for _, rule := range orders {
			rule.divisor = sorter.divisor
			rule.padding = sorter.padding
			rule.blocks = sorter.blocks
			if rule.separates(multiples) && rule.separates(others) {
				rules = append(rules, rule)
			}
		}
	}

	try(variantRule{divisor: 1})
	if len(rules) > 0 {
		for _, blocks := range listInputBlocks(runs) {
			if sorter := (variantRule{blocks: blocks}); sorter.mayDecide(runs) {
				try(sorter)
			}
		}
		return rules
	}
	for _, padding := range slices.Compact([]jumps.Padding{{}, findJobPadding(runs)}) {
		lengths := lists.Distinct(runs, func(r owned) int { return padding.Apply(r.seqLen) })
		for _, divisor := range listSharedDivisors(lengths) {
			try(variantRule{divisor: divisor, padding: padding})
		}
	}
	return rules
}

// listInputBlocks returns the padding of aligned kernels, and those that some runs have in their formulas. A job
// copies its input to pad it, unless that fills its blocks already.
func listInputBlocks(runs []owned) []jumps.Padding {
	variants := lists.AddNew(nil, lists.Map(runs, func(r owned) *piece { return r.variant })...)

	blocks := []jumps.Padding{{Multiple: jumps.SmallestStep}}
	for _, variant := range variants {
		for i := range variant.sizes {
			padding := &variant.sizes[i].padding
			blocks = lists.AddNew(blocks, padding.Job, jumps.Padding{Multiple: padding.Length})
		}
	}
	return blocks
}

// mayDecide reports whether one variant has run only at the rule's multiples, and another only at other lengths.
func (r variantRule) mayDecide(runs []owned) bool {
	isRound := func(c cell) bool { return r.isMultiple(c.seqLen) }
	isUneven := func(c cell) bool { return !isRound(c) }
	hasOnlyRound := func(run owned) bool { return !slices.ContainsFunc(run.variant.own, isUneven) }
	hasOnlyUneven := func(run owned) bool { return !slices.ContainsFunc(run.variant.own, isRound) }
	return slices.ContainsFunc(runs, hasOnlyRound) && slices.ContainsFunc(runs, hasOnlyUneven)
}

// findJobPadding returns the one that the formulas of some runs have, or zero.
func findJobPadding(runs []owned) jumps.Padding {
	if len(runs) == 0 {
		return jumps.Padding{}
	}
	for _, size := range runs[0].variant.sizes {
		if !size.padding.Job.IsZero() {
			return size.padding.Job
		}
	}
	return jumps.Padding{}
}

// listSharedDivisors returns the numbers above 1 that divide several of some lengths, up to maxPadding.
func listSharedDivisors(lengths []int) (divisors []int) {
	var multiples [maxPadding + 1]int
	for _, length := range lengths {
		for small := 1; small <= maxPadding && small*small <= length; small++ {
			if length%small != 0 {
				continue
			}
			multiples[small]++
			if large := length / small; large != small && large <= maxPadding {
				multiples[large]++
			}
		}
	}
	for divisor := 2; divisor <= maxPadding; divisor++ {
		if multiples[divisor] > 1 {
			divisors = append(divisors, divisor)
		}
	}
	return divisors
}

// findNeighbours returns the recordings whose kernels a run of this cell may choose. A batch of one needs fewer copies,
// so it is compared with its like. But where both kinds take the same variants, each also speaks for the other.
func findNeighbours(runs []owned, c cell) []owned {
	alike := keepRuns(runs, func(r owned) bool { return (r.batch == 1) == (c.batch == 1) })
	sharing := lists.Keep(runs, func(r owned) bool {
		return slices.ContainsFunc(alike, func(other owned) bool { return other.variant == r.variant })
	})
	neighbours := findNextUnderRules(alike, c)
	if len(sharing) > len(alike) {
		neighbours = append(neighbours, findNextUnderRules(sharing, c)...)
	}
	return neighbours
}

// findNextUnderRules returns the next smaller and the next larger run under each rule. It keeps the order of runs.
func findNextUnderRules(runs []owned, c cell) []owned {
	runs = keepRuns(runs, func(r owned) bool { return !r.variant.endsBefore(c, runs) })
	chosen := map[cell]bool{}
	add := func(from []owned, rule variantRule) (surrounds bool) {
		cells := lists.Map(from, func(r owned) cell { return rule.counted.apply(r.cell) })
		below, above := rule.order.bracket(cells, rule.counted.apply(c))
		for _, r := range from {
			rank := rule.rank(r.cell)
			chosen[r.cell] = chosen[r.cell] || rank == below || rank == above
		}
		return below > 0 && above > 0
	}
	for _, rule := range listRules(runs) {
		if !add(rule.listLike(runs, rule.isMultiple(c.seqLen)), rule) {
			add(runs, rule)
		}
	}
	if len(chosen) == 0 {
		byTokens := variantRule{divisor: jumps.SmallestStep, order: monomial{1, 1}}
		add(runs, byTokens)
		add(byTokens.listLike(runs, byTokens.isMultiple(c.seqLen)), byTokens)
		chosen[runs[0].cell] = true
		chosen[runs[1].cell] = true
	}
	return keepRuns(runs, func(r owned) bool { return chosen[r.cell] })
}

// endsBefore reports whether a variant has a large tensor that no longer run has shown, and the job has run without it
// on the way from the variant's own recordings to a cell. Nothing then says how that tensor grows, or that it is there.
func (p *piece) endsBefore(c cell, runs []owned) bool {
	lastSeen := math.MaxInt
	for i := range p.sizes {
		if r := p.sizes[i].irregular; r.isGuessed() && slices.Max(r.sizes) > caching.SmallSize {
			lastSeen = min(lastSeen, spanOf(r.cells).SeqLenTo)
		}
	}
	return slices.ContainsFunc(runs, func(other owned) bool {
		isBelow := func(own cell) bool { return own.size().IsAtMost(other.size()) }
		return other.seqLen > lastSeen && other.size().IsAtMost(c.size()) && slices.ContainsFunc(p.own, isBelow)
	})
}

// separates reports whether each variant has a range of the order to itself.
func (r variantRule) separates(runs []owned) bool {
	type extent struct {
		variant   *piece
		low, high float64
	}
	extents := make([]extent, 0, 16) // enough for most jobs, and then on the stack
	for _, run := range runs {
		value := r.rank(run.cell)
		i := slices.IndexFunc(extents, func(e extent) bool { return e.variant == run.variant })
		if i < 0 {
			extents = append(extents, extent{run.variant, value, value})
		} else {
			extents[i] = extent{run.variant, min(extents[i].low, value), max(extents[i].high, value)}
		}
	}
	for i, a := range extents {
		if slices.ContainsFunc(extents[:i], func(b extent) bool { return a.low <= b.high && b.low <= a.high }) {
			return false
		}
	}
	return true
}
