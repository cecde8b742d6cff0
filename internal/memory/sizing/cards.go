package sizing

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// IsOtherGPU reports whether a card is another model than the measured one. Two models are compared by name. A card
// that is only given by its memory counts as the measured model if their sizes are within 10 % of each other.
func IsOtherGPU(measured, card cards.Card) bool {
	if card.Name == "" && card.Usable == 0 || card.Name != "" && strings.EqualFold(card.Name, measured.Name) {
		return false
	}
	own, _ := cards.Lookup(measured.Name)
	if card.Name != "" && !strings.HasSuffix(card.Name, " GB card") {
		asked, known := cards.Lookup(card.Name)
		return !known || asked != own || cards.HasOtherForm(card.Name, measured.Name)
	}
	size := cmp.Or(measured.Usable, own.Usable)
	return card.Usable < size/10*9 || card.Usable > size/10*11
}

// ExtraContext returns by how much a card's CUDA context is larger than that of the measured model, or 0.
// It is part of a process's need, not a margin. A card that is not known is taken to have a large context.
func ExtraContext(measured, card cards.Card) proto.Bytes {
	if !IsOtherGPU(measured, card) {
		return 0
	}
	return max(0, card.Context()-measured.Context()).RoundUp(proto.DefaultStep)
}

// BorrowedMargin returns what a process of this size gets on another GPU model, if the two were not compared.
func BorrowedMargin(process proto.Bytes) proto.Bytes {
	return OtherGPU.ShareOf(process).RoundUp(proto.DefaultStep)
}

// findGPUMargin returns the margin that a process gets on a card, as a function of its size.
func findGPUMargin(e Evidence, card cards.Card) func(process proto.Bytes) Margin {
	if !IsOtherGPU(e.MeasuredOn, card) {
		return func(proto.Bytes) Margin { return Margin{} }
	}
	if len(e.Compared) > 0 {
		model, _ := cards.Lookup(card.Name)
		if allowance, ok := e.Compared[model.Name]; ok {
			return func(proto.Bytes) Margin { return allowance }
		}
	}
	why := OtherGPU.describeShare("because ")
	return func(process proto.Bytes) Margin { return Margin{OtherGPU, BorrowedMargin(process), why} }
}

// FittingCards names the smallest size of card that holds a job, given the job's reserve on any card, and the usual
// sizes that do not.
func FittingCards(reserveOn func(cards.Card) proto.Bytes) string {
	fitting, tooSmall := SortCards(reserveOn)
	if len(tooSmall) == 0 {
		return fitting
	}
	return fitting + ", not of " + strings.Join(tooSmall, ", ")
}

// SortCards names the smallest cards that hold a job and, if there are any, the common sizes below them.
func SortCards(reserveOn func(cards.Card) proto.Bytes) (fitting string, tooSmall []string) {
	for _, c := range slices.CompactFunc(cards.All(), func(a, b cards.Card) bool { return a.GB == b.GB }) {
		if reserveOn(c) <= c.Usable {
			return fmt.Sprintf("cards of %d GB (%s) and more", c.GB, c.Name), tooSmall
		}
		if slices.Contains(cards.Common(), c) {
			tooSmall = append(tooSmall, fmt.Sprintf("%d GB", c.GB))
		}
	}
	return "none of the known cards", nil
}

// LargestBoundary is the inverse of Size: the largest boundary whose quota on a card is at most the given one.
// evidenceAt returns the job's evidence if it had some boundary.
func LargestBoundary(evidenceAt func(boundary proto.Bytes) Evidence, card cards.Card, quota proto.Bytes) proto.Bytes {
	forGPU := findGPUMargin(evidenceAt(quota), card)
	steps := sort.Search(int(quota/proto.DefaultStep), func(n int) bool {
		return size(evidenceAt(proto.Bytes(n+1)*proto.DefaultStep), forGPU).Quota > quota
	})
	return proto.Bytes(steps) * proto.DefaultStep
}
