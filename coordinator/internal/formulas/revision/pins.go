package revision

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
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

// judgePin returns the pinned pieces with what today's runs do not vouch for.
func (a Answer) judgePin(increases registry.Increases) formulaset.Set {
	isTooLow := func(c proto.Coefficients) bool { return a.Lack(c) > 0 }
	hasLowPiece := slices.ContainsFunc(a.Set.Target(proto.TargetCap), isTooLow)
	return lists.Map(a.Set, func(c proto.Coefficients) proto.Coefficients {
		if !c.IsLimit() {
			return c
		}
		c = formulaset.WarnPin(c, wording.Simulated(c.Origin, c.Group.Driver))
		for _, g := range a.Groups {
			c = formulaset.WarnPin(c, g.ListPinDoubts(c)...)
		}
		// Where today's formula has no piece, no need is known that the pin could be held against.
		if len(a.Newest) > 0 && !a.Newest.Sizes().Covers(c.Domain) {
			c = formulaset.WarnPin(c, wording.Untested())
		}
		// Growth may affect every size. The known needs are a sample, and this piece may have none that shows it.
		mayBeOutgrown := hasLowPiece && hasEverGrown(increases, c)
		if mayBeOutgrown && !isTooLow(c) && !a.isBackedByNewest(c) {
			c = formulaset.WarnPin(c, wording.OtherPieceTooLow())
		}
		return c
	})
}

// isBackedByNewest reports whether a pinned piece gives at least as much as today's fit, which needs no raise itself.
func (a Answer) isBackedByNewest(c proto.Coefficients) bool {
	return formulaset.Lack(c, a.Newest) < proto.MiB && !slices.ContainsFunc(a.Groups, (*lift.Group).IsTooLow)
}

func hasEverGrown(increases registry.Increases, c proto.Coefficients) bool {
	return slices.ContainsFunc(increases, func(i registry.Increase) bool {
		return i.Origin == c.Origin && i.GPU == c.Group.GPU && i.Workload == c.Group.Workload.Name
	})
}
