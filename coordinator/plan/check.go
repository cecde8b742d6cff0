package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// decideCheck says what a check run needs next. As a rule it is a single run: a recording, whose replay gives the
// boundary, or, where that cannot be replayed, a run under the cap that is being tested. It returns false once a run
// has failed. The size then goes on as any cell, whose boundary is searched for.
func decideCheck(rec *registry.Record, l ledger, at place) (step, bool) {
	run, recording := aim{kind: proto.TaskRecord}, rec.Recording()
	if rec.Search.Strategy == proto.StrategyBisect || recording != nil && unpredictable(rec, recording) != "" {
		run = aim{kind: proto.TaskProbe, quota: rec.Check.Cap}
	}
	crashed := func(r registry.Run) bool {
		return r.Kind == run.kind && (r.Outcome == proto.OutcomeCrash || r.Outcome == proto.OutcomeHang)
	}
	switch verdict := l.verdict(run); {
	case verdict == fails:
		return step{}, false
	case verdict == unknown && slices.ContainsFunc(rec.Runs, crashed): // some jobs accept only certain sizes, so it is not tried again
		return l.settled(failed("the job did not run at this size: " + l.tallies[run].last)), true
	case verdict == unknown:
		return l.wanting(run), true
	case run.kind == proto.TaskProbe:
		return l.settled(registry.Settlement{State: proto.CellPredicted, Boundary: proto.Boundary{FailBands: []proto.Band{}},
			Reason: fmt.Sprintf("the job fits under %s; its boundary was not searched for", run.quota)}), true
	case !own(rec, recording):
		return step{replay: replayOf(rec, recording, at.check)}, true
	}
	return l.settled(predicted(*rec.Prediction)), true
}

// chooseSponsor sets the sweep that pays for the group's check runs: the newest of those that were the first to ask for
// a cell's checks. So submitting the same cells again adds no runs, unless it allows more. The runs cover the sizes of
// all those sweeps. It reports whether they reach further, or may be more, than the sponsor alone would have them.
func (g *group) chooseSponsor(sweeps map[proto.MatrixID]*registry.Sweep) (servesOthers bool) {
	sizes := map[*registry.Sweep]map[formulaset.Size]bool{}
	for _, rec := range g.fit.Records {
		first := findFirstToAsk(rec, sweeps)
		if first == nil {
			continue
		}
		if sizes[first] == nil {
			sizes[first] = map[formulaset.Size]bool{}
		}
		sizes[first][formulaset.Size{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch}] = true
		g.fit.Largest = enlarge(g.fit.Largest, rec)
		g.fit.MostChecks = max(g.fit.MostChecks, first.Search.Checks)
		if g.fit.Sweep == nil || first.Index > g.fit.Sweep.Index {
			g.fit.Sweep = first
		}
	}
	if g.fit.Sweep == nil {
		return false
	}
	g.fit.Sizes = len(sizes[g.fit.Sweep])
	var own formulaset.Size
	for _, rec := range g.fit.Records {
		if slices.Contains(rec.Sweeps, g.fit.Sweep.ID) {
			own = enlarge(own, rec)
		}
	}
	return own != g.fit.Largest || g.fit.MostChecks > g.fit.Sweep.Search.Checks
}

// findFirstToAsk returns the first of a cell's sweeps that allows the most check runs, or nil if none wants any.
func findFirstToAsk(rec *registry.Record, sweeps map[proto.MatrixID]*registry.Sweep) (first *registry.Sweep) {
	most := 0
	for _, id := range rec.Sweeps {
		if s := sweeps[id]; s != nil && !s.Cancelled && s.Search.Checks > most {
			first = s
			most = s.Search.Checks
		}
	}
	return first
}

func enlarge(size formulaset.Size, rec *registry.Record) formulaset.Size {
	return formulaset.Size{SeqLen: max(size.SeqLen, rec.Cell.SeqLen), Batch: max(size.Batch, rec.Cell.Batch)}
}

// isChecking reports whether the group waits for check runs.
func (g *group) isChecking() bool {
	for _, rec := range g.cohort.checking {
		if cmp.Or(rec.Cell.Torch, g.fit.Group.Torch) == g.fit.Group.Torch {
			return true
		}
	}
	return false
}
