// Package phasefit describes a job's peak as the largest of a few sums, one for each phase of a run that is the peak at
// some size. It explains memory and sets no limits; package envelope does that. It does no I/O and draws no random
// numbers.
//
// Finding the best such sums is hard in general, so it alternates between two easy steps, as Magnani and Boyd do in
// "Convex piecewise-linear fitting": fit each sum to its samples, and give each sample to the sum that is largest
// there. Errors count relative to the peak, and no term is negative.
//
// Start reading at Fit, then search.go.
package phasefit

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// Tolerance is the error within which a fit needs no further phase.
	Tolerance = 0.02
	// OverheadTolerance is the share by which a job's fixed overhead may be uncertain.
	OverheadTolerance = 0.05

	mostPhases = 3
	// samplesPerPhase is how many samples it takes to justify a phase.
	samplesPerPhase = 4
	// negligibleError is an error that is not worth another term.
	negligibleError = 0.0002
	// errorForBrevity is the same for a fit of several phases, which is hard to read with many terms.
	errorForBrevity = 0.005
	// clearlyLess is the share of an error that a less simple fit must stay below to be preferred.
	clearlyLess = 0.8
	// leastSpan is the ratio of input sizes from which they show what does not grow. Over less, a tensor that is padded
	// may keep its size.
	leastSpan = 1.5
	// fewestWithoutModel is how many sizes it takes to tell overhead from activations without a memory model: twice as
	// many as a usual sum has terms.
	fewestWithoutModel = 8
)

// Sample is the peak of a job's tensors at one size.
type Sample struct {
	SeqLen, Batch int
	// Bytes is above 0.
	Bytes proto.Bytes
	// Fixed is the part of Bytes that does not grow with the input. It is 0 unless a memory model gave the sample.
	Fixed proto.Bytes
	// IsGuess says that no run had this size, and that the memory model only estimates some tensors.
	IsGuess bool
	// PhaseName says what the job does at the peak, if that is known.
	PhaseName string
}

// Job is what a fit is made from.
type Job struct {
	// Samples has at least one size, and each size once.
	Samples []Sample
	// Weights and Context are 0 if they were not measured.
	Weights, Context proto.Bytes
}

// Fit returns the fit with the fewest phases that is within Tolerance of the samples, or else the closest one. It also
// reports whether the samples tell the fixed overhead from the activations.
func Fit(job Job) (fit proto.Fit, tellsOverhead bool) {
	job.Samples = slices.SortedFunc(slices.Values(job.Samples), func(a, b Sample) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), a.Batch-b.Batch, a.SeqLen-b.SeqLen)
	})
	best := choosePhases(job, rules{})
	if best.err > Tolerance && slices.ContainsFunc(job.Samples, func(s Sample) bool { return s.IsGuess }) {
		if sceptical := choosePhases(job, rules{doubtsGuesses: true}); sceptical.isWorthMoreThan(best) {
			best = sceptical
		}
	}
	allowed := best.allowedError()
	best = best.dropTerms(allowed)
	return best.describe(), best.tellsOverhead(allowed)
}

// choosePhases first holds each constant to the memory that is known not to grow. A sum with a free constant can follow
// two phases closely, but would misstate the overhead of both.
func choosePhases(job Job, r rules) (best candidate) {
	most := min(max(len(job.Samples)/samplesPerPhase, 1), mostPhases)
	goal := Tolerance
	if r.doubtsGuesses { // otherwise the guesses that are left out could be a whole phase
		goal /= 2
	}
	best.err = math.Inf(1)
	for _, r.constants = range listConstantRules(job) {
		for phases := 1; phases <= most && best.err > goal; phases++ {
			if found := searchWithSteps(job, r, phases); found.isWorthMoreThan(best) {
				best = found
			}
		}
		if best.err <= Tolerance || !job.hasModel() { // without a model, no constant was held
			break
		}
	}
	return best
}

// isWorthMoreThan reports whether a candidate is so much closer than a simpler one that it should replace it.
func (c candidate) isWorthMoreThan(simpler candidate) bool {
	return c.err < clearlyLess*simpler.err || (c.err <= Tolerance && simpler.err > Tolerance)
}

// allowedError returns the error that the candidate may have with fewer terms.
func (c candidate) allowedError() float64 {
	allowed := max(c.err/clearlyLess, negligibleError)
	if len(c.sums) > 1 {
		allowed = max(allowed, errorForBrevity)
	}
	if c.err <= Tolerance {
		return min(allowed, Tolerance)
	}
	return allowed
}

