package remedy

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/largest"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// FindLargest returns the largest sequence length that fits a memory limit or, if the question has no batch size, the
// largest batch size. A limit of 0 means the whole GPU. On request, it suggests changes that allow a larger size.
func (a Finder) FindLargest(q answer.Question, limit proto.Bytes) (out answer.Largest, err error) {
	a.builtInFlags = listBuiltInFlags(q)
	if limit == 0 {
		if !q.LimitsProcess() {
			q.Kind = proto.QuotaDevice // the GPU must also hold the CUDA context, so count all of its memory
		}
		if limit, err = a.Source.UsableMemory(q); err != nil {
			return out, err
		}
	}
	if out, err = largest.Find(a.Source, q, largest.AxisOf(q), limit); !q.Advise || err != nil && !answer.IsRefusal(err, answer.NothingFits) {
		return out, err
	}
	j := answer.Job{Question: a.Source.WithOrigin(q)}
	asked := out.At.Asked
	advice := &out.At.Advice
	if err != nil {
		asked = answer.Asked{Subject: q.Subject, Origin: j.Origin}
	}
	try := a.tryChanges(j, limit)
	single, combined := a.listRemedies(j, asked)
	if advice.Remedies = chooseRemedy(append(single, combined...), leastGain(out), try); advice.Remedies == nil || out.LimitedBy == "domain" {
		if borrowed := a.borrowLarger(q, asked, limit, out); borrowed != nil {
			advice.Remedies = borrowed
		}
	}
	if err != nil {
		axis := "length"
		if q.Batch == 0 {
			axis = "batch"
		}
		for _, alt := range advice.Remedies {
			const form = "; with a change, the largest %s is %s (%s)"
			err = answer.AddToRefusal(err, fmt.Sprintf(form, axis, alt.Describe(), alt.Flags))
		}
		if advice.Remedies == nil {
			err = answer.AddToRefusal(err, a.suggestCard(j, asked))
		}
		return answer.Largest{}, err
	}
	for _, c := range a.listOtherLoadings(j, asked) {
		alt, err := try(1, c)
		if alt.TimeRatio, alt.TooLarge = 0, answer.IsRefusal(err, answer.NothingFits); err == nil || alt.TooLarge {
			advice.OtherLoadings = append(advice.OtherLoadings, alt)
		}
	}
	if advice.OtherLoadings == nil { // no other way of loading the model was measured, so estimate them at this size
		j.SeqLen, j.Batch = out.At.SeqLen, out.At.Batch
		advice.OtherLoadings = a.compareLoadings(j, out.At)
	}
	return out, nil
}

// leastGain returns the length or batch size that a change must allow to be worth suggesting: over 10 % more than now.
func leastGain(l answer.Largest) int { return l.Value*11/10 + 1 }

// tryChanges returns a function that applies changes to a job and finds the largest length or batch size that then fits
// the memory limit. That function may give up on sizes below its first argument.
func (a Finder) tryChanges(j answer.Job, limit proto.Bytes) func(least int, changes ...change) (answer.Alternative, error) {
	return func(least int, changes ...change) (answer.Alternative, error) {
		q := apply(j, changes...).Question
		other, err := largest.Estimate(a.Source, q, limit, least)
		at := j
		at.SeqLen, at.Batch = other.At.SeqLen, other.At.Batch
		alt := newRemedy(at, changes, other.At)
		alt.Value, alt.Estimated = other.Value, a.Source.Model(q) != nil
		return alt, err
	}
}

// chooseRemedy returns the first suggestion that allows at least the given length or batch size, if any. If that
// suggestion is expandable segments, the following suggestion wins when it allows a larger size and runs at least as fast.
func chooseRemedy(candidates [][]change, least int, try func(int, ...change) (answer.Alternative, error)) []answer.Alternative {
	for i, changes := range candidates {
		alt, err := try(least, changes...)
		if err != nil || alt.Value < least {
			continue
		}
		if alt.Change == expandableSegments && i+1 < len(candidates) {
			if next, err := try(alt.Value+1, candidates[i+1]...); err == nil && next.Value > alt.Value && next.TimeRatio <= alt.TimeRatio {
				alt = next
			}
		}
		return []answer.Alternative{alt}
	}
	return nil
}

// suggestCard returns the end of the error message for a job that no change can make fit. The text names the GPU sizes
// that hold the smallest input. It is empty when a fleet was asked, as that error names the sizes already.
func (a Finder) suggestCard(j answer.Job, asked answer.Asked) string {
	if a.Source.Model(j.Question) == nil {
		return ""
	}
	j.SeqLen, j.Batch = max(1, j.SeqLen), max(1, j.Batch)
	with := ""
	if _, combined := a.listRemedies(j, asked); j.SeqLen > 1 && len(combined) > 0 {
		all := combined[len(combined)-1]
		j, with = apply(j, all...), " with "+describeChanges(all).Flags
	}
	r, err := a.recommendJob(j)
	if err != nil {
		return ""
	}
	return "; no setting saves enough: it fits " + r.DescribeFittingCards() + with
}
