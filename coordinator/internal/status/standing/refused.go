package standing

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// A matrix is refused if it is up to date, and yet a scheduler gets no answer for some of the sizes that it lists.

// keepRefusals returns the doubts that can hold at a size that has run. Only a change by the job's owner ends them.
func keepRefusals(doubts warning.List) warning.List {
	return doubts.Only(warning.BandsUnknown, warning.ChangedByOutput, warning.SameAtAllSizes, warning.UnusedSize,
		warning.FellShort, warning.HidesGrowth, warning.WithheldVariable, warning.VariesWidely)
}

// findRefusals returns those of the last of some cells that has any. all are the doubts within their range.
func (j *jobJudge) findRefusals(cells []proto.Cell, model string, all warning.List) warning.List {
	if len(keepRefusals(all)) == 0 {
		return nil
	}
	for _, c := range slices.Backward(cells) {
		if refusals := keepRefusals(j.askQuota(model, c)); len(refusals) > 0 {
			return refusals
		}
	}
	return nil
}

// doubtUntestedCaps returns the doubt of the first of some cells whose cap has to be tested by measuring it again.
func (j *jobJudge) doubtUntestedCaps(cells []proto.Cell, l *lag) warning.List {
	isUntested := map[place]bool{}
	for _, c := range l.outdated {
		isUntested[placeOf(c.Cell)] = isUntested[placeOf(c.Cell)] || c.hasUntestedCap
	}
	for _, c := range lists.Keep(cells, func(c proto.Cell) bool { return isUntested[placeOf(c)] }) {
		if doubts := j.askQuota(l.model, c).Only(warning.BandsUnknown); len(doubts) > 0 {
			return doubts
		}
	}
	return nil
}

// listRefusals takes all wishes of one name, and goes by the matrix as it was last submitted.
func listRefusals(wishes []*wish) (reasons []Reason) {
	last := findLastRequest(wishes)
	for _, w := range wishes {
		if w.request == last && len(w.refusals) > 0 {
			reason := health.SweepReason{Message: findGravest(w.refusals).Message, Next: health.NextOther}
			reasons = lists.AddNew(reasons, Reason{SweepReason: reason})
		}
	}
	return reasons
}
