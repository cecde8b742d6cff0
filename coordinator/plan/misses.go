package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// followMisses tells each cohort of the reported sizes at which its job has missed. Answers replay such a recording
// under any allocator settings, so the formulas of the other settings must follow too.
func (f *Groups) followMisses(v registry.View) {
	familyOf := func(rec *registry.Record) registry.FamilyKey {
		cell := rec.Cell
		cell.CUDA = ""
		cell.Torch = ""
		return registry.FamiliesOf(rec.Key.Origin, cell)[0]
	}
	misses := map[registry.FamilyKey][]*registry.Record{}
	for _, sweep := range v.ListReportSweeps() {
		if rec := v.ReportedRecord(sweep); sweep.Reported.Missed {
			misses[familyOf(rec)] = append(misses[familyOf(rec)], rec)
		}
	}
	if len(misses) == 0 {
		return
	}
	for key, c := range f.cohorts {
		var others []proto.CellID
		for _, rec := range misses[familyOf(c.example)] {
			if registry.AwaitedGroupOf(rec) != key {
				others = append(others, rec.Key.Cell)
			}
		}
		if !slices.Equal(others, c.othersMisses) {
			c.othersMisses = others
			f.changed.add(c)
		}
	}
}
