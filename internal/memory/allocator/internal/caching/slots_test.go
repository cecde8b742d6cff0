package caching

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSlotsTakeTheLowest vacant number, across the words of the bitmap.
func TestSlotsTakeTheLowest(t *testing.T) {
	var s slots
	for want := range int32(130) {
		if got := s.take(); got != want {
			t.Fatalf("take %d, want %d", got, want)
		}
	}
	for _, slot := range []int32{129, 5, 64} {
		s.give(slot)
	}
	for _, want := range []int32{5, 64, 129, 130} {
		if got := s.take(); got != want {
			t.Errorf("take %d, want %d", got, want)
		}
	}
	if s.n != 131 {
		t.Errorf("%d numbers handed out", s.n)
	}
}

func TestSlotListKeepsTheOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 83))
	var list slotList
	var want []int32
	for slot := range int32(20_000) {
		if len(want) == 0 || (len(want) < 4*nearEnd && rng.IntN(5) < 3) {
			list.push(slot)
			want = append(want, slot)
			continue
		}
		newer := rng.IntN(1 + rng.IntN(len(want)))
		at := len(want) - 1 - newer
		if got, _ := list.take(newer); got != want[at] || list.len() != len(want)-1 {
			t.Fatalf("slot %d has %d newer ones, want %d", got, newer, want[at])
		}
		want = slices.Delete(want, at, at+1)
	}
}

func TestFreeingAListMovesEachSlotOnlyAFewTimes(t *testing.T) {
	const kept = 20_000
	var list slotList
	for slot := range int32(3 * kept) { // a list of other tensors, and then two that were filled in turns
		list.push(slot)
	}
	total := 0
	for i := range kept {
		_, moved := list.take(2*kept - 1 - 2*i)
		total += moved
	}
	if total > 2*kept+nearEnd*nearEnd {
		t.Errorf("%d slots were moved to free %d", total, kept)
	}
}
