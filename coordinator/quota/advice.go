package quota

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Advice is what an answer assumes and, where it was asked for, what else the user could do.
type Advice struct {
	Loading *Loading `json:"loading,omitempty"`
	// OtherLoadings are the same job with its model loaded in the other ways.
	OtherLoadings []Alternative `json:"other_loadings,omitempty"`
	// Remedies, cheapest first, make a job fit that does not, or save over 10 %. If
	// nothing makes it fit, the one that comes closest is listed.
	Remedies []Alternative `json:"remedies,omitempty"`
}

// Alternative is the answer for a changed job.
type Alternative struct {
	Change string `json:"change"`
	// Python is the change to the script, Flags that to the question.
	Python string `json:"python,omitempty"`
	Flags  string `json:"flags"`
	Needs
	// Survive and Margins add up to the quota, as in a Recommendation. The pointer keeps the type comparable.
	Survive proto.Bytes `json:"survive_bytes,omitempty"`
	Margins *[]Margin   `json:"margins,omitempty"`
	// Estimated marks amounts that are derived from the job's longest input alone or from
	// built-in data, and a Value that fits but may be a little below the largest.
	Estimated bool `json:"estimated,omitempty"`
	// TooLarge is whether it needs more than the card has.
	TooLarge bool `json:"too_large,omitempty"`
	// Value is the largest length or batch that fits then, where that was asked.
	Value int `json:"value,omitempty"`
	// TimeRatio is the estimated time with the change over that without; 0 is unknown.
	TimeRatio float64 `json:"time_ratio,omitempty"`
}

func (alt Alternative) withAmountsOf(r Recommendation) Alternative {
	alt.Needs, alt.Survive, alt.TooLarge = r.Needs, r.Survive, r.OverCard()
	if r.Margins != nil {
		alt.Margins = &r.Margins
	}
	return alt
}

// Describe says what the change leads to, like "9876 MiB with chunks of 128, about 2 % slower".
func (alt Alternative) Describe() string {
	if alt.Needs == (Needs{}) {
		return "nothing fits with " + alt.Change
	}
	text := fmt.Sprintf("%d MiB", max(alt.Card, alt.AllocatorCap)/proto.MiB)
	if alt.Value > 0 {
		text = fmt.Sprint(alt.Value)
	}
	if alt.Estimated {
		text = "about " + text
	}
	if alt.TooLarge {
		text += " (does not fit)"
	}
	switch text += " with " + alt.Change; {
	case alt.TimeRatio >= 1.005:
		text += fmt.Sprintf(", about %.0f %% slower", 100*(alt.TimeRatio-1))
	case alt.TimeRatio > 0:
		text += ", about as fast"
	}
	return text
}

// HasFittingRemedy reports whether the job fits its card with one of the remedies.
func (a Advice) HasFittingRemedy() bool {
	return slices.ContainsFunc(a.Remedies, func(alt Alternative) bool { return !alt.TooLarge })
}

// Hint returns the first remedy as the end of a refusal; empty if there is none.
func (a Advice) Hint() string {
	if len(a.Remedies) == 0 {
		return ""
	}
	return fmt.Sprintf("; it would need %s (%s)", a.Remedies[0].Describe(), a.Remedies[0].Flags)
}

// Answer is Recommend or ForLoop, with alternatives if the question asks for them.
func (a Adviser) Answer(j Job) (Recommendation, error) { return remedyFinder{a}.answer(j) }

// remedyFinder adds alternatives to an answer, by asking the adviser about changed jobs.
type remedyFinder struct{ Adviser }

func (a remedyFinder) answer(j Job) (Recommendation, error) {
	j.oneBatch = j.Lengths == nil && j.Batch > 1
	r, err := a.recommendJob(j)
	if err == nil && j.Advise {
		own := j
		own.Origin, a.forAlternative = r.Origin, true
		r.Advice.OtherLoadings, r.Advice.Remedies = a.compareLoadings(own, r), a.findRemedies(own, r)
		a.borrowRemedy(j, &r)
	}
	return r, err
}

func (a remedyFinder) recommendJob(j Job) (Recommendation, error) {
	if j.Lengths == nil {
		return a.Recommend(j.Question)
	}
	return a.ForLoop(j.Question, j.Lengths, j.Loop)
}

// recommendLongest answers for the longest input alone, which is quick, and the least
// that the job needs.
func (a remedyFinder) recommendLongest(j Job) (Recommendation, error) {
	if j.Lengths != nil {
		j.SeqLen = j.Lengths.longest()
	}
	return a.Recommend(j.Question)
}

// total is the reserve, or the quota where that is not known.
func (r Recommendation) total() proto.Bytes { return max(r.Card, r.Quota) }

// listOtherLoadings returns the changes to the other ways of loading.
func (a remedyFinder) listOtherLoadings(j Job, asked Asked) (out []change) {
	for i, mode := range loadModes() {
		if own := loadModeOf(asked); own >= 0 && i != own {
			out = append(out, a.switchLoading(j, mode, asked))
		}
	}
	return out
}

