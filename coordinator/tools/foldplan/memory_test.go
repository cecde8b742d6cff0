package foldplan

import (
	"math"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCapAvoidsRetriesAsFarAsTheCardHasRoom(t *testing.T) {
	longest := need{length: 100, boundary: 9 * proto.GiB, cap: 9 * proto.GiB, noRetry: 12 * proto.GiB, outside: proto.GiB}
	s := must(newSizer(optionsFor("H200", 1)))
	for usable, want := range map[proto.Bytes]proto.Bytes{80 * proto.GiB: 12 * proto.GiB, 11 * proto.GiB: 10 * proto.GiB} {
		g := Group{SeqLen: proto.Range{50, 100}}
		s.Card.Usable = usable
		if s.sizeGroup(&g, longest); g.Cap != want || sizing.Margins(g.Margins).Total(sizing.Retries) != want-longest.cap {
			t.Errorf("on a card of %s, the cap is %s with %v, want %s", usable, g.Cap, g.Margins, want)
		}
	}
}

func TestANeedTakesTheLargestCapAndTheMostMemoryOutside(t *testing.T) {
	moreInside := answer.Recommendation{
		Needs: answer.Needs{AllocatorCap: 10000 * proto.MiB, Reserve: 10700 * proto.MiB}}
	moreOutside := answer.Recommendation{Needs: answer.Needs{AllocatorCap: 9000 * proto.MiB, Reserve: 9900 * proto.MiB}}
	for i, answers := range [][2]answer.Recommendation{{moreInside, moreOutside}, {moreOutside, moreInside}} {
		var n need
		n.cover(answers[0])
		if n.cover(answers[1]); n.cap != 10000*proto.MiB || n.reserve() != 10900*proto.MiB {
			t.Errorf("order %d: cap %s and reserve %s, want 10000 and 10900 MiB", i, n.cap, n.reserve())
		}
	}
}

func TestAProteinFitsAnotherCardOnlyIfItsReserveDoes(t *testing.T) {
	s := must(newSizer(optionsFor("RTX 4060", 1)))
	reserve := must(s.findNeed(shape{leanest, 600}, cards.Card{Usable: 12 * proto.GiB})).reserve()
	for usable, want := range map[proto.Bytes]bool{reserve: true, reserve - 1: false} {
		if got := must(s.fitsAlone(600, cards.Card{Usable: usable})); got != want {
			t.Errorf("a reserve of %d bytes fits into %d: %v, want %v", reserve, usable, got, want)
		}
	}
}

func TestABatchCostsMoreWhereTheAllocatorWouldRetry(t *testing.T) {
	s, b := must(newSizer(optionsFor("H200", 1))), shape{Settings{Batch: 1}, 512}
	plain, weights := s.cost(b), s.tensorBytes(shape{b.Settings, 1})
	enough := weights + (s.tensorBytes(b)-weights)*3/2 + leastOutside
	for usable, want := range map[proto.Bytes]float64{enough: 0, enough - 1: costOfRetries} {
		s.Card.Usable = usable
		if got := (s.cost(b) - plain) / s.estimateSeconds(b); math.Abs(got-want) > 1e-9 {
			t.Errorf("on a card of %d bytes the surcharge is %.3f, want %.3f", usable, got, want)
		}
	}
}
