package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Missing lists the groups of a view that lack a formula or wait for a newer one, in the order of their keys.
func (f *Groups) Missing(v registry.View) []proto.MissingFormula {
	f.catchUp(v)
	return f.listMissing(slices.Collect(maps.Keys(f.cohorts)))
}

// MissingOf is Missing for the groups that have a workload and exactly these variables.
func (f *Groups) MissingOf(v registry.View, workload string, env map[string]string) []proto.MissingFormula {
	f.catchUp(v)
	return f.listMissing(f.cohortsOf[jobName{workload, proto.EnvString(env)}])
}

func (f *Groups) catchUp(v registry.View) {
	if f.cohorts == nil || !f.increases.HasSameEvents(v.Inventory.Increases) || !f.follow(v) {
		f.reset(v.Inventory.Increases)
		f.follow(v)
	}
	f.update(v)
}

func (f *Groups) listMissing(cohorts []registry.GroupKey) (out []proto.MissingFormula) {
	for _, key := range slices.SortedFunc(slices.Values(cohorts), registry.GroupKey.Compare) {
		c := f.cohorts[key]
		if !c.isAtWork() && len(c.groups) == 0 && c.countIn(proto.CellCancelled) == len(c.settled) {
			continue // all cells were cancelled before they gave anything, so nobody waits for a formula
		}
		groups := slices.SortedFunc(slices.Values(c.groups), func(a, b *group) int { return a.fit.Key.Compare(b.fit.Key) })
		if len(groups) == 0 || c.isIdle() {
			groups = []*group{{cohort: c, fit: Fit{Key: key, Group: c.example.Group()}}}
			groups[0].fit.Group.CUDA, groups[0].fit.Group.Torch = "", ""
		}
		for _, g := range groups {
			if m := g.describeMissing(); len(m.Targets) > 0 {
				out = append(out, m)
			}
		}
	}
	return out
}

// countIn returns how many of the cohort's finished cells are in a state.
func (c *cohort) countIn(state proto.CellState) (n int) {
	for _, rec := range c.settled {
		if rec.Settled.State == state {
			n++
		}
	}
	return n
}

// follow takes what has changed. It returns false where a record is gone.
func (f *Groups) follow(v registry.View) bool {
	for before, rec := range v.Records.Since(f.records) {
		if rec == nil {
			return false
		}
		f.see(v, f.cohortOf(rec), before, rec)
	}
	f.records = v.Records
	return true
}

func (g *group) describeMissing() proto.MissingFormula {
	m := proto.MissingFormula{Group: g.fit.Group, QuotaKind: g.fit.Key.QuotaKind, Origin: g.fit.Key.Origin,
		Targets: []string{"allocated", "reserved", "process", proto.TargetCap, proto.TargetReserve}}
	awaited := (g.outdated || g.isChecking()) && g.bounded >= fewestCells && !g.lacksNews
	if g.committed != nil && !awaited && !g.cohort.isAtWork() {
		m.Targets = slices.DeleteFunc(m.Targets, func(target string) bool {
			return slices.ContainsFunc(g.committed.Models, func(c proto.Coefficients) bool { return c.Target == target })
		})
	}
	switch {
	case g.cohort.isAtWork() && !awaited:
		m.Reason = proto.MissingRunning
		m.Message = "the formulas are fitted when all of a sweep's cells with these settings have finished"
	case g.inherited:
		m.Reason, m.Message = proto.MissingUpgrade, "an older version swept these settings: submit the matrix again under a new name to fit the formulas"
	case awaited && g.awaitsReruns():
		m.Reason = proto.MissingFitting
		m.Message = "the formulas are fitted when the job's earlier cells have been measured again"
	case awaited && g.isChecking():
		m.Reason = proto.MissingFitting
		m.Message = fmt.Sprintf("the formulas are being tested at other sizes, with %s done",
			lists.Counted(len(g.fit.Checks), "run"))
	case awaited && len(g.fit.Checks) > 0:
		m.Reason = proto.MissingFitting
		m.Message = fmt.Sprintf("the formulas are being updated after %s; the earlier ones are served meanwhile",
			lists.Counted(len(g.fit.Checks), "test run"))
	case awaited:
		m.Reason = proto.MissingFitting
		m.Message = "the formulas are being fitted"
	case g.bounded < fewestCells:
		cure := ": sweep more lengths"
		if g.cohort.countIn(proto.CellFailed) > 0 {
			cure = ". Cells failed, and fleetctl matrix status says why"
		} else if g.cohort.countIn(proto.CellCancelled) > 0 {
			cure = ", since cells were cancelled"
		}
		m.Reason = proto.MissingTooFewCells
		m.Message = fmt.Sprintf("a formula needs boundaries at %d or more lengths or batch sizes, and these settings have %d%s", fewestCells, g.bounded, cure)
	case g.gaveNoFormula:
		m.Reason = proto.MissingTooFewCells
		m.Message = "a run with these settings filled the card, and none of the swept sizes is known to fit it: " +
			"sweep them or smaller ones with search.certify: all"
	default:
		m.Reason = proto.MissingTooFewCells
		m.Message = fmt.Sprintf("too few runs have measured the peaks for %s: sweep more lengths", strings.Join(m.Targets, ", "))
	}
	return m
}
