package registry_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEqualTermsKeepTheirRevisionIfTheCommandAsksForThat(t *testing.T) {
	formula := proto.Coefficients{Group: proto.Group{Workload: proto.Workload{Name: "esmfold"}},
		Origin: proto.OriginMeasured, QuotaKind: proto.QuotaAllocator, Target: proto.TargetCap,
		Terms: []proto.Term{{Name: "fixed", Value: 1}}}
	key := registry.KeyOf(formula)
	for oneSeries, wantRevision := range map[bool]int{false: 2, true: 1} {
		view := registry.New().View()
		for _, task := range []proto.TaskID{"m-a-1", "m-a-2"} {
			fit := registry.SetCoefficients{Key: key, Models: []proto.Coefficients{formula},
				Evidence: []proto.TaskID{task}, OneSeries: oneSeries}
			view, _ = view.After(registry.Command{SetCoefficients: &fit})
		}
		if set := view.Coefficients[key]; set.Revision != wantRevision || set.Evidence[0] != "m-a-2" {
			t.Errorf("with OneSeries %t, it has revision %d from %v", oneSeries, set.Revision, set.Evidence)
		}
	}
}
