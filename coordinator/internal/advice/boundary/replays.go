package boundary

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// The sources in this file replay allocations in a simulated allocator.

// recording replays a trace of this size under the job's allocator settings. It may have been made under any settings.
func recording(q *Query) Finding {
	var traces []source
	for _, cell := range q.Here {
		if q.Models.Recording != nil && cell.Recording != nil && cell.Recording.Trace != "" {
			traces = append(traces, func(q *Query) Finding { return q.replayTrace(cell) })
		}
	}
	return findFirst(q, traces...)
}

func (q *Query) replayTrace(cell *facts.Fact) Finding {
	run := cell.Recording
	recorded, err := allocator.SettingsFromEnv(cell.ReplayedCell().AllocatorEnv())
	if err != nil || !q.Models.CanReplay(q.Request()) {
		return Finding{}.Warn(q.Models.ExplainNoReplay(q.Request()))
	}
	p, err := q.Models.ReplayRecording(q.Request(), run.Trace, recorded, proto.DefaultStep)
	if err != nil {
		return Finding{}.Remark("the recording of %s could not be read: %v", cell.Cell, err)
	}
	f := q.useReplay(p, answer.Evidence{
		What:       string(answer.BasisRecording),
		Cell:       cell.Cell.String(),
		ID:         cell.ID,
		State:      cell.State,
		Trace:      run.Trace,
		Index:      run.Index,
		AgeSeconds: facts.Age(run.Time, q.Now),
		Detail:     "replayed with these settings",
	})
	f.Torch = run.Torch
	return f
}

// model replays the first trusted memory model that covers the size.
func model(q *Query) (f Finding) {
	if q.BuiltIn != nil {
		return ReplayBuiltIn(q)
	}
	var failures warning.List
	remarks := q.Models.Predict(q.Request(), func(p models.Prediction) bool {
		f = q.limitToCeiling(q.usePrediction(p))
		if !f.IsFound() {
			failures = failures.With(f.Warnings...)
		}
		return f.IsFound()
	})
	f.Warnings = remarks.With(failures...).With(f.Warnings...)
	return f
}

func (q *Query) usePrediction(p models.Prediction) Finding {
	e := answer.Evidence{What: "program", Program: p.Digest}
	e.Detail = "the built-in memory model, which agrees with this fleet's runs; replayed with these settings"
	if p.Program != nil {
		e.Index = p.Program.Index
		e.AgeSeconds = facts.Age(p.Program.Set, q.Now)
		e.Detail = fmt.Sprintf("built from %s, replayed with these settings", models.CountRecordings(p.Program))
	}
	f := q.useReplay(p.Prediction, e)
	if !f.IsFound() {
		return f
	}
	for i := 0; p.Program != nil && i < len(p.Program.Domains); i++ {
		if d := p.Program.Domains[i]; d.Holds(q.Models.Cell(q.Size)) {
			f.Domain = &proto.Domain{SeqLen: d.SeqLen, Batch: d.Batch}
		}
	}
	f.Allowances.Kind, f.UpperBound = q.Models.Judge(p, q.Request(), f.Allowances.Kind)
	bound := q.Models.BoundForModel(q.Size)
	f.Allowances = q.Models.JudgeDoubts(p, q.Request(), bound, f.Allowances)
	if bound.Boundary > f.Boundary {
		f.UpperBound = !bound.GoesUpAndDown
		return f.raiseToBound(bound)
	}
	if q.Models.IsInGap(q.Size) {
		return f.Remark("memory jumps near this size, so the answer covers both sides of the jump: " +
			"sweep this size, or raise search.checks, for a lower cap")
	}
	if f.UpperBound {
		return f.Remark("most test runs needed less than the memory model said: sweep this size for a lower cap")
	}
	return f
}

// limitToCeiling returns a prediction or, if that gives a lower cap, what the runs up to the next larger one needed.
// It takes a refuted memory model for that; see models.Set.FindCeiling.
func (q *Query) limitToCeiling(predicted Finding) Finding {
	boundary, larger := q.Models.FindCeiling(q.Size)
	if larger == nil || !predicted.IsFound() {
		return predicted
	}

	f := NewFinding(answer.BasisNeighbour, proto.Boundary{Boundary: boundary, BandsKnown: true})
	f.Torch = cmp.Or(larger.Torch, q.MeasuredTorch)
	f.Allowances.Kind = sizing.Sparse
	f.Evidence = []answer.Evidence{larger.Cite(q.Now)}
	f.Evidence[0].Detail = fmt.Sprintf("the next larger run; none up to it needed more than %s", boundary)
	if q.quotaOf(predicted) <= q.quotaOf(f) {
		return predicted
	}
	return f.Remark("an estimate from the next larger run, since the memory model lay far above a test run")
}

