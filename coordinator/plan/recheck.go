package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// decideRecheck says what a cell of a spot check needs next.
func decideRecheck(rec *registry.Record, l ledger) step {
	if rec.AwaitsRecording() {
		return l.wanting(aim{kind: proto.TaskRecord})
	}
	run := rec.Recording()
	hasTrace := run != nil && run.Trace != nil
	if rec.Recheck.Limit > 0 && hasTrace && rec.Prediction == nil {
		return step{replay: replayOf(rec, run, "")}
	}
	return step{}
}

// isUnfinished reports whether a record has no result to fit. A cell of a spot check has none even if it was cancelled.
func isUnfinished(rec *registry.Record) bool { return rec.Settled == nil || rec.Recheck != nil }

// sortRechecks puts the runs of spot checks in the order of their ranks. The others keep their order.
func (p *Planner) sortRechecks(requests []registry.IssueRequest) {
	rank := func(r registry.IssueRequest) int {
		if recheck := p.cells[r.Key].record.Recheck; recheck != nil {
			return recheck.Rank
		}
		return 0
	}
	slices.SortStableFunc(requests, func(a, b registry.IssueRequest) int { return cmp.Compare(rank(a), rank(b)) })
}
