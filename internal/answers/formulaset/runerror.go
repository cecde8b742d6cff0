package formulaset

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// IsOfGroup reports whether a cell is one of those that a formula was fitted to, or tested with.
func IsOfGroup(cell proto.CellReport, c proto.Coefficients) bool {
	g := c.Group
	isSameJob := cell.Workload.Equal(g.Workload) && cell.ChunkSize == g.ChunkSize && maps.Equal(cell.Env, g.Env)
	isSameKind := cell.QuotaKind == c.QuotaKind && cell.Origin == c.Origin
	isSameTorch := cell.Stack == nil || g.Torch == "" || cell.Stack.Torch == g.Torch
	isSameStack := cell.GPU == g.GPU && slices.Contains(strings.Split(g.Driver, ","), cell.Driver) && isSameTorch
	return isSameJob && isSameKind && isSameStack
}

// compareWithRuns returns a fit's worst error, as a share of the allocated peak of the recorded runs within its domain,
// and how many those are. like is one of the formulas that have the fit.
func compareWithRuns(fit proto.Fit, like proto.Coefficients, cells []proto.CellReport) (worst float64, runs int) {
	for _, cell := range cells {
		if cell.PeakAllocated <= 0 || !fit.Domain.Contains(cell.SeqLen, cell.Batch) || !IsOfGroup(cell, like) {
			continue
		}
		fitted, _ := fit.Peak(cell.SeqLen, cell.Batch)
		worst = max(worst, math.Abs(fitted/float64(cell.PeakAllocated)-1))
		runs++
	}
	return worst, runs
}
