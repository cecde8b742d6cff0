package standing

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A matrix that only lacks a driver still has trusted answers under the others, and its standing says so.

// driverCover says under which of today's drivers some answers hold, and under which they were never measured.
type driverCover struct {
	holds, missing []string
	// hasOtherDoubts says that the missing drivers are not all that is wrong.
	hasOtherDoubts bool
}

func (c *driverCover) add(other driverCover) {
	c.holds = lists.AddNew(c.holds, other.holds...)
	c.missing = lists.AddNew(c.missing, other.missing...)
	c.hasOtherDoubts = c.hasOtherDoubts || other.hasOtherDoubts
}

func listDrivers(onModel []*hosts) []string {
	return lists.Distinct(onModel, func(h *hosts) string { return h.stack.Driver })
}

// coverDespite judges the answers for some cells again, under the drivers that have no gap in a lag.
func (j *jobJudge) coverDespite(l *lag, cells []proto.Cell, onModel []*hosts) (c driverCover) {
	hasOtherCause := func(g gap) bool { return g.isOfChangedJob() || g.namesTorch }
	if len(l.gaps) == 0 || len(l.outdated) > 0 || slices.ContainsFunc(l.gaps, hasOtherCause) {
		return driverCover{hasOtherDoubts: true}
	}
	c.missing = listDrivers(lists.Map(l.gaps, func(g gap) *hosts { return g.hosts }))
	c.holds = leaveOut(listDrivers(onModel), c.missing)
	if len(c.holds) > 0 {
		narrow := j.narrowTo(c.holds)
		doubts := narrow.listAllDoubts(cells, l.model).With(narrow.listDoubts(cells, &lag{model: l.model})...)
		c.hasOtherDoubts = len(doubts) > 0
	}
	return c
}

// narrowTo returns a judge of the same job that asks only about some drivers.
func (j *jobJudge) narrowTo(drivers []string) *jobJudge {
	key := strings.Join(drivers, ",")
	if j.narrowed[key] == nil {
		narrow := *j
		narrow.drivers = drivers
		narrow.formulas = map[formulaKey]formula{}
		j.narrowed[key] = &narrow
	}
	return j.narrowed[key]
}

// splitDrivers returns the drivers under which all answers of a matrix's wishes hold, and the missing ones. Both are
// nil unless each has a driver, and nothing else is in doubt.
func splitDrivers(wishes []*wish) (holds, missing []string) {
	var all driverCover
	for _, w := range wishes {
		all.add(w.cover)
		all.add(driverCover{hasOtherDoubts: w.awaitsFirstResult || w.isOutdated})
	}
	holds = leaveOut(all.holds, all.missing)
	if all.hasOtherDoubts || len(holds) == 0 || len(all.missing) == 0 {
		return nil, nil
	}
	slices.SortFunc(holds, lists.CompareNatural)
	slices.SortFunc(all.missing, lists.CompareNatural)
	return holds, all.missing
}

func leaveOut(drivers, unwanted []string) []string {
	return lists.Keep(drivers, func(driver string) bool { return !slices.Contains(unwanted, driver) })
}
