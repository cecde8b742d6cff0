package phasefit

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostRounds bounds the alternation, which can go in circles.
	mostRounds = 12
	// fewestLengthsForSteps is how many lengths a phase needs to tell a step from chance.
	fewestLengthsForSteps = 10
	// stepGain is the share of the error that a step may leave.
	stepGain = 0.5
)

// searchWithSteps returns the best sums that it finds, with the length in steps if that is much closer.
func searchWithSteps(job Job, r rules, phases int) candidate {
	plain := newProblem(job, r, 0).search(phases)
	if plain.err <= negligibleError || len(job.lengths()) < fewestLengthsForSteps {
		return plain
	}
	trials := lists.Map(listSteps(), func(step int) candidate {
		return newProblem(job, r, step).fitPhases(plain.owners)
	})
	likeliest := slices.MinFunc(trials, func(a, b candidate) int { return cmp.Compare(a.squares, b.squares) })
	stepped := slices.MinFunc([]candidate{likeliest.refine(plain.owners), likeliest.search(phases)}, compareErrors)
	if stepped.err < stepGain*plain.err && stepped.showsSteps() {
		return stepped
	}
	return plain
}

// showsSteps reports whether a phase that needs steps is the peak at enough lengths. Otherwise some step can always be
// found that reaches a few high samples, and passes between the others.
func (c candidate) showsSteps() bool {
	c = c.dropTerms(c.allowedError())
	hasStep := func(term proto.PhaseTerm) bool { return term.LengthStep > 0 }
	for phase := range c.sums {
		lengths := lists.Distinct(membersOf(c.owners, phase), func(i int) int { return c.Samples[i].SeqLen })
		if len(lengths) >= fewestLengthsForSteps && slices.ContainsFunc(c.listTerms(phase), hasStep) {
			return true
		}
	}
	return false
}

// listSteps returns the sizes of patches, strides and blocks that are tried.
func listSteps() (steps []int) {
	for step := 2; step <= 64; step++ {
		steps = append(steps, step)
	}
	return append(steps, 128, 256, 512)
}

func compareErrors(a, b candidate) int { return cmp.Compare(a.err, b.err) }

// search refines several starts, because each may end in a local optimum.
func (p *problem) search(phases int) candidate {
	best := candidate{err: math.Inf(1)}
	for _, owners := range p.listStarts(phases) {
		if found := p.refine(owners); found.err < best.err {
			best = found
		}
		if best.err <= negligibleError {
			break
		}
	}
	return best
}

// refine alternates between fitting the phases and giving each sample to the largest. It returns the best round.
func (p *problem) refine(owners []int) candidate {
	best := candidate{err: math.Inf(1)}
	for range mostRounds {
		found := p.fitPhases(owners)
		if found.err < best.err {
			best = found
		}
		if slices.Equal(found.owners, owners) {
			break
		}
		owners = found.owners
	}
	return best
}

// listStarts returns ways to divide the samples into phases. Each sorts them by a property and cuts the row.
func (p *problem) listStarts(phases int) (starts [][]int) {
	if phases == 1 {
		return [][]int{make([]int, len(p.Samples))}
	}
	for _, property := range []func(Sample) int64{
		func(s Sample) int64 { return int64(s.Fixed) },
		func(s Sample) int64 { return int64(s.Bytes) },
		func(s Sample) int64 { return int64(s.SeqLen) },
		func(s Sample) int64 { return int64(s.Batch) },
	} {
		values := lists.Map(p.Samples, property)
		for _, cuts := range listCuts(lists.Distinct(p.Samples, property), phases) {
			starts = append(starts, lists.Map(values, func(value int64) int {
				owner, _ := slices.BinarySearch(cuts, value)
				return owner
			}))
		}
	}
	return starts
}

// listCuts returns ways to cut sorted values into two or three parts. A cut is the last value of its part.
func listCuts(values []int64, parts int) (cuts [][]int64) {
	if len(values) < parts {
		return nil
	}
	var places []int64
	for _, share := range []float64{0.05, 0.25, 0.5, 0.75, 0.95} {
		places = lists.AddNew(places, values[int(share*float64(len(values)-1))])
	}
	for i, first := range places {
		if parts == 2 {
			cuts = append(cuts, []int64{first})
			continue
		}
		for _, second := range places[i+1:] {
			cuts = append(cuts, []int64{first, second})
		}
	}
	return cuts
}
