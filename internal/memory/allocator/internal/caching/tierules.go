package caching

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// TieRules is a set of rules for choosing among free blocks of equal size. Releases of
// torch differ in that choice. Where the set has several rules, Replay, Sweep, Search and
// Series answer for the one that needs most memory. The zero value is TiesByAddress.
type TieRules uint8

const (
	// TiesByAddress takes the block with the lowest address: torch up to 2.11.
	TiesByAddress TieRules = 1 << iota
	// TiesBySegmentAge takes the lowest block of the oldest segment: torch 2.13 and later.
	TiesBySegmentAge
	// TiesByBlockAge takes the block that was created first: torch 2.12. The part that is
	// split off for a request is a new block, and a freed block keeps its age when it
	// merges with its neighbours.
	TiesByBlockAge

	// AllTieRules stands for an unknown version of torch.
	AllTieRules = TiesByAddress | TiesBySegmentAge | TiesByBlockAge
)

// newestMinor is the newest release of torch 2 whose allocator the model was compared with.
const newestMinor = 16

// IsNewerTorch reports whether a version of torch is known and newer than the model.
func IsNewerTorch(torch string) bool {
	return TorchBefore(torch, math.MaxInt, 0) && !TorchBefore(torch, 2, newestMinor+1)
}

// TieRulesOf returns the rule of a version of torch. For a version that is empty, cannot
// be read, or is newer than the model, it returns all rules.
func TieRulesOf(torch string) TieRules {
	switch {
	case TorchBefore(torch, 2, 12):
		return TiesByAddress
	case TorchBefore(torch, 2, 13):
		return TiesByBlockAge
	case TorchBefore(torch, 2, newestMinor+1):
		return TiesBySegmentAge
	}
	return AllTieRules
}

// SharedTieRules returns the rules that several recordings all follow. If they come from
// releases of torch that differ, it returns the rules of all of them.
func SharedTieRules(ofEach []TieRules) TieRules {
	shared, used := AllTieRules, TieRules(0)
	for _, rules := range ofEach {
		rules = cmp.Or(rules, TiesByAddress)
		shared, used = shared&rules, used|rules
	}
	return cmp.Or(shared, used)
}

// String names the releases that follow the rules.
func (t TieRules) String() string {
	names := map[TieRules]string{TiesByAddress: "up to 2.11", TiesByBlockAge: "2.12", TiesBySegmentAge: "2.13 and later"}
	var releases []string
	for _, rule := range t.each() {
		releases = append(releases, names[rule])
	}
	return "torch " + strings.Join(releases, ", or ")
}

// first returns the rule that an Allocator follows.
func (t TieRules) first() TieRules {
	if t&AllTieRules == 0 {
		return TiesByAddress
	}
	return t & -t
}

func (t TieRules) each() []TieRules {
	rules := []TieRules{TiesByAddress, TiesBySegmentAge, TiesByBlockAge}
	return slices.DeleteFunc(rules, func(rule TieRules) bool { return rule != t.first() && t&rule == 0 })
}

// WithTies returns the settings with these rules. TiesByAddress is stored as the zero
// value, so that equal settings compare equal.
func (s Settings) WithTies(rules TieRules) Settings {
	if s.Ties = rules; rules == TiesByAddress {
		s.Ties = 0
	}
	return s
}

// variants returns the settings once for each rule that can give another result.
func (s Settings) variants() []Settings {
	var out []Settings
	for _, rule := range s.Ties.each() {
		// With expandable segments a pool is one segment, so its age decides nothing.
		if rule != TiesBySegmentAge || !s.Expandable || len(out) == 0 {
			out = append(out, s.WithTies(rule))
		}
	}
	return out
}

// ignoresAddresses reports whether ties between segments go by their age.
func (s *Settings) ignoresAddresses() bool { return s.Ties.first() != TiesByAddress && !s.Expandable }

// cheapestLike returns the cheapest layout under which a replay makes the same choices as under the given one.
func (s *Settings) cheapestLike(layout Layout) Layout {
	if s.ignoresAddresses() {
		return LayoutAscending
	}
	return layout
}

// MatchTieRules runs the self-check to find out which rules a recording follows, and
// returns the settings with them. If it follows s.Ties and that is a single rule, no other
// is tried. Otherwise all are, since a bare snapshot names no version, and nightly builds
// change rules within one. If none matches, it returns s and the best report.
func (p *Program) MatchTieRules(s Settings, stop func() bool) (Settings, SelfCheckReport, error) {
	expected := s.Ties.first()
	best, err := p.SelfCheckUntil(s, stop)
	if err != nil || p.synthetic || best.Mismatches == 0 && len(s.Ties.each()) == 1 {
		return s, best, err
	}
	var matching TieRules
	if best.Mismatches == 0 {
		matching = expected
	}
	for _, rule := range (AllTieRules &^ expected).each() {
		report, err := p.SelfCheckUntil(s.WithTies(rule), stop)
		if err != nil {
			return s, report, err
		}
		if report.Mismatches == 0 {
			matching |= rule
		}
		if report.Mismatches < best.Mismatches {
			best = report
		}
	}
	if matching != 0 {
		s = s.WithTies(matching)
	}
	return s, best, nil
}

// searchWorstRule returns the result of the rule with the highest boundary. Further rules
// are first searched only above the boundary so far, which costs much less.
func searchWorstRule(o SweepOptions, search func(SweepOptions) (SearchResult, error)) (SearchResult, error) {
	variants := o.Settings.variants()
	o.Settings = variants[0]
	worst, err := search(o)
	for _, o.Settings = range variants[1:] {
		if err != nil || worst.SelfCheckMismatches > 0 || worst.AboveDevice {
			break
		}
		above := o
		above.Floor, above.Down, above.OneLayout = worst.Boundary, 0, true
		var other SearchResult
		if other, err = search(above); err != nil {
			return SearchResult{}, err
		}
		noRetry := max(worst.NoRetry, other.NoRetry)
		if other.Boundary > worst.Boundary {
			worst, err = search(o)
		} else if other.VerifiedUpTo() > 0 && len(worst.Skipped) == 0 {
			worst.Skipped = other.Skipped
		}
		worst.NoRetry = noRetry
	}
	return worst, err
}

// newAge returns the age of a block that fills a new segment. Lower is older.
func (a *Allocator) newAge() uint32 {
	if a.ties != TiesByAddress {
		a.clock++
	}
	return a.clock
}

// renewAge is called for each block that torch creates by splitting another.
func (a *Allocator) renewAge(id int32) {
	if a.ties == TiesByBlockAge {
		a.clock++
		a.blocks[id].age = a.clock
	}
}

// EachTieRule returns the settings once for each of their tie rules that can give another result.
func EachTieRule(s Settings) []Settings { return s.variants() }
