package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// allowForUnevenSteps gives a piece the margin that the job's quotas have for those.
func (g *Group) allowForUnevenSteps(c proto.Coefficients) proto.Coefficients {
	known := g.situation().Knowledge
	if !known.MayHaveUnevenSteps() {
		return c
	}
	settings, _ := models.ReadSettings(known, true) //nolint:errcheck // unknown settings get the larger margin
	return formulaset.AddShare(c, settings.ShareForUnevenSteps(), known.Summary.Weights())
}
