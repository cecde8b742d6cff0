package matrix

import "math/big"

// exclusion tells whether any exclude rule matches a cell, in a few steps however many rules there are.
// Each number in it is a set of rules, with a bit for each.
type exclusion struct {
	// leftOut are the rules that do not name an axis, and so hold for all its values.
	leftOut [axisCount]big.Int
	// holding are the rules that hold for a value that some rule names.
	holding [axisCount]map[string]*big.Int
	// matching is only kept to save allocations.
	matching big.Int
}

func newExclusion(rules []selection) *exclusion {
	x := &exclusion{}
	for axis := range axisCount {
		x.holding[axis] = map[string]*big.Int{}
		for i, rule := range rules {
			if rule.values[axis] == nil {
				x.leftOut[axis].SetBit(&x.leftOut[axis], i, 1)
			}
		}
		for i, rule := range rules {
			for _, e := range rule.values[axis] {
				x.add(axis, e.text, i)
			}
		}
	}
	return x
}

func (x *exclusion) add(axis int, value string, rule int) {
	rules := x.holding[axis][value]
	if rules == nil {
		rules = new(big.Int).Set(&x.leftOut[axis])
		x.holding[axis][value] = rules
	}
	rules.SetBit(rules, rule, 1)
}

func (x *exclusion) matches(c *combination) bool {
	x.matching.Set(x.listHolding(0, c[0]))
	for axis := 1; axis < axisCount; axis++ {
		x.matching.And(&x.matching, x.listHolding(axis, c[axis]))
	}
	return x.matching.Sign() != 0
}

func (x *exclusion) listHolding(axis int, value string) *big.Int {
	if rules := x.holding[axis][value]; rules != nil {
		return rules
	}
	return &x.leftOut[axis]
}
