package recommend

import (
	"math"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// addRemarks adds what an answer tells beside its amounts, whatever its evidence.
func addRemarks(q *boundary.Query, f boundary.Finding) boundary.Finding {
	f.Advice.Loading = esmfold.LoadingOf(f.Asked)
	f.Article = []answer.Rule{}
	f = f.Warn(listRemarks(q, f)...)
	if f.Stream == nil { // forward times and rules of thumb apply only to a single input
		f.Timing = findTiming(q)
		f = addRulesOfThumb(q, f)
	}
	return f
}

func listRemarks(q *boundary.Query, f boundary.Finding) (remarks warning.List) {
	remark := func(format string, args ...any) { remarks = remarks.With(wording.Remark(format, args...)) }
	curve, hasCurve := q.FindPeakFormula()
	usesOtherData := f.Basis != answer.BasisCoefficients && f.Stream == nil
	if hasCurve && usesOtherData && !curve.Domain.Contains(q.SeqLen, q.Batch) {
		remark("%s; the answer uses other data instead (%s)",
			wording.OutsideFit(q.SeqLen, q.Batch, curve.Domain), f.Basis)
	}
	if c := f.Checked; c != nil && c.Runs > 0 {
		remark("of %s at other sizes, %d needed more than predicted", lists.Counted(c.Runs, "test run"), c.Misses)
	}
	if f.Reserve == 0 {
		remark("the reserve is not known: no recording shows how much memory the process uses outside PyTorch")
	}
	for _, text := range q.Models.Settings.Remarks {
		remark("%s", text)
	}
	if proto.GPUKindOf(f.Driver) == proto.GPUSynthetic {
		remark("driver %s is synthetic: it does not exist, and stands for a rollout in simulations", f.Driver)
	}
	remarks = remarks.With(wording.Simulated(f.Origin, f.Driver))
	if q.BuiltIn != nil {
		remarks = remarks.With(wording.BuiltIn(f.GPU, f.Driver, q.Summary.Torch()))
	}
	if f.NoRetry == nil {
		remark("the no-retry quota is unknown: at this quota there may be allocator retries, which cost time")
	}
	return remarks
}

// findTiming returns the forward time of a recorded run of the job, or else the built-in estimate.
func findTiming(q *boundary.Query) answer.Timing {
	for _, cell := range q.OwnHere {
		if run := cell.Recording; run != nil && run.ForwardSeconds > 0 {
			isSimulated := q.Origin == proto.OriginSimulated
			return answer.Timing{ForwardSeconds: run.ForwardSeconds, TimedOn: q.Group.GPU, TimeEstimated: isSimulated}
		}
	}
	m, err := workloads.Open(q.Group.Workload.Name, q.Group.Workload.Params)
	if err != nil || q.Origin == proto.OriginImported {
		return answer.Timing{}
	}
	seconds := m.Seconds(q.SeqLen, q.Batch, q.Group.ChunkSize)
	if seconds == 0 {
		return answer.Timing{}
	}
	return answer.Timing{ForwardSeconds: math.Round(100*seconds) / 100, TimedOn: workloads.GPU, TimeEstimated: true}
}
