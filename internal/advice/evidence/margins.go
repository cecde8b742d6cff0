package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// kindOfReplay returns the kind of evidence that an untested replay is. That of a recording is as good as a run,
// unless it depends on the addresses that the driver assigns.
func kindOfReplay(ofModel, layoutSensitive bool) sizing.Kind {
	if ofModel || layoutSensitive {
		return sizing.Predicted
	}
	return sizing.Measured
}

// addMargins returns the cap and the reserve for a finding.
func addMargins(in *query, f finding) sizing.Result {
	return sizing.Size(describeEvidence(in, f), in.findTarget().asked)
}

// describeEvidence returns all that decides the margins of a finding.
func describeEvidence(in *query, f finding) sizing.Evidence {
	e := f.allowances
	wasRun := func(r *registry.Record) bool { return r.Recording() != nil || (isTested(r) && r.IsBound() == f.AtMost) }
	switch {
	case f.Basis == answer.BasisNeighbour || f.Extrapolated:
		e.Fixed, e.Missed = in.scope.learned.growth().Fixed, in.scope.learned.estimateShare()
	case e.Kind != sizing.Bound && (f.stream != nil || !slices.ContainsFunc(in.here, wasRun)):
		e.Missed = in.scope.learned.modelShare()
	}
	if in.q.Margin == nil && f.Basis != answer.BasisCoefficients {
		widest, of := in.findHighestBoundary(f.Step)
		e = e.Add(sizing.OtherRuns, widest-f.Boundary, fmt.Sprintf("the largest of %d recordings of this cell needs %s", of, widest))
	}
	e.Boundary, e.Step, e.WholeProcess, e.Asked = f.Boundary, f.Step, in.q.LimitsProcess(), in.q.Margin
	e.MeasuredOn = cards.Card{Name: in.scope.subject.GPU, Usable: in.scope.cardTotal()}
	if e.Kind != sizing.Bound {
		e.FailBands = slices.Concat(f.FailBands, in.predictedBands())
	}
	if in.outside.recordings > 0 {
		e.Outside = &in.outside.most
	}
	if in.twin != nil {
		e.Compared = findAllowance(in.q.Workload, in.findTarget().asked, f.Boundary)
	}
	return e
}

// findAllowance returns how much more memory a built-in workload needed on an emulation of the given GPU than on an
// emulated H200, as a safety margin. It is nil if that GPU was never compared.
func findAllowance(workload string, card cards.Card, boundary proto.Bytes) map[string]answer.Margin {
	model, _ := cards.Lookup(card.Name)
	allowance, ok := workloads.Allowances()[model.Name]
	if !ok {
		return nil
	}
	bytes := (boundary / 1000 * proto.Bytes(allowance.PerMille[workload])).RoundUp(proto.DefaultStep)
	return map[string]answer.Margin{model.Name: {Rule: sizing.OtherGPU, Bytes: bytes, Why: "a virtual " + model.Name + " needed this much more than a virtual H200"}}
}

// findHighestBoundary returns the highest memory need among all recorded runs of the job, and the number of those runs.
// Identical runs can differ by a few MiB, because the driver assigns different addresses.
func (in *query) findHighestBoundary(step proto.Bytes) (widest proto.Bytes, recordings int) {
	for _, r := range in.here {
		if !in.sameSettings(r) || r.Cell.QuotaKind != in.q.Kind || r.Cell.Step > step {
			continue // a search over coarser memory limits gives a higher result only through rounding
		}
		if !r.IsBound() {
			widest = max(widest, predicted(r).Boundary.Boundary, boundaryOf(r))
		}
		traces := map[proto.Digest]bool{}
		for _, run := range r.Runs {
			if run.Kind == proto.TaskRecord && run.Trace != nil && run.Outcome.Verdict() == proto.VerdictPass {
				traces[run.Trace.Digest] = true
			}
		}
		if recordings += len(traces); len(traces) < 2 {
			continue // a single recorded run is already reflected in the stored prediction
		}
		settings, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
		if err != nil || in.Library.Recording == nil {
			continue
		}
		for digest := range traces {
			p, _ := in.replayRecording(digest, settings, step) // 0 if the trace cannot be replayed
			widest = max(widest, p.Boundary.Boundary)
		}
	}
	return widest, recordings
}

// predictedBands returns the ranges of memory limits under which simulations of the job ran out of memory although a
// lower limit worked. A binary search with real runs can miss such ranges.
func (in *query) predictedBands() (bands []proto.Band) {
	for _, r := range in.here {
		if in.sameSettings(r) && r.Cell.QuotaKind == in.q.Kind && r.Prediction != nil {
			bands = append(bands, r.Prediction.FailBands...)
		}
	}
	return bands
}

// coverOtherTorches raises a limit from the built-in measurements so that it holds for every torch release, unless the
// user named a release. This matters only if the user has replaced the usual safety margins.
func coverOtherTorches(in *query, f finding, size sizing.Result) sizing.Result {
	if in.scope.model == nil || in.q.Torch != "" || in.q.Margin == nil || f.CellID == "" {
		return size
	}
	return size.RaiseTo(sizing.OtherVersion, in.scope.source.replayModel(in).Boundary, "another release of torch needs more; name yours with --torch")
}