func (j Job) hasModel() bool {
	return slices.ContainsFunc(j.Samples, func(s Sample) bool { return s.Fixed > 0 })
}

// PeaksWhileLoading reports whether the job has its peak before it does any work, at some size.
func (j Job) PeaksWhileLoading() bool {
	return slices.ContainsFunc(j.Samples, func(s Sample) bool { return s.PhaseName == loading })
}

func (j Job) lengths() []int {
	return lists.Distinct(j.Samples, func(s Sample) int { return s.SeqLen })
}

func (j Job) batches() []int { return lists.Distinct(j.Samples, func(s Sample) int { return s.Batch }) }

// tellsOverhead reports whether the fixed memory can be believed. Without a memory model, all sums that fit the
// smallest sizes about as well must agree on it.
func (c candidate) tellsOverhead(allowed float64) bool {
	inputs := lists.Map(c.Samples, func(s Sample) float64 { return float64(s.SeqLen) * float64(s.Batch) })
	if slices.Max(inputs) < leastSpan*slices.Min(inputs) {
		return false
	}
	if c.hasModel() {
		return !c.takesLoadingForOverhead()
	}
	if len(c.Samples) < fewestWithoutModel {
		return false
	}
	// It is the phase of the smallest size, which may be a guess that was left out.
	phase := c.owners[slices.IndexFunc(c.owners, func(owner int) bool { return owner != leftOut })]
	fixed := c.sums[phase][0]
	overhead := fixed - c.leastFixed + float64(c.Context)
	for _, other := range c.listAlternatives(phase, allowed) {
		if math.Abs(other.sums[phase][0]-fixed) > OverheadTolerance*overhead {
			return false
		}
	}
	return true
}

// takesLoadingForOverhead reports whether a single sum owes its constant to memory that the job holds only while it
// loads. The activations then grow unseen below that peak.
func (c candidate) takesLoadingForOverhead() bool {
	if len(c.sums) > 1 || !c.PeaksWhileLoading() {
		return false
	}
	fixedAtWork := 0.0
	for _, s := range c.Samples {
		if s.PhaseName != loading {
			fixedAtWork = max(fixedAtWork, float64(s.Fixed))
		}
	}
	overhead := max(0, fixedAtWork-c.leastFixed) + float64(c.Context)
	return c.sums[0][0] > fixedAtWork+OverheadTolerance*overhead
}

// describe returns the phases in the order in which they become the peak.
func (c candidate) describe() proto.Fit {
	lengths := c.lengths()
	batches := c.batches()
	fit := proto.Fit{
		Weights:  c.Weights,
		RunsOnly: !c.hasModel() || c.doubtsGuesses,
		Domain: proto.Domain{
			SeqLen: proto.Range{slices.Min(lengths), slices.Max(lengths)},
			Batch:  proto.Range{slices.Min(batches), slices.Max(batches)},
		},
	}
	for _, owned := range lists.Group(c.owners, func(phase int) int { return phase }) {
		if phase := owned[0]; phase != leftOut {
			fit.Phases = append(fit.Phases, proto.Phase{Name: c.findName(phase), Terms: c.listTerms(phase)})
		}
	}
	for i, s := range c.Samples {
		if c.owners[i] != leftOut {
			bytes, _ := fit.Peak(s.SeqLen, s.Batch)
			fit.MaxError = max(fit.MaxError, math.Abs(bytes/float64(s.Bytes)-1))
		}
	}
	const grain = 1e6
	fit.MaxError = math.Ceil(fit.MaxError*grain) / grain
	return fit
}

// listTerms returns the constant and then the terms that are not 0, by rising power.
func (c candidate) listTerms(phase int) (terms []proto.PhaseTerm) {
	for i, term := range c.variables {
		term.Bytes = c.sums[phase][i]
		switch {
		case term.IsConstant():
			term.Bytes = math.Round(term.Bytes)
		case term.Bytes == 0:
			continue
		}
		terms = append(terms, term)
	}
	slices.SortStableFunc(terms, func(a, b proto.PhaseTerm) int {
		return cmp.Or(a.LengthPower-b.LengthPower, a.BatchPower-b.BatchPower)
	})
	return terms
}

// findName returns the name that most samples of a phase have, or "".
func (c candidate) findName(phase int) string {
	members := membersOf(c.owners, phase)
	for _, named := range lists.Group(members, func(i int) string { return c.Samples[i].PhaseName }) {
		if 2*len(named) > len(members) {
			return c.Samples[named[0]].PhaseName
		}
	}
	return ""
}
