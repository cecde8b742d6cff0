package quota

import (
	"testing"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestWideBoundHasANote(t *testing.T) {
	for mib, notes := range map[proto.Bytes]int{23280: 0, 26182: 1} {
		var d draft
		d.fromFittedBound(bound{Quota: fit.Quota{Expected: 22150 << 20}, Survive: mib * proto.MiB, set: &fittedSet{CoefficientSet: &registry.CoefficientSet{}}})
		if len(d.Notes) != notes {
			t.Errorf("%d MiB: %q", mib, d.Notes)
		}
	}
}
