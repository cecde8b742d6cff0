package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// usualRecordings is how many sizes of a family are recorded if its memory model takes one further attempt.
const usualRecordings = 6

// explainExtraRuns says which cells of a sweep have no memory model to be predicted from, and why. records are those
// of the sweep.
func (v View) explainExtraRuns(records []*Record) (extras []proto.ExtraRuns) {
	borrowing := lists.Keep(records, func(r *Record) bool {
		return r.Search.Strategy == proto.StrategyPredict && r.Cell.QuotaKind == proto.QuotaAllocator
	})
	families := lists.Group(borrowing, func(r *Record) FamilyKey { return FamilyOf(r.Key.Origin, r.Cell) })
	programOf := func(family []*Record) *Program { return v.Programs[FamilyOf(family[0].Key.Origin, family[0].Cell)] }
	families = lists.Keep(families, func(family []*Record) bool { return programOf(family) != nil })
	// A user's job has one memory model for batch 1 and for larger batches.
	modelOf := func(family []*Record) string {
		return fmt.Sprint(family[0].Cell.GPU, family[0].Cell.Driver, programOf(family).Inputs)
	}
	for _, sharing := range lists.Group(families, modelOf) {
		family := slices.Concat(sharing...)
		program := programOf(family)
		extra := countRecordings(family, program)
		switch {
		case program.Stale != "":
			extra.Reason = "the memory model is not used any more, since " + program.Stale
		case program.Refused != "":
			extra.Reason = fmt.Sprintf("%s gave no memory model: %s",
				lists.Counted(len(program.Inputs), "recording"), program.Refused)
		case extra.Left > 0, extra.Recordings > usualRecordings && isAnyUncovered(family, program):
			extra.Reason = "the memory model leaves some of their sizes out, so each of those is recorded"
		default:
			continue
		}
		extra.Cells = describeFamily(family)
		extras = append(extras, extra)
	}
	return extras
}

// isPredictable reports whether a memory model covers a cell, and has not refused it.
func isPredictable(r *Record, program *Program) bool {
	isRefused := r.Prediction != nil && r.Prediction.Program != "" && r.Prediction.Refused != ""
	return program.Covers(r.Cell) && !isRefused
}

func isAnyUncovered(family []*Record, program *Program) bool {
	for _, r := range family {
		if r.State() != proto.CellCancelled && !isPredictable(r, program) {
			return true
		}
	}
	return false
}

// countRecordings counts the sizes of a family that were run without a cap, and those that wait for it.
func countRecordings(family []*Record, program *Program) (extra proto.ExtraRuns) {
	sizeOf := func(r *Record) [2]int { return [2]int{r.Cell.SeqLen, r.Cell.Batch} }
	for _, sameSize := range lists.Group(family, sizeOf) {
		wasRun := false
		waits := false
		for _, r := range sameSize {
			wasRun = wasRun || cmp.Or(r.Recording(), r.FilledCard()) != nil
			waits = waits || (r.Settled == nil && !isPredictable(r, program))
		}
		if wasRun {
			extra.Recordings++
		} else if waits {
			extra.Left++
		}
	}
	return extra
}

func describeFamily(family []*Record) string {
	batches := lists.Distinct(family, func(r *Record) int { return r.Cell.Batch })
	text := fmt.Sprintf("the cells of batch %d", batches[0])
	if len(batches) > 1 {
		text += fmt.Sprintf(" to %d", slices.Max(batches))
	}
	c := family[0].Cell
	if c.ChunkSize > 0 {
		text += fmt.Sprintf(" in chunks of %d", c.ChunkSize)
	}
	if settings := lists.AddNew(nil, c.Workload.DescribeCommandParams(),
		proto.EnvString(c.ProgramEnv())); settings != nil {
		text += " with " + strings.Join(settings, " ")
	}
	return fmt.Sprintf("%s on %s %s", text, c.GPU, c.Driver)
}
