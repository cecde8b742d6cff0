package family

import (
	"fmt"
	"slices"
)

// dataPass is one pass of a job over a data set, such as an epoch or a validation.
type dataPass struct {
	// Loop numbers the job's different loops. The epochs of a training share one.
	Loop int `json:"loop"`
	// Rules are those that explain all recordings, the likeliest first.
	Rules []batching `json:"rules"`
	// Period is the same for all passes of a loop.
	Period period `json:"period,omitzero"`
}

// mostPasses bounds the passes of a job, and mostEpochs those that are sought in a row of equal steps.
const mostPasses, mostEpochs = 1 << 10, 32

// fewestSteps is how many steps each of several epochs must have in some run. Two or one might be layers
// whose kernels differ with the batch size.
const fewestSteps = 3

var errNoPasses = fmt.Errorf("%w: the steps do not go through a data set in batches", ErrSequencesDiffer)

func (s stepStart) sumSizes() (sum int64) {
	for _, size := range s.sizes {
		sum += size
	}
	return sum
}

// shareOf returns a step's size relative to a larger one: the factor by which most of its first tensors are smaller.
func (s stepStart) shareOf(full stepStart) float64 {
	var shares []float64
	for i, size := range s.sizes {
		if size < full.sizes[i] {
			shares = append(shares, float64(size)/float64(full.sizes[i]))
		}
	}
	slices.Sort(shares)
	best := 1.0
	counts := countEqual(shares)
	for _, share := range shares {
		if counts[share] >= counts[best] {
			best = share
		}
	}
	return best
}

// splitPasses returns the steps of each pass. A pass ends with its loop or with a smaller step, so two passes
// without a smaller step look like one.
func splitPasses(starts []stepStart) (passes [][]stepStart) {
	first := 0
	for i, s := range starts {
		size := s.sumSizes()
		isLast := i+1 == len(starts) || starts[i+1].loop != s.loop || starts[i+1].sumSizes() > size
		if isLast || size < starts[first].sumSizes() {
			passes = append(passes, starts[first:i+1])
			first = i + 1
		}
	}
	return passes
}

// findPasses returns the passes of a job. It learns them from the runs in which most can be told apart.
func findPasses(runs []specimen, starts [][]stepStart) (passes []dataPass, _ error) {
	split := make([][][]stepStart, len(runs))
	var clearest [][]stepStart
	for i := range runs {
		split[i] = splitPasses(starts[i])
		if len(split[i]) > len(clearest) {
			clearest = split[i]
		}
	}
	for n, example := range clearest {
		var seen []passSeen
		for i, r := range runs {
			if len(split[i]) == len(clearest) {
				steps := split[i][n]
				seen = append(seen, passSeen{r.cell, len(steps), steps[len(steps)-1].shareOf(steps[0])})
			}
		}
		rules, epochs := findEpochs(seen)
		if epochs == 0 {
			return nil, errNoPasses
		}
		passes = append(passes, slices.Repeat([]dataPass{{Loop: example[0].loop, Rules: rules}}, epochs)...)
	}
	if len(passes) == 0 || len(passes) > mostPasses {
		return nil, errNoPasses
	}
	return passes, nil
}

// findEpochs returns the rules of a row of steps, and how many passes it consists of; 0 if no rule explains it.
func findEpochs(seen []passSeen) (rules []batching, epochs int) {
	most := slices.MaxFunc(seen, func(a, b passSeen) int { return a.steps - b.steps }).steps
	for epochs = 1; epochs <= max(1, min(mostEpochs, most/fewestSteps)); epochs++ {
		var each []passSeen
		for _, s := range seen {
			if epochs == 1 || (s.steps%epochs == 0 && s.lastShare == 1) {
				each = append(each, passSeen{s.cell, s.steps / epochs, s.lastShare})
			}
		}
		if len(each) < len(seen) {
			continue
		}
		rules = findBatchings(each)
		if len(rules) > 0 {
			return rules, epochs
		}
	}
	return nil, 0
}

// planRecorded returns the plan of each pass of a recording, or an error if the rules do not lead to its steps.
func planRecorded(passes []dataPass, c cell, starts []stepStart) (plans []passPlan, _ error) {
	for _, pass := range passes {
		options := listPlans(pass.Rules, c)
		i := slices.IndexFunc(options, func(p passPlan) bool { return p.describes(starts, pass.Loop) })
		if i < 0 {
			return nil, errNoPasses
		}
		plans = append(plans, options[i])
		starts = starts[options[i].steps:]
	}
	if len(starts) > 0 {
		return nil, errNoPasses
	}
	return plans, nil
}

// describes reports whether the steps begin with this pass.
func (p passPlan) describes(starts []stepStart, loop int) bool {
	if p.steps > len(starts) {
		return false
	}
	for i, s := range starts[:p.steps] {
		isSmaller := s.sumSizes() < starts[0].sumSizes()
		if s.loop != loop || isSmaller != (p.cellOf(i) != p.cellOf(0)) {
			return false
		}
	}
	return true
}
