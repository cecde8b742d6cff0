package registry_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEqualTermsKeepTheirRevisionOnceAllAreUpgraded(t *testing.T) {
	formula := proto.Coefficients{Group: proto.Group{Workload: proto.Workload{Name: "esmfold"}},
		Origin: proto.OriginMeasured, QuotaKind: proto.QuotaAllocator, Target: proto.TargetCap,
		Terms: []proto.Term{{Name: "fixed", Value: 1}}}
	key := registry.KeyOf(formula)
	for version, wantRevision := range map[int]int{6: 2, 7: 1} {
		members := map[string]registry.Member{"a": {ID: "a", CommandVersion: version}}
		view := registry.New().View()
		for _, task := range []proto.TaskID{"m-a-1", "m-a-2"} {
			fit := registry.SetCoefficients{Key: key, Models: []proto.Coefficients{formula},
				Evidence: []proto.TaskID{task}, OneSeries: true}
			cmd := registry.Command{SetCoefficients: &fit}.TrimFor(members)
			if _, err := registry.Gate(cmd, members); err != nil {
				t.Fatal(err)
			}
			view, _ = view.After(cmd)
		}
		if set := view.Coefficients[key]; set.Revision != wantRevision || set.Evidence[0] != "m-a-2" {
			t.Errorf("members of version %d have revision %d from %v", version, set.Revision, set.Evidence)
		}
		var snapshot bytes.Buffer
		if err := view.WriteSnapshot(&snapshot); err != nil {
			t.Fatal(err)
		}
		if isNew := strings.Contains(snapshot.String(), `"version":7`); isNew != (version == 7) {
			t.Errorf("members of version %d write %.80s", version, &snapshot)
		}
	}
}