// ReplayBuiltIn is the source for the memory model of built-in data.
func ReplayBuiltIn(q *Query) Finding {
	m := q.BuiltIn
	if !q.Models.CanReplay(q.Request()) {
		return Finding{}
	}
	if _, err := m.Family().Domain(q.SeqLen, q.Batch, q.Group.ChunkSize); err != nil {
		return q.boundWithoutReplay()
	}
	p, err := q.Models.ReplayBuiltIn(m, q.Request(), 0)
	if err != nil {
		return Finding{}
	}
	const detail = "simulated from the built-in data, with these settings"
	f := q.useReplay(p, answer.Evidence{What: "program", Program: m.Digest(), Detail: detail})
	if q.Models.Settings.FillsAnyCap() {
		f = f.Remark("expandable_segments with max_split_size_mb is not recommended: " +
			"together they can reserve all the memory that the job may have")
	}
	if doubt := m.Doubt(q.SeqLen, q.Batch, q.Group.ChunkSize); doubt != "" && f.IsFound() {
		f.UpperBound = true
		f.Allowances.Kind = sizing.Approximate
		f = f.Remark("an upper bound: %s", doubt)
	}
	return f
}

// boundWithoutReplay estimates a run that is too large to replay from its tensors. The largest replayed runs needed up
// to a quarter more than those.
func (q *Query) boundWithoutReplay() Finding {
	tensors := q.BuiltIn.PeakAllocated(q.SeqLen, q.Batch, q.Group.ChunkSize)
	if tensors >= MostBytes {
		return Finding{}
	}
	need := q.UnderQuotaKind(tensors+tensors/3, q.Outside)
	f := NewFinding(answer.BasisProgram, proto.Boundary{Boundary: need})
	f.UpperBound = true
	f.Torch = q.Summary.Torch()
	f.Evidence = []answer.Evidence{{
		What:    "program",
		Program: q.BuiltIn.Digest(),
		Bytes:   f.Boundary,
		Detail:  "built in; the peak of its tensors, plus a third for fragmentation",
	}}
	return f.Warn(wording.UntestedBound(tensors))
}

// kindOfReplay returns the kind of evidence that an untested replay is. That of a recording is as good as a run,
// unless it depends on the addresses that the driver assigns.
func kindOfReplay(ofModel, layoutSensitive bool) sizing.Kind {
	if ofModel || layoutSensitive {
		return sizing.Predicted
	}
	return sizing.Measured
}

// useReplay takes a replay's result as the boundary, and cites what was replayed. It finds nothing if the replay
// failed, or if real runs contradict it. A later source then uses those.
func (q *Query) useReplay(p proto.Prediction, replayed answer.Evidence) Finding {
	if p.Refused != "" {
		return Finding{}.Remark("the replay failed: %s", p.Refused)
	}
	f := NewFinding(answer.Basis(replayed.What), p.Boundary)
	certified := q.findCertifiedProcess()
	if certified > 0 && certified != f.Boundary {
		return Finding{}
	}
	if certified == 0 {
		f.Allowances.Kind = kindOfReplay(f.Basis == answer.BasisProgram, p.LayoutSensitive)
	}
	replayed.Bytes = f.Boundary
	f.Evidence = []answer.Evidence{replayed}
	f.Torch = q.MeasuredTorch
	f.Peak = p.PeakReserved
	f.PeakBasis = "replayed reserved peak"
	if !q.Options.Quick && q.Card.Usable > 0 {
		f = q.keepWithinCard(f)
	}
	if q.LimitsProcess() {
		f = q.citeTranslation(f, proto.QuotaAllocator)
	}
	return f
}

// keepWithinCard lowers a replayed peak to what the job's card can hold. Where the cache fills any card, the allocator
// retries under every quota.
func (q *Query) keepWithinCard(f Finding) Finding {
	f.Peak = q.PeakOnCard(f.Peak, f.Boundary)
	if q.Models.Settings.FillsAnyCap() && f.NoRetry != nil && *f.NoRetry > q.Card.Usable {
		f.NoRetry = nil
	}
	return f
}

// findCertifiedProcess returns the size's certified cap plus its memory outside the allocator, so that both kinds of
// quota give the same total. It is 0 for a cap, and where the settings make a cap act unlike a full card.
func (q *Query) findCertifiedProcess() proto.Bytes {
	if !q.LimitsProcess() || !q.Models.Settings.TreatsCapAsCard() {
		return 0
	}
	cell := q.findFinest(proto.QuotaAllocator, func(f *facts.Fact) bool {
		return f.Result != nil && f.State == proto.CellCertified && f.Cell.Step == proto.DefaultStep
	})
	if cell == nil {
		return 0
	}
	return q.UnderQuotaKind(cell.Boundary(), q.Outside).RoundUp(proto.DefaultStep)
}
