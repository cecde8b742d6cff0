package esmfold

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// The amounts are those of ESMFold at length 128, batch 363, in chunks of 16.
func TestCapLiesBelowAFailBandOnlyWithRoom(t *testing.T) {
	const mib = proto.MiB
	variants := []Script{{Need: proto.Boundary{LowestPass: 66560 * mib, FailBands: []proto.Band{{From: 69396 * mib, To: 75030 * mib}}}}}
	for room, want := range map[proto.Bytes]proto.Bytes{2600 * mib: 66560 * mib, 2900 * mib: 75032 * mib} {
		if need, _, above := FindSharedNeed(variants, 63656*mib, room); need != want || (above != nil) != (want < 69396*mib) {
			t.Errorf("with %s of room: %s, below %v", room, need, above)
		}
	}
}
