package lift

import (
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
)

// findTakenBack warns if a run that went into the fit has been taken back since. A piece may then lie as low as that
// run, although the runs that are left vouch for its sizes. The next fit ends the doubt.
func (g *Group) findTakenBack() warning.Warning {
	if g.hasLostItsCells() || !g.fleet.HasLostRunOf(g.Fit) {
		return warning.Warning{}
	}
	return wording.TakenBack()
}