// compareLoadings returns what the other ways of loading need. Between 16 bits and float32
// only the weights differ, so for many inputs the difference for the longest is added.
// Halving on the GPU leaves free blocks that the inputs use, so that takes a replay.
func (a remedyFinder) compareLoadings(j Job, r Recommendation) (out []Alternative) {
	if j.Lengths != nil && r.OverCard() && loadModeOf(r.Asked) == 0 {
		return nil // they need more still
	}
	for _, c := range a.listOtherLoadings(j, r.Asked) {
		alt, changed := describeChanges([]change{c}), j.with(c)
		if j.Lengths == nil || r.Params["convert"] == "gpu" || changed.Params["convert"] == "gpu" {
			if other, err := a.recommendJob(changed); err == nil {
				out = append(out, alt.withAmountsOf(other))
				continue
			}
		}
		more, ok := a.diffLoading(j, r, c)
		if !ok {
			continue
		}
		if j.Lengths != nil && loadModeOf(r.Asked) == 0 && more.AllocatorCap < 0 {
			more = Needs{} // what one length saves by chance, many do not
		}
		alt = alt.withAmountsOf(r)
		alt.Needs = Needs{Card: r.Card + more.Card, AllocatorCap: r.AllocatorCap + more.AllocatorCap}
		alt.Survive += cmp.Or(more.AllocatorCap, more.Card)
		alt.Estimated, alt.TooLarge = true, r.CardTotal > 0 && alt.Card > r.CardTotal
		out = append(out, alt)
	}
	return out
}

// diffLoading returns how much more the job's longest input needs when it is loaded in
// another way. If a fleet has not swept that way, the built-in models estimate it.
func (a remedyFinder) diffLoading(j Job, r Recommendation, c change) (more Needs, ok bool) {
	own, errOwn := a.recommendLongest(j)
	if other, err := a.recommendLongest(j.with(c)); errOwn == nil && err == nil {
		return Needs{other.Card - own.Card, other.AllocatorCap - own.AllocatorCap}, true
	}
	j.SeqLen, j.Params = r.SeqLen, r.Params
	var boundaries [2]proto.Bytes
	for i, params := range []map[string]string{j.Params, j.with(c).Params} {
		model, err := workloads.Open(j.Workload, params)
		if err != nil || r.Card == 0 || r.AllocatorCap == 0 {
			return Needs{}, false
		}
		p, err := replayModel(a.newQuery(scope{subject: r.Subject}, j.Question), model, 0)
		if boundaries[i] = p.Boundary.Boundary; err != nil || boundaries[i] == 0 {
			return Needs{}, false
		}
	}
	diff := (boundaries[1] - boundaries[0]) / proto.MiB
	diff = (diff + sizing.Script.ShareOf(diff)) * proto.MiB
	return Needs{diff, diff}, true
}

// mostRemedies keeps an answer short, and quick: each remedy is a question of its own.
const mostRemedies = 2

// findRemedies returns the cheapest changes that make a job fit or, if it fits, save over 10 %.
func (a remedyFinder) findRemedies(j Job, r Recommendation) (out []Alternative) {
	goal := r.total() / 10 * 9
	if r.OverCard() {
		goal = r.CardTotal
	}
	candidates, combined := a.listRemedies(j, r.Asked)
	singles := len(candidates)
	if r.OverCard() {
		candidates = append(candidates, combined...)
	}
	var closest []change
	least, chunked := r.total(), false
	for i, changes := range candidates {
		changed := j.with(changes...)
		if len(out) == mostRemedies || len(out) > 0 && (i >= singles || j.Lengths != nil && changed.ChunkSize > 0) || chunked && changed.ChunkSize != j.ChunkSize {
			continue // many inputs in chunks take seconds to replay
		}
		if i < len(candidates)-1 && a.tensorsExceed(changed, goal) {
			continue
		}
		alone, err := a.recommendLongest(changed)
		if err != nil {
			continue
		}
		if alone.total() <= least {
			closest, least = changes, alone.total()
		}
		if alone.total() > goal {
			continue
		}
		if other, err := a.recommendJob(changed); err == nil && other.total() <= goal {
			out, chunked = append(out, newRemedy(j, changes, other)), chunked || changed.ChunkSize != j.ChunkSize
			if changed.Batch != j.Batch || changed.Loop.MaxTokens != j.Loop.MaxTokens {
				break // smaller batches would only be slower
			}
		}
	}
	if len(out) == 0 && r.OverCard() && closest != nil {
		ask := a.recommendJob
		if least > goal {
			ask = a.recommendLongest
		}
		if other, err := ask(j.with(closest...)); err == nil && other.total() < r.total() {
			out = append(out, newRemedy(j, closest, other))
		}
	}
	slices.SortStableFunc(out, func(x, y Alternative) int { return cmp.Compare(max(1, x.TimeRatio), max(1, y.TimeRatio)) })
	return out
}

// tensorsExceed reports, without a replay, whether a built-in job is sure to need more than limit.
func (a remedyFinder) tensorsExceed(j Job, limit proto.Bytes) bool {
	if j.Lengths != nil {
		j.SeqLen = j.Lengths.longest()
	}
	model, err := workloads.Open(j.Workload, j.Params)
	return err == nil && a.Carried && model.PeakAllocated(j.SeqLen, j.Batch, j.ChunkSize)+model.Outside() > limit
}

func newRemedy(j Job, changes []change, r Recommendation) Alternative {
	alt := describeChanges(changes).withAmountsOf(r)
	alt.Estimated = j.Lengths != nil && r.Stream == nil
	alt.TimeRatio = estimateTimeRatio(j, j.with(changes...))
	return alt
}
