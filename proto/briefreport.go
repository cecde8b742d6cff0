package proto

import (
	"cmp"
	"slices"
)

// Nobody reads a table of more than MostRows cells. A larger sweep shows SampleRows of them.
const (
	MostRows   = 500
	SampleRows = 50
)

// Beside that sample, a brief report has the first cellsPerReason cells for each of mostReasons reasons,
// mostInWork of the cells that are in work, and mostRecorded of those with a recording. A screen compares the formulas
// with these.
const (
	cellsPerReason = 3
	mostReasons    = 20
	mostInWork     = 20
	mostRecorded   = 500
)

// OmittedCells counts the cells that a brief report leaves out.
type OmittedCells struct {
	Cells        int             `json:"cells" doc:"How many cells are left out."`
	InWork       int             `json:"in_work" doc:"How many of them are queued or have runs to come."`
	Reasons      []OmittedReason `json:"reasons,omitempty" doc:"How many of them have the reason of a listed cell."`
	OtherReasons int             `json:"other_reasons" doc:"How many of them have a reason that no listed cell has."`
}

// OmittedReason counts the omitted cells that have one state and reason.
type OmittedReason struct {
	State  CellState `json:"state" doc:"The state of these cells."`
	Reason string    `json:"reason" doc:"The reason that they all give."`
	Cells  int       `json:"cells" doc:"How many they are."`
}

// CountLike returns how many omitted cells have the state and the reason of a listed one.
func (o OmittedCells) CountLike(c CellReport) int {
	for _, r := range o.Reasons {
		if r.State == c.State && r.Reason == c.Reason {
			return r.Cells
		}
	}
	return 0
}

// IsInWork reports whether one of the report's cells is queued, or has runs to come.
func (r *Report) IsInWork(c *CellReport) bool {
	isUnverified := c.State == CellPredicted && r.State == "running"
	return c.State == CellRunning || c.State == CellRecorded || isUnverified
}

// SampleCells returns the indexes of up to SampleRows cells. They are evenly spread, among those with a boundary if
// there are any.
func SampleCells(cells []CellReport) []int {
	var all, withBoundary []int
	for i := range cells {
		all = append(all, i)
		if cells[i].Boundary.Boundary > 0 {
			withBoundary = append(withBoundary, i)
		}
	}
	if len(withBoundary) > 0 {
		all = withBoundary
	}
	if len(all) <= SampleRows {
		return all
	}

	sample := make([]int, SampleRows)
	for i := range sample {
		sample[i] = all[i*(len(all)-1)/(SampleRows-1)]
	}
	return sample
}

// Brief returns the report with only the cells that a screen needs, in their order. Omitted counts the others.
// A report of up to MostRows cells stays as it is.
func (r Report) Brief() Report {
	if len(r.Cells) <= MostRows {
		return r
	}

	isKept := make([]bool, len(r.Cells))
	inWork := r.findFirst(mostInWork, r.IsInWork)
	recorded := r.findFirst(mostRecorded, func(c *CellReport) bool { return c.PeakAllocated > 0 })
	for _, i := range slices.Concat(SampleCells(r.Cells), r.findExamples(), r.findExtremes(), inWork, recorded) {
		isKept[i] = true
	}

	brief := r
	brief.Cells = nil
	for i := range r.Cells {
		if isKept[i] {
			brief.Cells = append(brief.Cells, r.Cells[i])
		}
	}
	brief.Omitted = r.countOmitted(isKept)
	return brief
}

// reasonOf returns a key that is equal for the cells that say the same of themselves.
func reasonOf(c *CellReport) OmittedReason { return OmittedReason{State: c.State, Reason: c.Reason} }

// findExamples returns the first cells that give each reason. Failed cells come before the others.
func (r *Report) findExamples() (found []int) {
	taken := map[OmittedReason]int{}
	for _, ofFailed := range []bool{true, false} {
		for i := range r.Cells {
			c := &r.Cells[i]
			if c.Reason == "" || (c.State == CellFailed) != ofFailed {
				continue
			}
			count := taken[reasonOf(c)]
			if count < cellsPerReason && (count > 0 || len(taken) < mostReasons) {
				taken[reasonOf(c)]++
				found = append(found, i)
			}
		}
	}
	return found
}

func (r *Report) findFirst(most int, isWanted func(*CellReport) bool) (found []int) {
	for i := range r.Cells {
		if len(found) < most && isWanted(&r.Cells[i]) {
			found = append(found, i)
		}
	}
	return found
}

// findExtremes returns the cells with the least and the greatest length and batch size, for the settings of each of
// the report's formulas. They show which part of a formula is the sweep's own.
func (r *Report) findExtremes() (found []int) {
	type settings struct {
		chunkSize int
		env       string
	}
	cellsOf := map[settings][]int{}
	for i := range r.Coefficients {
		group := &r.Coefficients[i].Group
		cellsOf[settings{group.ChunkSize, EnvString(group.Env)}] = nil
	}
	for i := range r.Cells {
		key := settings{r.Cells[i].ChunkSize, EnvString(r.Cells[i].Env)}
		if cells, hasFormula := cellsOf[key]; hasFormula {
			cellsOf[key] = append(cells, i)
		}
	}

	byLength := func(a, b int) int { return cmp.Compare(r.Cells[a].SeqLen, r.Cells[b].SeqLen) }
	byBatch := func(a, b int) int { return cmp.Compare(r.Cells[a].Batch, r.Cells[b].Batch) }
	for _, cells := range cellsOf {
		if len(cells) > 0 {
			found = append(found, slices.MinFunc(cells, byLength), slices.MaxFunc(cells, byLength))
			found = append(found, slices.MinFunc(cells, byBatch), slices.MaxFunc(cells, byBatch))
		}
	}
	return found
}

func (r *Report) countOmitted(isKept []bool) (omitted OmittedCells) {
	indexOf := map[OmittedReason]int{}
	for i := range r.Cells {
		key := reasonOf(&r.Cells[i])
		if _, isKnown := indexOf[key]; isKept[i] && key.Reason != "" && !isKnown {
			indexOf[key] = len(omitted.Reasons)
			omitted.Reasons = append(omitted.Reasons, key)
		}
	}

	for i := range r.Cells {
		c := &r.Cells[i]
		if isKept[i] {
			continue
		}
		omitted.Cells++
		if r.IsInWork(c) {
			omitted.InWork++
		}
		if at, isListed := indexOf[reasonOf(c)]; isListed {
			omitted.Reasons[at].Cells++
		} else if c.Reason != "" {
			omitted.OtherReasons++
		}
	}
	return omitted
}
