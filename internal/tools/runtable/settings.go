package runtable

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

// A column that is not used may tell programs or settings apart. One curve through all their runs then misses some.

const (
	// maxSettingValues is the most values of a column that may be a setting. One with more is a name or a measurement.
	maxSettingValues = 8
	// badMiss is the relative error from which a fit warns that it misses a run.
	badMiss = 0.05
)

// columnValues are the first few values of a column among the fitted runs of a group.
type columnValues struct {
	runs     int
	distinct []string
}

func (v *columnValues) add(text string) {
	v.runs++
	if len(v.distinct) <= maxSettingValues && !slices.Contains(v.distinct, text) {
		v.distinct = append(v.distinct, text)
	}
}

// mayBeSetting reports whether the values repeat. Numbers must repeat more often, since two runs may take equally long.
func (v *columnValues) mayBeSetting() bool {
	count := len(v.distinct)
	if count < 2 || count > maxSettingValues {
		return false
	}
	if slices.ContainsFunc(v.distinct, isNumber) {
		return 2*count <= v.runs
	}
	return count < v.runs
}

// unusedColumns collects the values of the columns that play no part, for each group.
type unusedColumns struct {
	header  header
	places  []int
	byGroup map[int][]columnValues
}

func newUnusedColumns(h header) unusedColumns {
	u := unusedColumns{header: h, byGroup: map[int][]columnValues{}}
	for at, name := range h.names {
		meaning := h.named.meaning(name)
		isRead := slices.ContainsFunc(h.columns, func(c column) bool { return c.at == at })
		isUnused := !isRead && meaning.field <= unused && meaning.rank != rankNamed
		if isUnused && plain(name) != "" && len(u.places) < maxVariants {
			u.places = append(u.places, at)
		}
	}
	return u
}

func (u unusedColumns) see(row Row, cells []string) {
	if row.LeftOut != "" || len(u.places) == 0 {
		return
	}
	if u.byGroup[row.Group] == nil {
		u.byGroup[row.Group] = make([]columnValues, len(u.places))
	}
	for i, at := range u.places {
		u.byGroup[row.Group][i].add(cells[at])
	}
}

// listSettings returns the names of the columns that may be settings, for each group.
func (u unusedColumns) listSettings() map[int][]string {
	names := map[int][]string{}
	for group, columns := range u.byGroup {
		for i, values := range columns {
			if values.mayBeSetting() {
				names[group] = append(names[group], u.header.names[u.places[i]])
			}
		}
	}
	return names
}

// noteUnusedSettings names the columns that may explain why a fit misses its runs.
func noteUnusedSettings(models []fit.Model, columns []string) []string {
	misses := slices.ContainsFunc(models, func(m fit.Model) bool { return m.ResidualMaxRel > badMiss })
	if !misses || len(columns) == 0 {
		return nil
	}
	name := "NAME"
	if len(columns) == 1 && shown(columns[0]) == columns[0] {
		name = plain(columns[0]) // it needs no quotes in a shell, and names the same column
	}
	return []string{fmt.Sprintf("the fit may miss because it mixes runs that differ in %s: "+
		"--column param=%s fits each value by itself", listed(columns), name)}
}
