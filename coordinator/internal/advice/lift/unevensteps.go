package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// OpenForEvenSteps returns a group as it would be served if its job's steps had one size.
func OpenForEvenSteps(fleet *parts.Fleet, fit *facts.Fit) *Group {
	g := Open(fleet, fit)
	g.assumesEvenSteps = true
	return g
}

// allowForUnevenSteps gives a piece the margin that its fit has found for those. A fit without one gets the most that
// any job can lose, until it is made again.
func (g *Group) allowForUnevenSteps(c proto.Coefficients) proto.Coefficients {
	known := g.situation().Knowledge
	if g.assumesEvenSteps || !known.MayHaveUnevenSteps() {
		return c
	}

	margin := g.UnevenSteps()
	if margin == nil {
		settings, _ := models.ReadSettings(known, true) //nolint:errcheck // unknown settings get the larger margin
		margin = &proto.StepsMargin{Share: sizing.MostLossShare(settings.IsSurelyExpandable())}
	}

	c = formulaset.AddShare(c, max(margin.Share, known.LossAtSmallerLimits()), known.Summary.Weights())
	return formulaset.Add(c, "slack", float64(margin.Fixed))
}
