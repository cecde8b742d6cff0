package sizing

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func TestACardWithinATenthOfTheSizeIsTheSameGPU(t *testing.T) {
	for usable, other := range map[proto.Bytes]bool{8998: true, 9000: false, 11000: false, 11002: true} {
		if IsOtherGPU(cards.Card{Usable: 10000 * mib}, cards.Card{Usable: usable * mib}) != other {
			t.Errorf("%d MiB should be another GPU: %v", usable, other)
		}
	}
}

func TestACapKeepsOneStepAwayFromAFailBand(t *testing.T) {
	for band, want := range map[[2]proto.Bytes]proto.Bytes{{10000, 10096}: 10100, {10000, 10098}: 10102, {10102, 10200}: 10204, {10104, 10200}: 10100} {
		e := onH200(10000 * mib)
		e.FailBands = []proto.Band{{From: band[0] * mib, To: band[1] * mib}}
		if got := Size(e, cards.Card{}).Cap; got != want*mib {
			t.Errorf("beside %v the cap is %s, want %d MiB", band, got, want)
		}
	}
}

func TestAReserveFitsACardUpToTheLastByte(t *testing.T) {
	for reserve, want := range map[proto.Bytes]string{7700 * mib: "cards of 8 GB (RTX 3070) and more", 7702 * mib: "cards of 10 GB (RTX 3080) and more, not of 8 GB"} {
		if got := FittingCards(func(cards.Card) proto.Bytes { return reserve }); got != want {
			t.Errorf("%s fits %s", reserve, got)
		}
	}
}

func TestFittingCardsTakeEachCardsOwnReserve(t *testing.T) {
	reserveOn := func(c cards.Card) proto.Bytes { return max(9000*mib, c.Usable+mib*proto.Bytes(20-c.GB)) } // fits from 20 GB on
	if got := FittingCards(reserveOn); !strings.HasPrefix(got, "cards of 24 GB") {
		t.Error(got)
	}
}
