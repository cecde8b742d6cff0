package caching

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Reserve is a value of expandable_segments_reserve: the address space of one expandable range. No block can be
// larger. Where both fields are set, the smaller holds. The zero value is torch's default, 9/8 of the card.
type Reserve struct {
	// Fraction is a share of the card's total.
	Fraction float64
	Bytes    int64
}

// largestReserve is above any card's default, and keeps a value like 1e20G from overflowing.
const largestReserve = 1 << 50

// parseReserve reads a fraction like 0.5, or a size like 40G.
func parseReserve(key, value string) (Reserve, error) {
	number, isSize := strings.CutSuffix(value, "G")
	f, err := strconv.ParseFloat(number, 64)
	if err != nil || !(f > 0) {
		const forms = "a fraction of the GPU's memory like 0.5 or a size like 40G"
		return Reserve{}, fmt.Errorf("%s must be %s, not %.80q", key, forms, value)
	}

	if isSize {
		return Reserve{Bytes: int64(max(1, min(f*(1<<30), largestReserve)))}, nil
	}
	return Reserve{Fraction: min(f, 2)}, nil
}

// parseClassReserves reads a list like [serving:0.5,sparse:8G], and returns its smallest reserve.
func parseClassReserves(key string, t *tokens) (least Reserve, err error) {
	malformed := fmt.Errorf("%s takes a list like [serving:0.5]", key)
	if t.next() != "[" {
		return least, malformed
	}

	for t.peek() != "]" {
		if class := t.next(); class == "" || t.next() != ":" {
			return least, malformed
		}
		reserve, err := parseReserve(key, t.next())
		if err != nil {
			return least, err
		}
		least = least.atMost(reserve)
		if t.peek() == "," {
			t.next()
		}
	}
	t.next()
	return least, nil
}

// atMost returns the smaller of two reserves, on any card.
func (r Reserve) atMost(other Reserve) Reserve {
	return Reserve{
		Fraction: min(cmp.Or(r.Fraction, other.Fraction), cmp.Or(other.Fraction, r.Fraction)),
		Bytes:    min(cmp.Or(r.Bytes, other.Bytes), cmp.Or(other.Bytes, r.Bytes)),
	}
}

// on returns the reserve's bytes on a card of this total, or 0 if it is the default or a fraction of 9/8 or more.
func (r Reserve) on(total int64) int64 {
	if r.Fraction == 0 || r.Fraction >= 9.0/8 {
		return r.Bytes
	}
	share := max(1, int64(r.Fraction*float64(total)))
	return min(share, cmp.Or(r.Bytes, share))
}

// OnCard returns the settings with their reserves in bytes, for replays that are not told the card's total.
func (s Settings) OnCard(total int64) Settings {
	s.Reserve = Reserve{Bytes: s.Reserve.on(total)}
	s.ClassReserve = Reserve{Bytes: s.ClassReserve.on(total)}
	return s
}

// LargestBlock returns the size up to which the reserves let every stream allocate a tensor, on a card of this total.
// It is 0 if they set no limit.
func (s Settings) LargestBlock(total int64) int64 {
	if !s.Expandable {
		return 0
	}
	return upTo(s.Reserve.atMost(s.ClassReserve).on(total), s.largeSegment())
}

// reserveOf returns the reserve of a pool's ranges in whole pages, or 0 for the default.
//
// C++ code can put a stream into a class, and no trace shows that. So every stream but the default one is taken to
// be in the class with the smallest reserve.
func (a *Allocator) reserveOf(set uint16) int64 {
	reserve := a.set.Reserve
	if a.streams.lanes[set/2].Handle != 0 {
		reserve = reserve.atMost(a.set.ClassReserve)
	}
	return upTo(reserve.on(a.total), a.page(set))
}

// explainUncapped returns ErrUncapped for a replay that has failed without a limit, and names the reserve if that
// is the cause.
func (a *Allocator) explainUncapped() error {
	largest := a.set.LargestBlock(a.total)
	if largest == 0 || a.tried <= largest {
		return ErrUncapped
	}
	return fmt.Errorf("%w: it allocates %d MiB at once, and expandable_segments_reserve allows %d MiB; "+
		"raise that setting, or leave it out", ErrUncapped, a.tried>>20, largest>>20)
}
