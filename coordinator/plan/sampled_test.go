package plan

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestACellSaysThatItsQuotasWereSampled(t *testing.T) {
	for _, bandsKnown := range []bool{true, false} {
		p := proto.Prediction{Boundary: proto.Boundary{Boundary: proto.GiB, LowestPass: proto.GiB, BandsKnown: bandsKnown}}
		s := certified(&registry.Record{Prediction: &p}, ledger{}, limits{})
		if strings.Contains(s.Reason, "only a sample") == bandsKnown {
			t.Errorf("with bands known %t: %q", bandsKnown, s.Reason)
		}
	}
}
