package reviser

import (
	"cmp"
	"iter"
	"maps"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findExceeded returns the groups whose fit is too low or lacks noise, among those of the jobs that have had a run
// since the last look.
func (t *Term) findExceeded(view registry.View) map[registry.GroupKey]bool {
	if len(view.Coefficients) == 0 {
		return nil
	}
	changes := listChangedJobs(view.Records.Since(t.records))
	isSameFleet := view.Inventory.Index == t.whole.Inventory.Index && view.Jobs.Index == t.whole.Jobs.Index
	if t.enough == nil || !isSameFleet {
		t.enough = map[registry.GroupKey]*registry.CoefficientSet{}
	}
	book := revision.Open(view, &t.index)
	groups := map[registry.GroupKey]bool{}
	for key, fit := range view.Coefficients {
		g := &fit.Models[0].Group
		changed := changes[workloadOnPool{g.Workload.Name, g.GPU, g.Driver}]
		if changed == nil || (t.enough[key] == fit && !changed.mayRaise(g)) {
			continue
		}
		delete(t.enough, key)
		switch {
		case !changed.hasRun:
		case isRaisedByRuns(lift.Open(book.Fleet, book.FitOf(fit))):
			groups[key] = true
		default:
			t.enough[key] = fit
		}
	}
	return groups
}

func isRaisedByRuns(g *lift.Group) bool { return g.IsTooLow() || g.IsRaisedForNoise() }

type workloadOnPool struct{ workload, gpu, driver string }

// changedCells sums up the changes of a workload's cells on one GPU model and driver.
type changedCells struct {
	hasRun bool
	// hasUnequalRuns says that one of them has exceeded its result, or varies.
	hasUnequalRuns bool
	// examples has one cell for each of their parameters and variables.
	examples map[[2]string]*proto.Cell
}

func listChangedJobs(changes iter.Seq2[*registry.Record, *registry.Record]) map[workloadOnPool]*changedCells {
	jobs := map[workloadOnPool]*changedCells{}
	for before, rec := range changes {
		c := &cmp.Or(rec, before).Cell
		key := workloadOnPool{c.Workload.Name, c.GPU, c.Driver}
		if jobs[key] == nil {
			jobs[key] = &changedCells{examples: map[[2]string]*proto.Cell{}}
		}
		changed := jobs[key]
		changed.examples[[2]string{facts.KeyOf(c.Workload.Params), facts.KeyOf(c.Env)}] = c
		if rec != nil {
			changed.hasRun = changed.hasRun || before == nil || len(before.Runs) != len(rec.Runs)
			cell := facts.Read(rec)
			changed.hasUnequalRuns = changed.hasUnequalRuns || cell.HasExcess() || cell.Varies()
		}
	}
	return jobs
}

// mayRaise is false if only cells with other variables than a group's have changed, and none has unequal runs.
// So a run does not cost a look at the formulas of all settings.
func (c *changedCells) mayRaise(g *proto.Group) bool {
	for _, cell := range c.examples {
		if !cell.Workload.Equal(g.Workload) || maps.Equal(cell.Env, g.Env) {
			return true
		}
	}
	return c.hasUnequalRuns
}
