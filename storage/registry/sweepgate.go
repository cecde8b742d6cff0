package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Builds up to 0.11.0 take a sweep for one job, drop a command's parameters, and overflow at the largest sizes. So a
// matrix with any of these needs version 11. A sweep without a source, such as that of a reported size, only follows
// one that has a source, and those builds made it too.

// needsVersion11 reports whether a sweep has cells that a build up to 0.11.0 would get wrong. It may be nil.
func (add *AddSweep) needsVersion11() bool {
	if add == nil || add.Source == "" {
		return false
	}
	return slices.ContainsFunc(add.Cells, func(c proto.Cell) bool { return isVersion11Cell(c, add.Cells[0]) })
}

// isVersion11Cell reports whether a cell is new to version 11 in a sweep that begins with first.
func isVersion11Cell(c, first proto.Cell) bool {
	hasCommandParams := c.Workload.DescribeCommandParams() != ""
	return c.IsLarge() || hasCommandParams || c.Workload.CompareVariants(first.Workload) != 0
}

// hasVersion11Sweeps is needsVersion11 for the sweeps of a view.
func (v View) hasVersion11Sweeps() bool {
	for _, s := range v.Sweeps {
		if s.Source == "" {
			continue
		}
		var first *Record
		for _, id := range s.Cells {
			r := v.Records.Get(Key{Origin: s.Origin, Cell: id})
			first = cmp.Or(first, r)
			if r != nil && isVersion11Cell(r.Cell, first.Cell) {
				return true
			}
		}
	}
	return false
}
