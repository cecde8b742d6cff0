package remedy

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// listOtherLoadings returns one change for each way of loading ESMFold that the job does not use.
func (a Finder) listOtherLoadings(j answer.Job, asked answer.Asked) (out []change) {
	for i, mode := range esmfold.LoadModes() {
		if own := esmfold.LoadModeOf(asked); own >= 0 && i != own {
			out = append(out, a.switchLoading(j, mode, asked))
		}
	}
	return out
}

// compareLoadings returns the memory that the job needs with each other way of loading ESMFold. Between 16 bits and
// float32 only the weights differ, so a job with many inputs is estimated from its longest input. Casting on the GPU
// leaves free blocks that the inputs reuse, so that case is simulated in full.
func (a Finder) compareLoadings(j answer.Job, r answer.Recommendation) (out []answer.Alternative) {
	if j.Lengths != nil && r.OverCard() && esmfold.LoadModeOf(r.Asked) == 0 {
		return nil // the other ways of loading need even more memory
	}
	for _, c := range a.listOtherLoadings(j, r.Asked) {
		alt, changed := describeChanges([]change{c}), apply(j, c)
		if j.Lengths == nil || r.Params["convert"] == "gpu" || changed.Params["convert"] == "gpu" {
			if other, err := a.recommendJob(changed); err == nil {
				alt.MeasureCommand = a.findMeasureCommand(changed, other)
				out = append(out, withAmounts(alt, other))
				continue
			}
		}
		more, ok := a.diffLoading(j, r, c)
		if !ok {
			continue
		}
		if esmfold.LoadModeOf(r.Asked) == 0 && more.AllocatorCap < 0 {
			more = answer.Needs{} // the default loading needs least, so an estimated saving is only noise
		}
		if !a.Source.Knows(changed.Question) {
			// The fleet has not measured this loading, so point to the built-in data.
			alt.Flags += " " + a.builtInFlags
		}
		alt = withAmounts(alt, r)
		alt.Needs = answer.Needs{Reserve: r.Reserve + more.Reserve, AllocatorCap: r.AllocatorCap + more.AllocatorCap}
		alt.Boundary += cmp.Or(more.AllocatorCap, more.Reserve)
		alt.Estimated = true
		alt.TooLarge = r.CardTotal > 0 && alt.Reserve > r.CardTotal
		out = append(out, alt)
	}
	return out
}

// diffLoading returns how much more memory the job's longest input needs when the model is loaded differently. If the
// fleet has not measured that loading, the built-in memory models estimate the difference.
func (a Finder) diffLoading(j answer.Job, r answer.Recommendation, c change) (more answer.Needs, ok bool) {
	own, errOwn := a.recommendLongest(j)
	if other, err := a.recommendLongest(apply(j, c)); errOwn == nil && err == nil {
		return answer.Needs{
			Reserve:      other.Reserve - own.Reserve,
			AllocatorCap: other.AllocatorCap - own.AllocatorCap,
		}, true
	}
	if r.Reserve == 0 || r.AllocatorCap == 0 {
		return answer.Needs{}, false
	}
	j.SeqLen, j.Subject = r.SeqLen, r.Subject
	before := a.Source.EstimateBoundary(j.Question)
	after := a.Source.EstimateBoundary(apply(j, c).Question)
	if before == 0 || after == 0 {
		return answer.Needs{}, false
	}
	diff := (after - before) / proto.MiB
	diff = (diff + sizing.Script.ShareOf(diff)) * proto.MiB
	return answer.Needs{Reserve: diff, AllocatorCap: diff}, true
}

// switchLoading returns the change that loads ESMFold differently. It suggests bfloat16 in place of float16 if the
// fleet has measured only bfloat16, since both take the same memory.
func (a Finder) switchLoading(j answer.Job, m esmfold.LoadMode, now answer.Asked) change {
	if m.Stem == "float16" {
		other := m
		other.Stem = "bfloat16"
		swept := func(m esmfold.LoadMode) bool {
			return a.Source.Knows(apply(j, loadAs(m, now)).Question)
		}
		if !swept(m) && swept(other) {
			m = other
		}
	}
	return loadAs(m, now)
}

func loadAs(m esmfold.LoadMode, now answer.Asked) change {
	flags := "--param stem=" + m.Stem
	if m.Convert == "gpu" || now.Params["convert"] == "gpu" {
		flags += " --param convert=" + m.Convert
	}
	return change{m.Name, m.Python, flags, func(j *answer.Job) { j.Params["stem"], j.Params["convert"] = m.Stem, m.Convert }}
}
