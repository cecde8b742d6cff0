package evidence

import (
	"testing"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestWideBoundHasANote(t *testing.T) {
	for mib, notes := range map[proto.Bytes]int{22000: 0, 22002: 1} {
		f := useFittedBound(&query{}, &formula{set: &registry.CoefficientSet{}}, fit.Quota{Expected: 20000 << 20, Bytes: int64(mib * proto.MiB)}, false)
		if len(f.notes) != notes {
			t.Errorf("%d MiB: %q", mib, f.notes)
		}
	}
}
