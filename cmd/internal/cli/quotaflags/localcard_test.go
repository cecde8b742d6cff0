package quotaflags

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func TestLocalCardSuppliesItsMemory(t *testing.T) {
	for _, c := range []struct {
		named       string
		total, want proto.Bytes
	}{{"", 46068, 45382}, {"", 49140, 48114}, {"A6000", 49140, 48114}, {"T4", 49140, 14908}} {
		var q Question
		q.GPU = c.named
		q.useCard("NVIDIA RTX A6000", "580.1", c.total*proto.MiB)
		if got, err := cards.Resolve(q.GPU, q.CardMemory); err != nil || got.Usable != c.want*proto.MiB {
			t.Errorf("%v: %v, %v", c, got, err)
		}
	}
}
