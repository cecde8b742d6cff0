package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// After an increase, a job's older results stay in force until they are measured again, but nothing new may rest on
// them. No cell is predicted from them, and no check run tests them. The check runs that did are void, and are deleted
// once the last of those results is gone. Until then they count, like any run.

// outdated is what is older than an increase, among the cohorts that share their recordings and memory models. Those
// differ only in allocator settings and the kind of quota.
type outdated struct {
	cohorts []*cohort
	// cells counts the outdated cells by the torch that they ran under. It is "" if they were only predicted.
	cells multiset[string]
	// named counts them and the void check runs in each family that has them: by the torch that their matrix names, and
	// by the one that they ran under.
	named multiset[string]
	void  map[registry.Key]*registry.Record
}

// outdatedRecords has that for all cohorts.
type outdatedRecords struct {
	increases registry.Increases
	outdated  map[registry.FamilyKey]*outdated
	withVoid  pending[*outdated]
	// hasLendingChanged says that mayLend gives other answers than it did.
	hasLendingChanged bool
}

// shareOutdated gives a new cohort what is outdated in its family.
func (f *Groups) shareOutdated(c *cohort, family registry.FamilyKey) {
	if f.outdated[family] == nil {
		f.outdated[family] = &outdated{void: map[registry.Key]*registry.Record{}}
	}
	c.outdated = f.outdated[family]
	c.outdated.cohorts = append(c.outdated.cohorts, c)
}

// seeOutdated takes a record that has changed. before is nil for a new one.
func (f *Groups) seeOutdated(o *outdated, before, rec *registry.Record) {
	if len(f.increases) == 0 {
		return
	}
	torches := len(o.cells)
	named := len(o.named)
	void := len(o.void)
	o.count(f.increases, before, -1)
	o.count(f.increases, rec, 1)
	f.hasLendingChanged = f.hasLendingChanged || len(o.named) != named
	if len(o.cells) != torches || len(o.void) != void {
		for _, c := range o.cohorts {
			f.changed.add(c)
		}
	}
	if len(o.void) > 0 {
		f.withVoid.add(o)
	} else {
		delete(f.withVoid, o)
	}
}

// count adds a record, or takes it out. by is 1 or -1.
func (o *outdated) count(increases registry.Increases, rec *registry.Record, by int) {
	if rec == nil || rec.Recheck != nil {
		return
	}
	isVoid := increases.Void(rec)
	isOutdated := !rec.IsCheck() && increases.Outdate(rec)
	if isOutdated {
		o.cells.add(rec.InForce().Group().Torch, by)
	}
	if isOutdated || isVoid {
		o.named.add(rec.Cell.Torch, by)
		o.named.add(rec.InForce().Group().Torch, by)
	}
	delete(o.void, rec.Key)
	if isVoid && by > 0 {
		o.void[rec.Key] = rec
	}
}

// hasCells reports whether the answers under a version of torch rest on outdated cells. like is one of their cells. The
// predicted ones that name no version belong to that of the oldest recording. They do not count if like names its own,
// since they are then from before an upgrade.
func (o *outdated) hasCells(torch string, like *proto.Cell) bool {
	recorded := o.cohorts[0].recorded
	isOldest := recorded.len() == 0 || recorded.first().Group().Torch == torch
	hasPredicted := o.cells[""] > 0 && like.Torch == "" && isOldest
	return o.cells[torch] > 0 || hasPredicted
}

// holdsBack reports whether a check run under a version of torch would be void from the start.
func (o *outdated) holdsBack(torch string, like *proto.Cell) bool {
	for _, rec := range o.void {
		if rec.InForce().Group().Torch == torch {
			return true
		}
	}
	return o.hasCells(torch, like)
}

// mayLend reports whether a cell may be predicted from the others of its family.
func (o *outdated) mayLend(rec *registry.Record) bool { return o.named[rec.Cell.Torch] == 0 }

// listDiscards returns the check runs that can go now, in order: the void ones, and those that test another job.
func (p *Planner) listDiscards() []registry.Key {
	keys := slices.Collect(each(p.unlike, func(m *memo) registry.Key { return m.key }))
	for o := range p.fits.withVoid {
		for key, rec := range o.void {
			stillCounts := rec.IsCheck() && rec.HasShownNeed() && o.hasCells(rec.Group().Torch, &rec.Cell)
			if !stillCounts {
				keys = append(keys, key)
			}
		}
	}
	slices.SortFunc(keys, registry.Key.Compare)
	return slices.Compact(keys)
}
