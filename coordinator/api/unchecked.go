package api

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// describeUnchecked returns a note for each group whose caps or reserves are drafts or unchecked at some sizes.
// Clients of all releases pass an answer's notes on as warnings, whereas a caller can overlook a piece's verdict.
func describeUnchecked(pieces []proto.Coefficients) (notes []string) {
	for _, set := range formulaset.Split(lists.Keep(pieces, hasNotPassed)) {
		state := "is unchecked"
		advice := "a job may need more, so wait for its check runs, or sweep it with a higher search.checks"
		if formulaset.IsDraft(set[0]) {
			state = "is a draft"
			advice = "fetch it again when its sweep has finished"
		}
		sizes := listChoices(set, func(c proto.Coefficients) string { return describeSizes(c.Domain) })
		notes = append(notes, fmt.Sprintf("%s %s for %s: %s", nameFormula(set[0], "formula"), state, sizes, advice))
	}
	return notes
}

// hasNotPassed reports whether a cap or reserve lacks the fleet's checks. An imported one is not the fleet's to check,
// and one for a single size needs none, since that size was swept.
func hasNotPassed(c proto.Coefficients) bool {
	needsChecks := c.IsLimit() && c.Checked != nil && formulaset.Area(c.Domain) > 1
	return needsChecks && !formulaset.IsChecked(c)
}

func describeSizes(d proto.Domain) string {
	return fmt.Sprintf("lengths %d to %d at batches %d to %d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1])
}
