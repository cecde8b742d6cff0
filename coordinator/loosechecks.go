package coordinator

import (
	"context"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// looseBy is how many times its need a check run's cap must be, for the run to count as loose.
const looseBy = 1.15

// discardLooseChecks deletes the check runs whose caps lay far above their needs, in the groups of some cells that are
// measured afresh. A check run that is repeated keeps its cap, which may date from a time when the job needed more.
// It would count against every later memory model, and keep the answers high. The planner orders new ones instead.
func (c *Coordinator) discardLooseChecks(ctx context.Context, origin proto.Origin, cells []proto.Cell) error {
	view := c.registry.View()
	groups := map[registry.GroupKey]bool{}
	for _, cell := range cells {
		if r := view.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()}); r != nil && r.Settled != nil {
			groups[registry.AwaitedGroupOf(r)] = true
		}
	}
	var loose []registry.Key
	for key, r := range view.Records.All() {
		if isLooseCheck(r) && groups[registry.AwaitedGroupOf(r)] {
			loose = append(loose, key)
		}
	}
	return c.discardChecks(ctx, loose)
}

func isLooseCheck(r *registry.Record) bool {
	return r.IsCheck() && r.Tested() && float64(r.Check.Cap) > looseBy*float64(r.LeastNeed())
}
