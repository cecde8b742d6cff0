package evidence

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// buildAnswer assembles the final recommendation from the memory amounts, evidence and warnings. The error is a
// *answer.Refusal.
func buildAnswer(in *query, f finding, size sizing.Result) (answer.Recommendation, error) {
	if f.Boundary <= 0 || size.Quota <= 0 {
		return answer.Recommendation{}, answer.Refusef(answer.NotCovered, "the stored data (%s) gives an impossible quota of %d bytes: record the cell again", f.Basis, int64(size.Quota))
	}
	f = compareWithFormula(in, f)
	r := answer.Recommendation{Amounts: f.Amounts, Grounds: f.Grounds, Stream: f.stream, Article: []answer.Rule{}, Stamp: in.At}
	r.Asked = answer.Asked{Subject: in.scope.subject, SeqLen: in.q.SeqLen, Batch: in.q.Batch, QuotaKind: in.q.Kind, Origin: in.q.Origin}
	r.SetSize(size)
	card := in.findTarget()
	r.Outside, r.CardTotal, r.CardName = in.outside.most, card.usable, card.name
	r = addLargerContext(in, r)
	r = markBeyondSweep(in, r)
	r.Advice.Loading, r.Carried, r.BorrowedFor = esmfold.LoadingOf(r.Asked), in.scope.model != nil, in.scope.borrowed
	if card.borrowed && !in.scope.otherCard {
		r.BorrowedFor = strings.TrimSpace(card.name + " " + r.BorrowedFor)
	}
	var missing []string
	if r.Stream == nil { // forward times and rules of thumb apply only to a single input
		r.Timing = in.findTiming()
		r.Article, missing = compareRulesOfThumb(in, f, r)
	}
	r.Notes = append([]string{}, slices.Concat(f.notes, listCaveats(in, r), missing)...)
	return r, nil
}

// listCaveats returns the warnings that apply to any kind of evidence, for example that the results are simulated.
func listCaveats(in *query, r answer.Recommendation) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if c := in.findPeakFormula(); c != nil && r.Basis != answer.BasisCoefficients && r.Stream == nil && !c.Domain.Contains(in.q.SeqLen, in.q.Batch) {
		note("%s; the answer uses other data instead (%s)", in.outsideOf(c.Domain), r.Basis)
	}
	switch {
	case r.BeyondSweep != nil:
		note("NOT CHECKED: %s", r.DescribeBeyondSweep())
	case r.Checked == nil || r.Checked.Passed():
	case r.Checked.Misses > 0:
		note("NOT CHECKED: the last check runs needed more than was predicted, and the correction is untested; submit the matrix again, with a higher search.checks")
	default:
		note("NOT CHECKED: no run has tested this prediction at a size outside the matrix; submit the matrix again, with search.checks above 0")
	}
	if r.Reserve == 0 {
		note("the reserve is not known: no recording shows how much memory the process uses outside PyTorch")
	}
	notes = append(notes, in.scope.settings.notes...)
	if r.OverCard() {
		note("this is more than the card has (%s): the run does not fit on it", r.CardTotal)
	}
	if proto.GPUKindOf(r.Driver) == proto.GPUSynthetic {
		note("driver %s is synthetic: it does not exist, and stands for a rollout in simulations", r.Driver)
	}
	if proto.GPUKindOf(r.Driver) == proto.GPUVirtual {
		note("simulated: run on a virtual GPU, which assumes the size of the CUDA context; not measured on a real card")
	} else if r.Origin == proto.OriginSimulated {
		note("simulated: replayed from recordings of real runs, not measured on a card of this fleet")
	}
	if r.IsBuiltIn() {
		note("no fleet was asked: these are built-in measurements of one %s, driver %s, torch %s", r.GPU, r.Driver, in.scope.torch())
	}
	if r.BorrowedFor != "" {
		note("BORROWED: not measured on %s, where kernels and the CUDA context may differ; fleetctl measure checks it there", r.BorrowedFor)
	}
	if r.NoRetry == nil {
		note("the no-retry quota is unknown: at this quota there may be allocator retries, which cost time")
	}
	return notes
}

// findTiming returns the forward time of a recorded run of the job, or else the built-in estimate.
func (in *query) findTiming() answer.Timing {
	for _, r := range in.here {
		if run := r.Recording(); run != nil && run.Meters.ForwardSeconds > 0 && in.sameSettings(r) {
			return answer.Timing{ForwardSeconds: run.Meters.ForwardSeconds, TimedOn: in.scope.subject.GPU, TimeEstimated: in.q.Origin == proto.OriginSimulated}
		}
	}
	m, err := workloads.Open(in.scope.subject.Workload, in.scope.subject.Params)
	if err != nil || in.q.Origin == proto.OriginImported || m.Seconds(in.q.SeqLen, in.q.Batch, in.scope.subject.ChunkSize) == 0 {
		return answer.Timing{}
	}
	return answer.Timing{ForwardSeconds: math.Round(100*m.Seconds(in.q.SeqLen, in.q.Batch, in.scope.subject.ChunkSize)) / 100, TimedOn: workloads.GPU, TimeEstimated: true}
}
