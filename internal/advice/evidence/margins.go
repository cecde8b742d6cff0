package evidence

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// allowForAddresses returns the margin for a boundary that no real run has tested. It applies if the boundary comes from
// a memory model, or if it depends on the addresses that the driver assigns.
func allowForAddresses(program, layout bool) (e sizing.Evidence) {
	if program {
		return e.Allow(sizing.Addresses, "the addresses that the driver will assign are unknown")
	} else if layout {
		return e.Allow(sizing.Addresses, "")
	}
	return e
}

// addMargins returns the cap and reserve for a boundary on the question's card.
func addMargins(in *query, f finding) sizing.Result {
	e := allowForMisses(in, f, f.allowances)
	if in.q.Margin == nil && f.Basis != answer.BasisCoefficients {
		widest, of := in.findHighestBoundary(f.Step)
		e = e.Add(sizing.LargestRecording, widest-f.Survive, fmt.Sprintf("the largest of %d recordings of this cell needs %s", of, widest))
	}
	e.Boundary, e.Step, e.WholeProcess, e.Asked = f.Survive, f.Step, in.q.LimitsProcess(), in.q.Margin
	e.MeasuredOn = cards.Card{Name: in.scope.subject.GPU, Usable: in.scope.cardTotal()}
	if e.IncludesRisk = f.Basis == answer.BasisCoefficients; !e.IncludesRisk {
		e.FailBands = slices.Concat(f.FailBands, in.predictedBands())
	}
	if in.outside.recordings > 0 {
		e.Outside = &in.outside.most
	}
	card := in.findTarget().asked
	if in.twin != nil {
		e.Compared = findAllowance(in.q.Workload, card, f.Survive)
	}
	return sizing.Size(e, card)
}

// findAllowance returns the margin that a built-in workload needed on a virtual copy of the card, compared with the
// H200. It is nil for a card without such a comparison.
func findAllowance(workload string, card cards.Card, boundary proto.Bytes) map[string]answer.Margin {
	model, _ := cards.Lookup(card.Name)
	allowance, ok := workloads.Allowances()[model.Name]
	if !ok {
		return nil
	}
	bytes := (boundary / 1000 * proto.Bytes(allowance.PerMille[workload])).RoundUp(proto.DefaultStep)
	return map[string]answer.Margin{model.Name: {Rule: sizing.OtherGPU, Bytes: bytes, Why: "a virtual " + model.Name + " needed this much more than a virtual H200"}}
}

// findHighestBoundary returns the highest boundary among all recordings of this size and these settings, and the number
// of recordings. Two recordings can differ by a few MiB, because the driver assigns other addresses.
func (in *query) findHighestBoundary(step proto.Bytes) (widest proto.Bytes, recordings int) {
	for _, r := range in.here {
		if !in.sameSettings(r) || r.Cell.QuotaKind != in.q.Kind || r.Cell.Step > step {
			continue // a cell with a larger quota step has a higher boundary only because of rounding
		}
		widest = max(widest, predicted(r).Boundary.Boundary)
		if r.Settled != nil {
			widest = max(widest, r.Settled.Boundary.Boundary)
		}
		traces := map[proto.Digest]bool{}
		for _, run := range r.Runs {
			if run.Kind == proto.TaskRecord && run.Trace != nil && run.Outcome.Verdict() == proto.VerdictPass {
				traces[run.Trace.Digest] = true
			}
		}
		if recordings += len(traces); len(traces) < 2 {
			continue // the record's prediction already comes from its only recording
		}
		for _, digest := range slices.Sorted(maps.Keys(traces)) {
			widest = max(widest, in.findRecordedBoundary(r, digest, step))
		}
	}
	return widest, recordings
}

// findRecordedBoundary returns the boundary of one recording of a cell, or 0 if that recording cannot be replayed.
func (in *query) findRecordedBoundary(r *registry.Record, digest proto.Digest, step proto.Bytes) proto.Bytes {
	settings, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil || in.Library.Recording == nil {
		return 0
	}
	p, err := in.replayRecording(digest, settings, step)
	if err != nil {
		return 0
	}
	return p.Boundary.Boundary
}

// predictedBands returns the fail bands that replays found for this cell. A binary search with real runs can miss them.
func (in *query) predictedBands() (bands []proto.Band) {
	for _, r := range in.here {
		if in.sameSettings(r) && r.Cell.QuotaKind == in.q.Kind && r.Prediction != nil {
			bands = append(bands, r.Prediction.FailBands...)
		}
	}
	return bands
}

// coverOtherTorches raises the quota of a measured built-in cell to what any release of torch needs, unless the question
// names a release. The usual margins cover that anyway, but a margin that the user sets may not.
func coverOtherTorches(in *query, f finding, size sizing.Result) sizing.Result {
	if in.scope.model == nil || in.q.Torch != "" || in.q.Margin == nil || f.CellID == "" {
		return size
	}
	return size.RaiseTo(sizing.OtherTorch, in.scope.source.replayModel(in).Survive, "")
}
