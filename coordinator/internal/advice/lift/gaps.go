package lift

import (
	"strconv"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// GapFinder finds the GPUs and drivers that the pieces of one formula do not cover. It serves one goroutine.
type GapFinder struct {
	fleet   *parts.Fleet
	groups  []*Group
	drivers []string
	// known has the gaps for each choice of groups, since most pieces have the same.
	known map[string]parts.Gaps
}

// NewGapFinder returns the finder for a formula that some groups answer for.
func NewGapFinder(fleet *parts.Fleet, groups []*Group, drivers []string) GapFinder {
	return GapFinder{fleet, lists.Keep(groups, (*Group).HasCap), drivers, map[string]parts.Gaps{}}
}

// Find returns the gaps of one piece. A group covers its own GPUs if it has each of the piece's sizes that any group
// has.
func (f GapFinder) Find(c proto.Coefficients) parts.Gaps {
	var sizes formulaset.Sizes
	for _, g := range f.groups {
		sizes = append(sizes, g.Sizes().Within(c.Domain)...)
	}
	var covering []*Group
	var choice []byte
	for _, g := range f.groups {
		covers := !c.IsLimit() || len(f.groups) == 1 || len(sizes.Without(g.Sizes()...)) == 0
		choice = strconv.AppendBool(choice, covers)
		if covers {
			covering = append(covering, g)
		}
	}
	gaps, isKnown := f.known[string(choice)]
	switch {
	case isKnown:
	case len(f.groups) == 0: // peaks and withdrawn formulas promise nothing about other stacks
		gaps = f.fleet.FindCommonGaps(c.Origin, c.Group.GPU, f.drivers...)
	default:
		at := parts.Place{Origin: c.Origin, GPU: c.Group.GPU, Job: c.Group.Workload, Kind: c.QuotaKind}
		gaps = f.fleet.FindGaps(at, f.drivers, lists.Map(covering, (*Group).cover))
	}
	f.known[string(choice)] = gaps
	return gaps
}
