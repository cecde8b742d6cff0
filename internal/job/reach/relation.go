package reach

import "slices"

const (
	// nearTokens is by how much an input may differ from the length, as when labels are shifted by one, or a text gets
	// a token at each end.
	nearTokens = 2
	// Jobs pad to multiples of the powers of two between these.
	leastPadding = 8
	mostPadding  = 128
	// mostRounding is the largest multiple that a length is rounded down to, as for the patches of a picture.
	mostRounding = 64
	// manySteps are enough for their largest to be the job's limit, and not just a fixed share of the length.
	manySteps = 8
)

func abs(n int) int { return max(n, -n) }

func isNear(value, length int) bool { return abs(value-length) <= nearTokens }

// coversLength reports whether the size of an axis is a length, padded or not.
func coversLength(value, length int) bool {
	for multiple := leastPadding; multiple <= mostPadding; multiple *= 2 {
		if value == (length+multiple-1)/multiple*multiple {
			return true
		}
	}
	return isNear(value, length)
}

// haveSameOffset reports whether two points are their lengths plus the same number of tokens.
func haveSameOffset(a, b point) bool { return a.at != b.at && a.value-a.at == b.value-b.at }

// areProportional reports whether two points are their lengths in another unit, rounded. Lengths that are close
// together cannot tell.
func areProportional(a, b point) bool {
	areApart := 10*abs(a.at-b.at) >= min(a.at, b.at)
	return areApart && a.value != b.value && abs(a.value*b.at-b.value*a.at) <= a.at+b.at
}

// keepsRelation reports whether the largest of some steps that differ is their limit, because it follows from the
// length as it does in another cell. A value somewhat below the length is no other unit: it is what a few draws give.
func (s *series) keepsRelation(here point, steps int) bool {
	isOtherUnit := here.value >= 2*here.at || here.value <= here.at/2+1
	return slices.ContainsFunc(s.byLength, func(other point) bool {
		if haveSameOffset(here, other) && here.value >= here.at-leastPadding {
			return true
		}
		return isOtherUnit && steps >= manySteps && areProportional(here, other)
	})
}

// leastPace allows for the bytes of a step that do not depend on the length.
const leastPace = 0.9

// keepsPace reports whether a number grows at least as the length does, from the cell before one, or else to the next.
func (s *series) keepsPace(length int) bool {
	if len(s.byLength) < 2 {
		return false
	}
	at := max(1, slices.IndexFunc(s.byLength, func(p point) bool { return p.at >= length }))
	perToken := func(p point) float64 { return float64(p.value) / float64(p.at) }
	return perToken(s.byLength[at]) >= leastPace*perToken(s.byLength[at-1])
}

// wasLengthBefore reports whether the number was the length in a cell that is shorter than some length.
func (s *series) wasLengthBefore(length int) bool {
	return slices.ContainsFunc(s.byLength, func(p point) bool { return p.at < length && isNear(p.value, p.at) })
}

// hasStopped reports whether a number that grows with the length is lower in one cell than it should be.
func (s *series) hasStopped(here point) bool {
	rounding := min(s.grain, mostRounding)
	if s.wasLengthBefore(here.at) {
		return here.at-here.value >= max(rounding, nearTokens+1)
	}
	expected, slack := s.extrapolate(here.at)
	if expected > 0 {
		return expected-here.value > max(rounding, slack)
	}
	// Not even padding to a power of two gives one size to a length and its double.
	isFlat := func(p point) bool { return p.value == here.value && (p.at >= 2*here.at || here.at >= 2*p.at) }
	return hasGrown(s.byLength, here) && slices.ContainsFunc(s.byLength, isFlat)
}

// extrapolate returns what the number should be at a length, by the first two shorter cells that show how it follows
// from theirs, and by how much rounding may put that off. It returns 0 if no two do.
func (s *series) extrapolate(length int) (expected, slack int) {
	for i, later := range s.byLength {
		for _, earlier := range s.byLength[:i] {
			switch {
			case later.at >= length:
				return 0, 0
			case haveSameOffset(earlier, later):
				return later.value + length - later.at, 0
			case areProportional(earlier, later):
				return later.value * length / later.at, 2 * (length/later.at + 1)
			}
		}
	}
	return 0, 0
}
