package cards

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestContextsCoverPublishedReadingsClosely(t *testing.T) {
	for name, read := range map[string]proto.Bytes{"Tesla T4": 142, "RTX 3090": 325, "NVIDIA A100-SXM4-80GB": 512, "RTX 4060": 115, "RTX 4090": 504,
		"RTX 6000 Ada": 429, "RTX 5090": 614, "NVIDIA H200": 688, "an unknown card": 688} {
		if got := (Card{Name: name}).Context() / proto.MiB; got < read || got > read+200 {
			t.Errorf("%s gets %d MiB, and %d were read", name, got, read)
		}
	}
}

func TestRTX5090LeavesRoomForItsLargestPublishedContext(t *testing.T) {
	const total, context = 32109 * proto.MiB, 654 * proto.MiB // of logs with a "total capacity of 31.36 GiB"
	card, _ := Lookup("RTX 5090")
	if room := card.Usable - card.Context(); room > total-context {
		t.Errorf("%s are promised to the allocator, and %s were left", room.InMiB(), (total - context).InMiB())
	}
}
