package recommend

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Check runs test one prediction, but an answer comes from whichever memory model is stored now. This file ties the two
// together: a size that has not run is trusted only if a finished fit, for exactly its GPU model, driver, torch and
// version of the job, has passed there.

// listTestedFormulas returns the caps with which such a fit has passed at a query's size. It leaves out a fit that has
// lost a run since, or whose job has grown.
func listTestedFormulas(q *boundary.Query, torch string) []boundary.Formula {
	return lists.Keep(q.ListCapFormulas(), func(c boundary.Formula) bool {
		if !answer.IsVersion(c.Group.Torch, torch) || !q.HasTested(c.Fit, *c.Coefficients) {
			return false
		}
		hasGrown := q.IncreasesSince(c.Fit.Since()).Inside(0) > 0
		return !hasGrown && !q.Fleet().HasLostRunOf(c.Fit)
	})
}

// coverTestedFormula raises a quota to the first of some tested formulas, if none of them was fitted with today's
// memory models. So a size keeps its trust while its model is replaced, as during another team's sweep. It does
// the same while a model cannot be read, since only the formula then has the margin for the workspaces that it leaves
// out.
func coverTestedFormula(q *boundary.Query, f boundary.Finding, tested []boundary.Formula) boundary.Finding {
	hasTodaysModels := func(c boundary.Formula) bool { return q.HasModelsOf(c.Fit) }
	at := slices.IndexFunc(tested, hasTodaysModels)
	why := UntilModelIsTested
	switch {
	case !q.Models.KnowsLeaps():
		why = "to reach the tested formula, while the memory model cannot be read"
	case at >= 0:
		return coverGuessedWorkspaces(q, f, tested[at])
	}
	lack := q.QuotaFrom(tested[max(0, at)]) - f.Quota
	if lack <= 0 {
		return f
	}
	f.ReachesFormula = true
	return f.WithMargin(sizing.Margin{Rule: sizing.Fragmentation, Bytes: lack, Why: why})
}

// coverGuessedWorkspaces adds the margin for those to a prediction, as far as a formula from the same model goes.
func coverGuessedWorkspaces(q *boundary.Query, f boundary.Finding, tested boundary.Formula) boundary.Finding {
	if f.Basis != answer.BasisProgram {
		return f
	}
	given := sizing.Margins(f.Margins).Total(sizing.Fragmentation)
	wanted := q.Models.AllowForWorkspaces(q.Size, f.Boundary) - given
	lack := min(wanted, q.QuotaFrom(tested)-f.Quota).RoundDown(proto.DefaultStep)
	if lack <= 0 {
		return f
	}
	const why = "fragmentation may take as much as at other sizes, since the sizes of some workspaces are guessed"
	return f.WithMargin(sizing.Margin{Rule: sizing.Fragmentation, Bytes: lack, Why: why})
}

// UntilModelIsTested is the reason of the margin that coverTestedFormula adds for a new model.
const UntilModelIsTested = "to reach the tested formula, until the new memory model has been tested too"
