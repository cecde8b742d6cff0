package foldplan

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCapAvoidsRetriesAsFarAsTheCardHasRoom(t *testing.T) {
	longest := need{length: 100, boundary: 9 * proto.GiB, cap: 9 * proto.GiB, noRetry: 12 * proto.GiB, outside: proto.GiB}
	s := must(newSizer(optionsFor("H200", 1)))
	for usable, want := range map[proto.Bytes]proto.Bytes{80 * proto.GiB: 12 * proto.GiB, 11 * proto.GiB: 10 * proto.GiB} {
		g := Group{SeqLen: proto.Range{50, 100}}
		s.Card.Usable = usable
		if s.sizeGroup(&g, longest); g.Cap != want || sizing.Margins(g.Margins).Total(sizing.PlanRetries) != want-longest.cap {
			t.Errorf("on a card of %s, the cap is %s with %v, want %s", usable, g.Cap, g.Margins, want)
		}
	}
}
