package quota

import (
	"errors"
	"sort"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// FindLargest is MaxSeqLen or, for a question without a batch size, MaxBatch, with
// alternatives if the question asks for them. A limit of 0 is the question's card.
func (a Adviser) FindLargest(q Question, limit proto.Bytes) (Largest, error) {
	return remedyFinder{a}.findLargest(q, limit)
}

func (a remedyFinder) findLargest(q Question, limit proto.Bytes) (out Largest, err error) {
	if limit == 0 {
		if !q.limitsProcess() {
			q.Kind = proto.QuotaDevice // a card holds the CUDA context too
		}
		if limit, err = a.UsableMemory(q); err != nil {
			return out, err
		}
	}
	if out, err = a.searchLargest(q, limit); !q.Advise || err != nil && !nothingFits(err) {
		return out, err
	}
	j, asked, advice := Job{Question: a.withOrigin(q)}, out.At.Asked, &out.At.Advice
	if err != nil {
		asked = Asked{Subject: q.Subject, Origin: j.Origin}
	}
	try := a.tryChanges(j, limit, out.At)
	single, combined := a.listRemedies(j, asked)
	if advice.Remedies = chooseRemedy(append(single, combined...), out.leastGain(), try); advice.Remedies == nil || out.LimitedBy == "domain" {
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
			err = refusef(NothingFits, "%v; with a change, the largest %s is %s (%s)", err, axis, alt.Describe(), alt.Flags)
		}
		if advice.Remedies == nil {
			err = refusef(NothingFits, "%v%s", err, a.suggestCard(j, asked))
		}
		return Largest{}, err
	}
	for _, c := range a.listOtherLoadings(j, asked) {
		alt, err := try(1, c)
		if alt.TimeRatio, alt.TooLarge = 0, nothingFits(err); err == nil || alt.TooLarge {
			advice.OtherLoadings = append(advice.OtherLoadings, alt)
		}
	}
	if advice.OtherLoadings == nil { // the fleet has swept neither: say what this input would need
		j.SeqLen, j.Batch = out.At.SeqLen, out.At.Batch
		advice.OtherLoadings = a.compareLoadings(j, out.At)
	}
	return out, nil
}

// leastGain is the smallest value that is worth a remedy: over 10 % more.
func (l Largest) leastGain() int { return l.Value*11/10 + 1 }

// tryChanges returns a function for the largest value that fits a limit after some changes
// to a job. That function may give up below the value least. found, if set, is the answer
// without changes: it shows how much of the limit no change can give to tensors.
func (a remedyFinder) tryChanges(j Job, limit proto.Bytes, found Recommendation) func(least int, changes ...change) (Alternative, error) {
	room := limit - sizing.Margins(found.Margins).Total(sizing.Script, sizing.OtherGPU)
	if j.limitsProcess() {
		room -= found.Outside
	}
	return func(least int, changes ...change) (Alternative, error) {
		other, err := a.approachLargest(j.with(changes...).Question, limit, room, least)
		at := j
		at.SeqLen, at.Batch = other.At.SeqLen, other.At.Batch
		alt := newRemedy(at, changes, other.At)
		alt.Value, alt.Estimated = other.Value, a.Carried
		return alt, err
	}
}

// chooseRemedy returns the first remedy that reaches the value least, if there is one.
// Whether expandable segments or chunks cost more time depends on the length, so the
// candidate after expandable segments is taken if it reaches further and is no slower.
func chooseRemedy(candidates [][]change, least int, try func(int, ...change) (Alternative, error)) []Alternative {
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
		return []Alternative{alt}
	}
	return nil
}

// suggestCard ends a refusal that no remedy helps with: it names the cards that hold the
// smallest run. It is empty for a fleet, whose search has named them.
func (a remedyFinder) suggestCard(j Job, asked Asked) string {
	if !a.Carried {
		return ""
	}
	j.SeqLen, j.Batch = max(1, j.SeqLen), max(1, j.Batch)
	with := ""
	if _, combined := a.listRemedies(j, asked); j.SeqLen > 1 && len(combined) > 0 {
		all := combined[len(combined)-1]
		j, with = j.with(all...), " with "+describeChanges(all).Flags
	}
	r, err := a.Recommend(j.Question)
	if err != nil {
		return ""
	}
	return "; no setting saves enough: it fits " + r.DescribeFittingCards() + with
}

func nothingFits(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == NothingFits
}

func (a remedyFinder) searchLargest(q Question, limit proto.Bytes) (Largest, error) {
	if q.Batch == 0 {
		return a.MaxBatch(q, limit)
	}
	return a.MaxSeqLen(q, limit)
}

// approachLargest returns a value that fits and is close to the largest, in three or four
// questions where a search takes fifteen. It comes from above, by the peak of a built-in
// model's tensors, and gives up below least. A fleet is searched as usual.
func (a remedyFinder) approachLargest(q Question, limit, mostTensors proto.Bytes, least int) (Largest, error) {
	model, err := workloads.Open(q.Workload, q.Params)
	if err != nil || !a.Carried {
		return a.searchLargest(q, limit)
	}
	axis := &q.SeqLen
	if q.Batch == 0 {
		axis = &q.Batch
	}
	peak := func(n int) float64 {
		*axis = n
		return float64(model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize))
	}
	if set, _ := allocator.SettingsFromEnv(q.Env); set.Expandable {
		// Every page is a replay of its own, so leave out larger cards and start a little lower.
		a.ceiling, mostTensors = limit, mostTensors/100*99
	}
	rough := a.Adviser
	rough.rough = true
	ask := func(n int) (Recommendation, error) {
		*axis = n
		if r, err := rough.Recommend(q); err == nil && r.Quota > limit {
			return r, nil
		}
		return a.Recommend(q)
	}
	for n, room, tooLarge := maxBatch, float64(mostTensors), 0; ; {
		if n = sort.Search(n*199/200, func(i int) bool { return peak(i+1) > room }); n < least {
			return Largest{}, refusef(NothingFits, "nothing fits %s", limit)
		}
		room = peak(n)
		switch r, err := ask(n); {
		case err != nil:
			return Largest{}, err
		case r.Quota > limit:
			room, tooLarge = max(peak(least), room*float64(limit)/float64(r.Quota)), n
		case model.Params["convert"] == "gpu" && q.ChunkSize == 0: // its need does not follow its tensors
			return narrowLargest(Largest{Value: n, At: r, Quota: limit}, tooLarge, ask), nil
		default:
			return Largest{Value: n, At: r}, nil
		}
		if peak(n) <= room && n > least { // loading sets the peak, so it tells nothing
			n = max(least+1, n*3/4)
		}
	}
}

// narrowLargest bisects between a value that fits and one that is too large, to within 3 %.
func narrowLargest(fits Largest, tooLarge int, ask func(int) (Recommendation, error)) Largest {
	for tooLarge-fits.Value > max(1, fits.Value*3/100) {
		middle := (fits.Value + tooLarge) / 2
		if r, err := ask(middle); err == nil && r.Quota <= fits.Quota {
			fits.Value, fits.At = middle, r
		} else {
			tooLarge = middle
		}
	}
	return fits
}
