package quota

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// roomBelowBand is the share of a boundary, one in so many, that must pass below a fail band
// for a cap to lie there. It holds the margins that are added later.
const roomBelowBand = 25

// cause is why a variant is covered: the rule, and the script in words.
type cause struct {
	rule sizing.Rule
	what string
}

// variant is the replay of another script that an answer must cover.
type variant struct {
	cause
	proto.Boundary
}

// findSharedNeed returns the lowest amount, from a boundary up, above which all variants pass
// for at least room. It also returns the variant that set it, and the next fail band, if any.
func findSharedNeed(variants []variant, boundary, room proto.Bytes) (need proto.Bytes, by cause, above *proto.Band) {
	type failure struct {
		proto.Band
		cause
	}
	var failures []failure
	for _, v := range variants {
		for _, band := range append([]proto.Band{{To: v.LowestPass - proto.DefaultStep}}, v.FailBands...) {
			failures = append(failures, failure{band, v.cause})
		}
	}
	slices.SortStableFunc(failures, func(a, b failure) int { return cmp.Compare(a.From, b.From) })
	need = boundary
	for _, f := range failures {
		switch {
		case f.From > need+room:
			return need, by, &f.Band
		case f.To >= need+sizing.Addresses.Fixed():
			need, by = f.To+proto.DefaultStep, f.cause
		}
	}
	return need, by, nil
}
