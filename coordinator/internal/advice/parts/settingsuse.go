package parts

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// FindSettingsUse returns an answer's SettingsUse. Only the runs under the answer's own GPU and drivers count, so that
// a job which has been mended and measured again is not judged by a driver that is long gone.
func (f *Fleet) FindSettingsUse(r answer.Recommendation) proto.SettingsUse {
	if !r.IsUsersOwn() {
		return ""
	}

	drivers := append(lists.Map(r.Drivers, func(d answer.DriverQuota) string { return d.Driver }), r.Driver)
	return facts.FindSettingsUse(lists.Keep(f.Tables(r.Origin, r.Workload), func(t *facts.Table) bool {
		isSameJob := maps.Equal(t.Group.Workload.Params, r.SweptParams())
		return isSameJob && t.Group.GPU == r.GPU && slices.Contains(drivers, t.Group.Driver)
	}))
}
