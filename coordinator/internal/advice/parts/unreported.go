package parts

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// DescribeUnreported names the hosts with a GPU model that have not reported since a restore. Their drivers do not
// matter, since those may have changed too. It has no message if there are none.
func (f *Fleet) DescribeUnreported(origin proto.Origin, model string) warning.Warning {
	return Remember(f, MemoKey{"unreported", origin, model}, func() warning.Warning {
		var hosts []string
		for _, host := range f.Inventory.ListUnreported(origin, model, f.Now) {
			hosts = append(hosts, fmt.Sprintf("%.64s", host))
		}
		if len(hosts) == 0 {
			return warning.Warning{}
		}
		slices.SortFunc(hosts, lists.CompareNatural)
		return wording.Restored(slices.Compact(hosts))
	})
}
