package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
)

// DescribeFailure is models.DescribeFailure for the group's job.
func (g *Group) DescribeFailure(seqLen, batch int) warning.Warning {
	return models.DescribeFailure(g.situation().Knowledge, facts.Size{SeqLen: seqLen, Batch: batch})
}

// AdviseWaiting says what is going to give a formula for a size that has none, or returns "" if nothing is. isFitting
// says that a fit of the group is due.
func (g *Group) AdviseWaiting(seqLen, batch int, isFitting bool) string {
	known := g.situation().Knowledge
	if sweep := known.FindTestingSweep(facts.Size{SeqLen: seqLen, Batch: batch}); sweep != "" {
		return wording.WaitForSweep(sweep)
	}

	isSwept := known.Measured.Summary().Domain.Contains(seqLen, batch)
	if isSwept && (isFitting || known.IsBeingTested()) {
		return "wait for the fit and its test runs, which are under way"
	}
	return ""
}
