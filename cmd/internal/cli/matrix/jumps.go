package matrix

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// describeJumps says where the memory of a sweep's jobs jumps, in one line for each job.
func describeJumps(r proto.Report) (lines []string) {
	if r.Habits.ChangesNextRun() { // its runs differ because of those, and not because of their sizes
		return nil
	}
	batches := lists.Distinct(r.Cells, func(c proto.CellReport) int { return c.Batch })
	for _, ofJob := range lists.Group(r.Jumps, func(j proto.Jump) string { return j.Cells }) {
		places := lists.Map(ofJob, func(j proto.Jump) string { return describePlace(j) + describeBatches(j, batches) })
		line := "Memory jumps"
		if ofJob[0].Cells != "" {
			line = "For " + ofJob[0].Cells + ", memory jumps"
		}
		line += " " + joinPlaces(places) + "."
		isOpen := func(j proto.Jump) bool { return !j.IsLocated() && !j.Repeats() }
		hasFinished := r.State == registry.SweepSettled && !r.IsFitting()
		if slices.ContainsFunc(ofJob, isOpen) && hasFinished && len(r.CrashedChecks) == 0 {
			line += " Raise search.checks to find out where; until then, the lengths in between get the larger amount."
		}
		lines = append(lines, line)
	}
	return lines
}

func describePlace(j proto.Jump) string {
	each := "after each length that is "
	if j.Offset > 0 {
		each += fmt.Sprintf("%d below ", j.Offset)
	} else if j.Offset < 0 {
		each += fmt.Sprintf("%d above ", -j.Offset)
	}
	switch {
	case j.PowerOfTwo:
		return each + "a power of two"
	case j.Multiple > 0:
		return each + fmt.Sprintf("a multiple of %d", j.Multiple)
	case j.IsLocated():
		return fmt.Sprintf("after length %d", j.SeqLen[0])
	}
	return fmt.Sprintf("between lengths %d and %d", j.SeqLen[0], j.SeqLen[1])
}

// describeBatches is empty for a jump that holds for all of the sweep's batch sizes, which are sorted.
func describeBatches(j proto.Jump, swept []int) string {
	switch {
	case len(swept) == 0 || (j.Batch[0] <= swept[0] && j.Batch[1] >= swept[len(swept)-1]):
		return ""
	case j.Batch[0] == j.Batch[1]:
		return fmt.Sprintf(" at batch %d", j.Batch[0])
	}
	return fmt.Sprintf(" at batch %d to %d", j.Batch[0], j.Batch[1])
}

func joinPlaces(places []string) string {
	last := len(places) - 1
	if last == 0 {
		return places[0]
	}
	return strings.Join(places[:last], ", ") + " and " + places[last]
}
