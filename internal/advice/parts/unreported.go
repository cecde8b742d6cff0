package parts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
)

// DescribeUnreported names the hosts with a GPU model that have not reported since a restore. Their drivers do not
// matter, since those may have changed too. It has no message if there are none.
func (f *Fleet) DescribeUnreported(origin proto.Origin, model string) warning.Warning {
	return Remember(f, MemoKey{"unreported", origin, model}, func() warning.Warning {
		var hosts []string
		for _, gpu := range inventory.ListUnreported(f.View, f.Now) {
			if gpu.Origin == origin && gpu.Stack.GPU == model {
				hosts = append(hosts, fmt.Sprintf("%.64s", cmp.Or(gpu.Host, string(gpu.ID))))
			}
		}
		if len(hosts) == 0 {
			return warning.Warning{}
		}
		slices.SortFunc(hosts, lists.CompareNatural)
		return wording.Restored(slices.Compact(hosts))
	})
}
