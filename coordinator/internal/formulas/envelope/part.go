package envelope

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// point is a size with the evidence that its quota rests on.
type point struct {
	Size
	evidence sizing.Evidence
	// boundary is the allocator's part of the need, and cap is the quota's.
	boundary, cap proto.Bytes
	replayed      bool
	// exact says that the size was asked for without a floor and without screening.
	exact bool
	// work is what it took to find, in events.
	work int64
}

func (pt point) isEstimate() bool { return !pt.replayed && pt.evidence.Kind >= sizing.Approximate }

// part is a box of sizes, with the points that lie in it.
type part struct {
	domain proto.Domain
	points []point
	// smooth says that a small sample stands for the whole box.
	smooth bool
	// screened says that some scenarios of its sizes may have been skipped, so even a complete part needs a margin.
	screened bool
}

func width(r proto.Range) int { return r[1] - r[0] + 1 }

func area(d proto.Domain) int { return width(d.SeqLen) * width(d.Batch) }

func (p part) complete() bool { return len(p.points) == area(p.domain) }

func (p part) hasReplays() bool {
	return slices.ContainsFunc(p.points, func(pt point) bool { return pt.replayed })
}

// within returns the part's points that lie in a domain, as a part of their own.
func (p part) within(d proto.Domain) part {
	inside := lists.Keep(p.points, func(pt point) bool { return d.Contains(pt.SeqLen, pt.Batch) })
	return part{domain: d, points: inside, smooth: p.smooth}
}

func (p part) sizes() map[Size]bool {
	sizes := map[Size]bool{}
	for _, pt := range p.points {
		sizes[pt.Size] = true
	}
	return sizes
}

func (p part) bounds() []fit.Bound {
	bounds := make([]fit.Bound, len(p.points))
	for i, pt := range p.points {
		bounds[i] = fit.Bound{SeqLen: pt.SeqLen, Batch: pt.Batch, Bytes: int64(pt.cap)}
	}
	return bounds
}

// hasOnlyRoughReplays reports whether a memory model has predicted sizes of some parts, and each of those already has
// the allowance of a small sample.
func hasOnlyRoughReplays(parts []part, ran map[Size]point) bool {
	var kinds []sizing.Kind
	for _, p := range parts {
		for _, pt := range p.points {
			if _, wasRun := ran[pt.Size]; pt.replayed && !wasRun {
				kinds = append(kinds, pt.evidence.Kind)
			}
		}
	}
	return len(kinds) > 0 && slices.Min(kinds) >= sizing.Sparse
}
