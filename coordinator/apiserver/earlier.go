package apiserver

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// present is what has happened since the reports on some rollouts were made.
type present struct {
	view   registry.View
	behind *standing.Plan
	// rollouts has at least those of the later sweeps of the same matrices.
	rollouts []concludedRollout
	isInUse  map[pool]bool
}

// pool is a GPU model with a driver.
type pool struct {
	origin      proto.Origin
	gpu, driver string
}

// readPresent looks at the rollouts of the wanted sweeps.
func (r *rollouts) readPresent(ctx context.Context, view registry.View, isWanted func(*registry.Sweep) bool) present {
	ctx, cancel := context.WithTimeout(ctx, listWithin)
	defer cancel()
	p := present{view, r.planCatchUp(ctx, view), r.concludeAll(ctx, view, isWanted), map[pool]bool{}}
	for _, a := range r.knownAgents(ctx) {
		p.isInUse[pool{a.Origin, a.Stack.GPU, a.Stack.Driver}] = true
	}
	return p
}

// isEarlier reports whether a sweep's report on a GPU model and driver is not about the last change. That is so if its
// matrix has fallen behind again, or has a later rollout.
func (p present) isEarlier(s *registry.Sweep, gpu, driver string, lead diff.Lead) bool {
	cameLater := func(r standing.Reason) bool {
		if lead.Action == diff.ActionNone && r.Next != health.NextWait { // so the report knows nothing of this
			return true
		}
		isYetToRun := r.Driver != "" && r.Next != health.NextRepair && r.Next != health.NextAgain
		isSameUpgrade := r.GPU != gpu && r.Driver == driver
		return isYetToRun && !isSameUpgrade
	}
	isLaterRollout := func(r concludedRollout) bool {
		isInForce := r.GPU == gpu && r.SameAs == "" && !r.RolledBack
		// An all-clear for another driver says nothing about the GPUs that still have this one.
		isAboutOthers := r.Action == diff.ActionNone && r.Driver != driver && p.isInUse[pool{s.Origin, gpu, driver}]
		return isInForce && !isAboutOthers && isLaterSweep(p.view.Sweeps[r.Sweep.ID], s)
	}
	return slices.ContainsFunc(p.behind.ReasonsOf(s), cameLater) || slices.ContainsFunc(p.rollouts, isLaterRollout)
}

func isLaterSweep(later, s *registry.Sweep) bool {
	isOfMatrix := later.Name == s.Name && later.Origin == s.Origin
	return isOfMatrix && later.Index > s.Index && !later.IsForReport()
}

// listOtherJobs returns the names of the other matrices that do not cover the new stack of a sweep's rollout.
func (p present) listOtherJobs(s *registry.Sweep, gpu, driver string) []string {
	return lists.Keep(p.behind.NamesBehindOn(s.Origin, gpu, driver), func(name string) bool { return name != s.Name })
}

// qualify limits a rollout's conclusion to its own time and sweep.
func (p present) qualify(r api.RolloutSummary) api.RolloutSummary {
	if r.Forecast {
		return r
	}
	sweep := p.view.Sweeps[r.Sweep.ID]
	if p.isEarlier(sweep, r.GPU, r.Driver, r.Lead) {
		r.MarkEarlier()
	}
	r.NoteOtherJobs(p.listOtherJobs(sweep, r.GPU, r.Driver))
	return r
}

// qualifyReport does the same for a whole report.
func (r *rollouts) qualifyReport(ctx context.Context, d *diff.Document) {
	view, _ := r.look()
	sweep := view.Sweeps[d.After.Sweep.ID]
	if sweep == nil || d.Report.Forecast {
		return
	}
	p := r.lookBackOn(ctx, view, sweep)
	if p.isEarlier(sweep, d.After.GPU, d.After.Driver, d.Report.Lead) {
		d.Report.MarkEarlier()
	}
	d.Report.NoteOtherJobs(p.listOtherJobs(sweep, d.After.GPU, d.After.Driver))
}

// lookBackOn returns what has happened since one sweep.
func (r *rollouts) lookBackOn(ctx context.Context, view registry.View, s *registry.Sweep) present {
	return r.readPresent(ctx, view, func(other *registry.Sweep) bool { return isLaterSweep(other, s) })
}
