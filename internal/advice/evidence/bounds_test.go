package evidence

import (
	"testing"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestWideBoundHasANote(t *testing.T) {
	for mib, notes := range map[proto.Bytes]int{23280: 0, 26182: 1} {
		f := useFittedBound(&query{}, &formula{set: &registry.CoefficientSet{}}, fit.Quota{Expected: 22150 << 20, Bytes: int64(mib * proto.MiB)}, false)
		if len(f.notes) != notes {
			t.Errorf("%d MiB: %q", mib, f.notes)
		}
	}
}
