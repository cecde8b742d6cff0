package lift

import (
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// allowForUnevenSteps gives a piece the margin that the job's quotas have for those.
func (g *Group) allowForUnevenSteps(c proto.Coefficients) proto.Coefficients {
	known := g.situation().Knowledge
	if !known.MayHaveUnevenSteps() {
		return c
	}
	env := proto.Cell{Env: c.Group.Env}.AllocatorEnv()
	settings, _ := allocator.SettingsFromEnv(env) // after an error, the defaults get the larger margin
	return formulaset.AddShare(c, sizing.ShareForUnevenSteps(settings.Expandable), known.Summary.Weights())
}
