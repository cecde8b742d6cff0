package registry

import (
	"cmp"
	"fmt"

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
	for _, family := range lists.Group(borrowing, func(r *Record) FamilyKey { return FamilyOf(r.Key.Origin, r.Cell) }) {
		program := v.Programs[FamilyOf(family[0].Key.Origin, family[0].Cell)]
		if program == nil {
			continue
		}
		extra := countRecordings(family, program)
		switch {
		case program.Stale != "":
			extra.Reason = "the memory model is not used any more, since " + program.Stale
		case program.Refused != "":
			extra.Reason = fmt.Sprintf("%s gave no memory model: %s",
				lists.Counted(len(program.Inputs), "recording"), program.Refused)
		case extra.Recordings+extra.Left > usualRecordings && isAnyUncovered(family, program):
			extra.Reason = "the memory model leaves some of their sizes out, so each of those is recorded"
		default:
			continue
		}
		extra.Cells = describeFamily(family[0].Cell)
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
	for _, sameSize := range lists.Group(family, func(r *Record) [2]int { return [2]int{r.Cell.SeqLen, r.Cell.Batch} }) {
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

func describeFamily(c proto.Cell) string {
	text := "the cells of batch 1"
	if c.Batch > 1 {
		text = "the cells of batch 2 and more"
	}
	if c.ChunkSize > 0 {
		text += fmt.Sprintf(" in chunks of %d", c.ChunkSize)
	}
	if env := proto.EnvString(c.ProgramEnv()); env != "" {
		text += " with " + env
	}
	return fmt.Sprintf("%s on %s %s", text, c.GPU, c.Driver)
}
