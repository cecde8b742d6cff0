package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// decideCheck says what a check run needs next. As a rule it is a single run: a recording, whose replay gives the
// boundary. Where that cannot tell, a run under the cap that is being tested follows. It returns false once a run
// has failed. The size then goes on as any cell, whose boundary is searched for.
func decideCheck(rec *registry.Record, l ledger, at place) (step, bool) {
	run, recording := aim{kind: proto.TaskRecord}, rec.Recording()
	if rec.Search.Strategy == proto.StrategyBisect || (recording != nil && needsRunUnderCap(rec, recording)) {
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
		return l.settled(settleUnderCap(rec)), true
	case !own(rec, recording):
		return step{replay: replayOf(rec, recording, at.check)}, true
	}
	return l.settled(predicted(*rec.Prediction)), true
}

// needsRunUnderCap reports whether a check run's recording cannot tell if its cap is enough. It cannot be replayed, or
// it lacks no more than its workspaces may take, which a convolution would do without.
func needsRunUnderCap(rec *registry.Record, recording *registry.Run) bool {
	if unpredictable(rec, recording) != "" {
		return true
	}
	if !own(rec, recording) {
		return false
	}
	lack := rec.Prediction.Boundary.Boundary - rec.Check.Cap
	return lack > 0 && lack <= workspacesAtOnce*rec.Prediction.LargestWorkspace
}

// workspacesAtOnce allows for the segment of an earlier workspace, which a tensor may keep from being released.
const workspacesAtOnce = 2

// settleUnderCap returns the result of a check run that has passed under its cap.
func settleUnderCap(rec *registry.Record) registry.Settlement {
	s := registry.Settlement{
		State:    proto.CellPredicted,
		Boundary: proto.Boundary{FailBands: []proto.Band{}},
		Reason:   fmt.Sprintf("the job fits under %s; its boundary was not searched for", rec.Check.Cap),
	}
	recording := rec.Recording()
	switch {
	case recording == nil || unpredictable(rec, recording) != "":
		return s
	case !caught(rec): // the cap lay below a fail band
		return predicted(*rec.Prediction)
	}
	s.State = proto.CellAdaptive
	s.Boundary.Boundary = rec.Check.Cap
	s.Reason = sentences("it fell back to smaller workspaces, as convolutions do", s.Reason)
	return s
}

// chooseSponsor sets the sweep that pays for the group's check runs: the newest of those that were the first to ask for
// a cell's checks. So submitting the same cells again adds no runs, unless it allows more. The runs cover the sizes of
// all those sweeps. It reports whether they reach further, or may be more, than the sponsor alone would have them.
func (g *group) chooseSponsor(sweeps map[proto.MatrixID]*registry.Sweep) (servesOthers bool) {
	sizes := map[*registry.Sweep]map[formulaset.Size]bool{}
	for _, rec := range g.fit.Records {
		first := g.cohort.findFirstToAsk(rec, sweeps)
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

// findFirstToAsk returns the first of a cell's finished sweeps that allows the most check runs, or nil if none wants
// any.
func (c *cohort) findFirstToAsk(rec *registry.Record, sweeps map[proto.MatrixID]*registry.Sweep) *registry.Sweep {
	var first *registry.Sweep
	most := 0
	for _, id := range rec.Sweeps {
		if s := sweeps[id]; s != nil && !s.Cancelled && c.hasFinished(id) && s.Search.Checks > most {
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
