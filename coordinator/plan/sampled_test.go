package plan

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestACellSaysThatItsQuotasWereSampled(t *testing.T) {
	for _, bandsKnown := range []bool{true, false} {
		boundary := proto.Boundary{Boundary: proto.GiB, LowestPass: proto.GiB, BandsKnown: bandsKnown}
		p := proto.Prediction{Boundary: boundary}
		s := certified(&registry.Record{Prediction: &p}, ledger{}, limits{})
		if strings.Contains(s.Reason, "only a sample") == bandsKnown {
			t.Errorf("with bands known %t: %q", bandsKnown, s.Reason)
		}
	}
}
