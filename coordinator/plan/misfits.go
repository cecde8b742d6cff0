package plan

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// misfits are the cells that filled their card, for the cohorts that differ only in the kind of quota. Such a run had
// no quota, so it cuts a hole into the formulas of them all.
type misfits struct {
	cohorts []*cohort
	cells   map[registry.Key]*registry.Record
}

// shareMisfits gives a new cohort the misfits of its settings.
func (f *Groups) shareMisfits(c *cohort, key registry.GroupKey) {
	key.QuotaKind = ""
	if f.misfits[key] == nil {
		f.misfits[key] = &misfits{cells: map[registry.Key]*registry.Record{}}
	}
	c.misfits = f.misfits[key]
	c.misfits.cohorts = append(c.misfits.cohorts, c)
}

// seeMisfit takes a record that has changed, and has the cohorts looked at if it became a misfit or is none any more.
func (f *Groups) seeMisfit(m *misfits, rec *registry.Record) {
	wasMisfit := m.cells[rec.Key] != nil
	isMisfit := rec.FilledCard() != nil
	if wasMisfit == isMisfit {
		return
	}
	if isMisfit {
		m.cells[rec.Key] = rec
	} else {
		delete(m.cells, rec.Key)
	}
	for _, c := range m.cohorts {
		f.changed.add(c)
	}
}

// listOthersMisfits returns the misfits under other kinds of quota than the cohort's, in order.
func (c *cohort) listOthersMisfits() []registry.Key {
	keys := slices.SortedFunc(maps.Keys(c.misfits.cells), registry.Key.Compare)
	return slices.DeleteFunc(keys, func(key registry.Key) bool {
		return c.misfits.cells[key].Cell.QuotaKind == c.example.Cell.QuotaKind
	})
}
