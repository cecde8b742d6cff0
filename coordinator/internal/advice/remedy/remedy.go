// Package remedy suggests changes that make a job fit its card or save memory, such as chunks, smaller batches or
// another way of loading the model. It asks package recommend about each changed job.
//
// Start reading at Finder.Answer, then listRemedies.
package remedy

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/measuring"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/proto"
)

// Finder recommends memory limits and, on request, suggests changes to the job that save memory.
type Finder struct {
	Source *recommend.Source
	// Fallback, if set, opens the built-in measurements, for suggestions that the fleet has not measured.
	Fallback func() (*recommend.Source, error)

	options models.Options
	// builtInFlags are the fleetctl flags that repeat the user's request against the built-in measurements.
	builtInFlags string
}

// Answer returns the quota for a job with one or many inputs. Every error is a *answer.Refusal.
func (a Finder) Answer(j answer.Job) (answer.Recommendation, error) {
	a.options.OneBatchSize, a.builtInFlags = j.Lengths == nil && j.Batch > 1, listBuiltInFlags(j.Question)
	a.options.SkipNoRetry = a.options.SkipNoRetry || j.SkipNoRetry
	r, err := a.recommendJob(j)
	if err != nil {
		return r, a.measuring().AddToRefusal(j, err)
	}

	r.Advice.Measure = a.measuring().Advise(j, r)
	if j.Advise {
		own := j
		own.Origin, a.options.SkipNoRetry = r.Origin, true
		r.Advice.OtherLoadings, r.Advice.Remedies = a.compareLoadings(own, r), a.findRemedies(own, r)
		a.borrowRemedy(j, &r)
	}
	return r, nil
}

func (a Finder) measuring() measuring.Adviser {
	return measuring.Adviser{Source: a.Source, Options: a.options}
}

// findMeasureCommand returns the MeasureCommand of a changed job with an answer.
func (a Finder) findMeasureCommand(changed answer.Job, r answer.Recommendation) string {
	changed.Advise = false // a trusted answer needs no run, however much that might save
	if advice := a.measuring().Advise(changed, r); advice != nil {
		return advice.Command
	}
	return ""
}

func (a Finder) recommendJob(j answer.Job) (answer.Recommendation, error) {
	if j.Lengths == nil {
		return a.Source.Recommend(j.Question, a.options)
	}
	return a.Source.RecommendLoop(j, a.options)
}

// recommendLongest sizes only the job's longest input. That is quick, and the whole job needs at least as much memory.
func (a Finder) recommendLongest(j answer.Job) (answer.Recommendation, error) {
	return a.Source.Recommend(longestOf(j), a.options)
}

func longestOf(j answer.Job) answer.Question {
	if j.Lengths != nil {
		j.SeqLen = j.Lengths.Longest()
	}
	return j.Question
}

// mostRemedies limits how many changes are suggested for one job, since each must be simulated.
const mostRemedies = 2

// findRemedies returns the least slowing changes that make a job fit its GPU or, if it fits, save over 10 % of memory.
func (a Finder) findRemedies(j answer.Job, r answer.Recommendation) (out []answer.Alternative) {
	goal := r.Total() / 10 * 9
	if r.OverCard() {
		goal = r.CardTotal
	}
	candidates, combined := a.listRemedies(j, r.Asked)
	singles := len(candidates)
	if r.OverCard() {
		candidates = append(candidates, combined...)
	}
	var closest []change
	least, chunked := r.Total(), false
	for i, changes := range candidates {
		changed := apply(j, changes...)
		if len(out) == mostRemedies || len(out) > 0 && (i >= singles || j.Lengths != nil && changed.ChunkSize > 0) || chunked && changed.ChunkSize != j.ChunkSize {
			continue // limit the work: many inputs with chunking take seconds to simulate
		}
		if i < len(candidates)-1 && a.tensorsExceed(changed, goal) {
			continue
		}
		alone, err := a.recommendLongest(changed)
		if err != nil {
			continue
		}
		if alone.Total() <= least {
			closest, least = changes, alone.Total()
		}
		if alone.Total() > goal {
			continue
		}
		if other, err := a.recommendJob(changed); err == nil && other.Total() <= goal {
			out = append(out, a.suggest(j, changes, other))
			chunked = chunked || changed.ChunkSize != j.ChunkSize
			if changed.Batch != j.Batch || changed.Loop.MaxTokens != j.Loop.MaxTokens {
				break // this batch size fits, and smaller ones would only be slower
			}
		}
	}
	if len(out) == 0 && r.OverCard() && closest != nil {
		ask := a.recommendJob
		if least > goal {
			ask = a.recommendLongest
		}
		if other, err := ask(apply(j, closest...)); err == nil && other.Total() < r.Total() {
			out = append(out, a.suggest(j, closest, other))
		}
	}
	slices.SortStableFunc(out, func(x, y answer.Alternative) int { return cmp.Compare(max(1, x.TimeRatio), max(1, y.TimeRatio)) })
	return out
}

// tensorsExceed reports whether a built-in workload's tensors and CUDA context alone exceed a memory limit.
func (a Finder) tensorsExceed(j answer.Job, limit proto.Bytes) bool {
	q := longestOf(j)
	m := a.Source.Model(q)
	return m != nil && m.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize)+m.Outside() > limit
}

// suggest is newRemedy with the way to test it.
func (a Finder) suggest(j answer.Job, changes []change, r answer.Recommendation) answer.Alternative {
	alt := newRemedy(j, changes, r)
	alt.MeasureCommand = a.findMeasureCommand(apply(j, changes...), r)
	return alt
}

func newRemedy(j answer.Job, changes []change, r answer.Recommendation) answer.Alternative {
	alt := withAmounts(describeChanges(changes), r)
	alt.Estimated = j.Lengths != nil && r.Stream == nil
	alt.TimeRatio = esmfold.EstimateTimeRatio(j, apply(j, changes...))
	return alt
}

func withAmounts(alt answer.Alternative, r answer.Recommendation) answer.Alternative {
	alt.Needs = r.Needs
	alt.Boundary = r.Boundary
	alt.TooLarge = r.OverCard()
	if r.Margins != nil {
		alt.Margins = &r.Margins
	}
	return alt
}
