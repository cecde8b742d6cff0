package registry

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// isExceededBy reports whether a cell's boundary lies above the sweep's quota.max. A cell is searched as far as any
// of its sweeps allows, so it fails only in the status of this one, and its result goes on answering questions.
func (s *Sweep) isExceededBy(r *Record) bool {
	wasSearchedFurther := s.Search.Max > 0 && r.Search.Max != s.Search.Max
	if !wasSearchedFurther || r.Settled == nil {
		return false
	}
	smallestTried := s.Search.Min.RoundUp(cmp.Or(r.Cell.Step, proto.DefaultStep))
	return r.Settled.Boundary.Boundary > max(s.Search.Max, smallestTried)
}

// failAboveMax returns a cell's row as it is for a sweep whose quota.max is too small.
func failAboveMax(row proto.CellReport, most proto.Bytes) proto.CellReport {
	row.State = proto.CellFailed
	row.Reason = fmt.Sprintf("needs more than quota.max, %s: another sweep found its boundary at %s",
		most, row.Boundary.Boundary)
	row.Boundary = proto.Boundary{FailBands: []proto.Band{}}
	row.AtMost = false
	return row
}
