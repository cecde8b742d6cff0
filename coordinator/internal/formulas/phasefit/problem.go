package phasefit

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// highestPower is that of attention over an image's patches, if the length is the image's side.
	highestPower = 4
	// doubtedShare is how many of a memory model's guesses may be wrong. One that has mistaken a workspace for a tensor
	// can be wrong at all lengths of a batch size.
	doubtedShare = 1.0 / 3
	// leftOut is the owner of a guess that is taken to be wrong.
	leftOut = -1
)

// constantRule says how a sum's constant may compare with the fixed memory of its samples.
type constantRule int

const (
	anyConstant constantRule = iota
	atLeastFixed
	withinFixed
)

// listConstantRules returns the rules in the order in which they are tried. In a sweep of one batch size, the constant
// may have to include memory that grows with the batch size alone.
func listConstantRules(job Job) []constantRule {
	if len(job.batches()) == 1 {
		return []constantRule{withinFixed, atLeastFixed, anyConstant}
	}
	return []constantRule{withinFixed, anyConstant}
}

// rules say how far the memory model is believed.
type rules struct {
	constants constantRule
	// doubtsGuesses leaves out the guesses that agree least, so that they cannot pull the fit away from the runs.
	doubtsGuesses bool
}

// problem is a job with the terms that its sums may have.
type problem struct {
	Job
	rules

	// variables are the terms, with 1 for their bytes. The constant comes first, and the likelier ones next.
	variables []proto.PhaseTerm
	// rows has, for each sample, the value of each variable divided by the peak. A perfect sum gives 1.
	rows [][]float64
	// leastFixed is the weights, if every phase holds them.
	leastFixed float64
}

// newProblem returns the problem in which the length counts in steps. A step of 0 is none.
func newProblem(job Job, r rules, step int) *problem {
	p := &problem{Job: job, rules: r, variables: listVariables(job, step)}
	for _, s := range job.Samples {
		p.rows = append(p.rows, lists.Map(p.variables, func(v proto.PhaseTerm) float64 {
			return v.At(s.SeqLen, s.Batch) / float64(s.Bytes)
		}))
	}
	// A buffer that grows with the length is among the weights, so they may be a little more than what stays fixed.
	lacksWeights := func(s Sample) bool {
		return (1+Tolerance)*float64(cmp.Or(s.Fixed, s.Bytes)) < float64(job.Weights)
	}
	if !slices.ContainsFunc(job.Samples, lacksWeights) {
		p.leastFixed = float64(job.Weights)
	}
	return p
}

// listVariables returns the constant and the terms that differ between the samples. Any other, such as the batch size
// in a sweep of only one, would be a second constant, which nothing holds to the fixed memory.
func listVariables(job Job, step int) []proto.PhaseTerm {
	first := job.Samples[0]
	varies := func(term proto.PhaseTerm) bool {
		atFirst := term.At(first.SeqLen, first.Batch)
		return slices.ContainsFunc(job.Samples, func(s Sample) bool { return term.At(s.SeqLen, s.Batch) != atFirst })
	}
	constant := proto.PhaseTerm{Bytes: 1}
	return append([]proto.PhaseTerm{constant}, lists.Keep(listGrowingTerms(job, step), varies)...)
}

func listGrowingTerms(job Job, step int) (variables []proto.PhaseTerm) {
	batchAlone := proto.PhaseTerm{Bytes: 1, BatchPower: 1}
	if len(job.lengths()) == 1 {
		return []proto.PhaseTerm{batchAlone}
	}
	add := func(batchPower, highest, step int) {
		for power := 1; power <= highest; power++ {
			term := proto.PhaseTerm{Bytes: 1, BatchPower: batchPower, LengthPower: power, LengthStep: step}
			variables = append(variables, term)
		}
	}
	add(1, highestPower, step)
	variables = append(variables, batchAlone)
	if step > 0 { // the input itself, such as an image, has every length
		add(1, 2, 0)
	}
	if len(job.batches()) > 1 { // all inputs of a batch may share a mask, or take turns in a chunk
		add(0, 2, step)
	}
	return variables
}

// sumFitter fits one sum to some samples.
type sumFitter struct {
	equations
	// least and most bound the constant.
	least, most float64
}

// newSumFitter takes the indexes of the samples.
func (p *problem) newSumFitter(members []int) sumFitter {
	f := sumFitter{equations: newEquations(len(p.variables)), least: p.leastFixed, most: math.Inf(1)}
	var fixed []float64
	for _, i := range members {
		f.add(p.rows[i])
		if p.constants != anyConstant && p.Samples[i].Fixed > 0 {
			fixed = append(fixed, float64(p.Samples[i].Fixed))
		}
	}
	if len(fixed) > 0 {
		f.least = max(f.least, slices.Min(fixed))
	}
	if len(fixed) > 0 && p.constants == withinFixed {
		f.most = max(f.least, slices.Max(fixed))
	}
	return f
}

// fit returns the bytes of each variable. Apart from the constant, only those in growing may be above 0.
func (f sumFitter) fit(growing []int) []float64 {
	if f.least < f.most {
		sum := f.without(0, f.least).solveNonNegative(append([]int{0}, growing...))
		sum[0] += f.least
		if sum[0] <= f.most {
			return sum
		}
	}
	sum := f.without(0, f.most).solveNonNegative(growing)
	sum[0] = f.most
	return sum
}

// candidate is one sum for each phase, and how well their largest fits.
type candidate struct {
	*problem

	sums [][]float64
	// owners has, for each sample, the phase that is largest there, or leftOut.
	owners []int
	// err is the worst relative error, and squares the sum of the squares of all.
	err, squares float64
}

func (p *problem) judge(sums [][]float64) candidate {
	c := candidate{problem: p, sums: sums, owners: make([]int, len(p.rows))}
	misses := make([]float64, len(p.rows))
	for i, row := range p.rows {
		largest := 0.0
		for phase, sum := range sums {
			if value := dot(row, sum); value > largest {
				largest = value
				c.owners[i] = phase
			}
		}
		misses[i] = math.Abs(largest - 1)
	}
	limit := p.findLargestBelievedMiss(misses)
	for i, miss := range misses {
		if p.Samples[i].IsGuess && miss > limit {
			c.owners[i] = leftOut
			continue
		}
		c.err = max(c.err, miss)
		c.squares += miss * miss
	}
	return c
}

// findLargestBelievedMiss returns the error beyond which a guess is left out. misses has that of each sample.
func (p *problem) findLargestBelievedMiss(misses []float64) float64 {
	if !p.doubtsGuesses {
		return math.Inf(1)
	}
	var ofGuesses []float64
	for i, miss := range misses {
		if p.Samples[i].IsGuess {
			ofGuesses = append(ofGuesses, miss)
		}
	}
	slices.Sort(ofGuesses)
	doubted := int(doubtedShare * float64(len(ofGuesses)))
	return ofGuesses[len(ofGuesses)-1-doubted]
}

// fitPhases fits a sum with all variables to each phase that owns a sample.
func (p *problem) fitPhases(owners []int) candidate {
	var growing []int
	for i := 1; i < len(p.variables); i++ {
		growing = append(growing, i)
	}
	var sums [][]float64
	for phase := range mostPhases {
		if members := membersOf(owners, phase); len(members) > 0 {
			sums = append(sums, p.newSumFitter(members).fit(growing))
		}
	}
	return p.judge(sums)
}

func membersOf(owners []int, phase int) (members []int) {
	for i, owner := range owners {
		if owner == phase {
			members = append(members, i)
		}
	}
	return members
}
