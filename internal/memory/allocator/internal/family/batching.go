package family

import (
	"math"
	"slices"
)

// dataSource says how the amount of data that a loop goes through depends on the input size.
type dataSource string

const (
	// fixedData is a list of examples, or a stream of tokens with a fixed number of rows.
	fixedData dataSource = "fixed"
	// dividedData is a stream of tokens that is cut into sequences of the length, or into as many rows as the batch.
	dividedData dataSource = "divided"
	// windowedData has an example for each position in a stream of tokens.
	windowedData dataSource = "windows"
)

// batching is a rule for the steps of one pass over a data set: how many there are, and how large the last one is.
type batching struct {
	// AlongLength says that the steps split the columns of a stream by the length. Otherwise they split examples
	// into batches of Times/Over times the batch size.
	AlongLength bool       `json:"along_length,omitempty"`
	Times       int        `json:"times"`
	Over        int        `json:"over"`
	Source      dataSource `json:"source"`
	// Longer is added to the length by which a stream is divided, and Fewer is taken from the result. The
	// targets of a language model lie one token ahead.
	Longer int `json:"longer,omitempty"`
	Fewer  int `json:"fewer,omitempty"`
	// Total is the range that the recordings leave for the number of examples or tokens.
	Total    [2]int `json:"total"`
	DropLast bool   `json:"drop_last,omitempty"`
}

// passSeen is one pass over a data set in a recording.
type passSeen struct {
	cell
	steps int
	// lastShare is the size of the last step, relative to the others. It is 1 if there are no others.
	lastShare float64
}

// passPlan is a pass at one input size. All steps but the last are full.
type passPlan struct {
	steps      int
	full, last cell
}

func (p passPlan) cellOf(step int) cell {
	if step == p.steps-1 {
		return p.last
	}
	return p.full
}

// mostItems bounds the size of a data set, so that no product overflows.
const mostItems = 1 << 40

// fullStep returns the size of a full step, and how many examples or columns it takes.
func (b batching) fullStep(c cell) (full cell, items int) {
	if b.AlongLength {
		return c, c.seqLen
	}
	c.batch = max(1, c.batch*b.Times/b.Over)
	return c, c.batch
}

func (b batching) divisor(c cell) int {
	switch {
	case b.Source != dividedData:
		return 1
	case b.AlongLength:
		return c.batch
	}
	return c.seqLen + b.Longer
}

func (b batching) lost(c cell) int {
	if b.Source == windowedData {
		return c.seqLen
	}
	return b.Fewer
}

// plan returns the pass at an input size, if the data set has this total. It has at least one step.
func (b batching) plan(c cell, total int) passPlan {
	full, each := b.fullStep(c)
	items := max(1, total/b.divisor(c)-b.lost(c))
	p := passPlan{steps: max(1, items/each), full: full, last: full}
	if b.DropLast || items%each == 0 {
		return p
	}
	p.steps = items/each + 1
	if b.AlongLength {
		p.last.seqLen = items % each
	} else {
		p.last.batch = items % each
	}
	return p
}

// narrow limits the total to the values that explain a pass, and reports whether any are left.
func (b *batching) narrow(seen passSeen) bool {
	_, each := b.fullStep(seen.cell)
	last := seen.lastShare * float64(each)
	if math.Abs(last-math.Round(last)) > 1e-6 || (b.DropLast && seen.lastShare < 1) {
		return false
	}
	most := (seen.steps-1)*each + int(math.Round(last))
	least := most
	if b.DropLast {
		most += each - 1
	} else if seen.steps == 1 {
		least = 1
	}
	divisor := b.divisor(seen.cell)
	lost := b.lost(seen.cell)
	b.Total[0] = max(b.Total[0], (least+lost)*divisor)
	b.Total[1] = min(b.Total[1], (most+lost+1)*divisor-1)
	return b.Total[0] <= b.Total[1]
}

func (b batching) isValid() bool {
	small := []int{b.Times - 1, b.Over - 1, b.Longer, b.Fewer}
	if slices.Min(small) < 0 || slices.Max(small) > maxPadding {
		return false
	}
	return 0 < b.Total[0] && b.Total[0] <= b.Total[1] && b.Total[1] <= mostItems
}

// listBatchings returns the rules that are tried for a multiple of the batch size, the likeliest first.
func listBatchings(times, over int) (rules []batching) {
	for _, dropLast := range []bool{false, true} {
		for _, b := range []batching{
			{Source: fixedData},
			{Source: dividedData},
			{Source: dividedData, Fewer: 1},
			{Source: dividedData, Longer: 1},
			{Source: windowedData},
			{Source: fixedData, AlongLength: true},
			{Source: dividedData, AlongLength: true},
			{Source: dividedData, AlongLength: true, Fewer: 1},
		} {
			b.Times = times
			b.Over = over
			b.DropLast = dropLast
			b.Total = [2]int{1, mostItems}
			if !b.AlongLength || times == over {
				rules = append(rules, b)
			}
		}
	}
	return rules
}

// findBatchings returns the rules that explain a pass in all recordings. They agree on the size of a full step.
func findBatchings(passes []passSeen) (found []batching) {
	for _, multiple := range [][2]int{{1, 1}, {2, 1}, {3, 1}, {4, 1}, {8, 1}, {3, 2}, {1, 2}, {1, 4}} {
		for _, b := range listBatchings(multiple[0], multiple[1]) {
			if !slices.ContainsFunc(passes, func(seen passSeen) bool { return !b.narrow(seen) }) {
				found = append(found, b)
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return found
}

// listPlans returns the different passes that the rules allow at an input size, the likeliest first.
func listPlans(rules []batching, c cell) (plans []passPlan) {
	for _, b := range rules {
		for _, total := range b.Total {
			if p := b.plan(c, total); !slices.Contains(plans, p) {
				plans = append(plans, p)
			}
		}
	}
	return plans
}
