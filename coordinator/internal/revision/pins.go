package revision

import (
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// A pinned formula keeps its terms and the verdict that it was stored with. It is too low only if it lies below what
// one of its sizes is known to need. To lie below the newest formula is no fault, since each fit moves a little.

// Lack returns by how much a pinned cap or reserve is too low, in whole MiB.
func (a Answer) Lack(c proto.Coefficients) (most proto.Bytes) {
	if len(a.Newest) == 0 || !c.IsLimit() {
		return 0
	}
	for _, g := range a.Groups {
		most = max(most, g.Lack(c))
	}
	if most < proto.MiB {
		return 0
	}
	return most.RoundUp(proto.MiB)
}

// judgePin adds to a pinned piece what today's runs do not vouch for.
func (a Answer) judgePin(c proto.Coefficients) proto.Coefficients {
	if !c.IsLimit() {
		return c
	}
	c = formulaset.WarnPin(c, wording.Simulated(c.Origin, c.Group.Driver))
	for _, g := range a.Groups {
		c = formulaset.WarnPin(c, g.ListPinDoubts(c.Domain)...)
	}
	return c
}
