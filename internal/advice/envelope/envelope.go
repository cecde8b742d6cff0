// Package envelope makes the formulas for cap and reserve of one group of cells: upper envelopes of its
// boundaries, with the margins of package sizing. It replays nothing itself; the caller passes a Replay.
//
// The swept cells mark out boxes of lengths and batches. A grid in each box is replayed or, without a
// memory model, bounded from the swept cells. Where single lengths may need much more or less than their
// neighbours, every length is replayed. A box is split where one formula would waste too much.
//
// Start reading at Fit, then grid.go and lengths.go.
package envelope

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A cap may lie this much above the boundary, without and with chunks. That is a little
	// less than the 4 % and 10 % that the manual states, as tie rules move boundaries by some MiB.
	mostExcess, mostExcessInChunks = 0.038, 0.095
	// tightEnough is the excess of an envelope, before margins, up to which its box is not split.
	tightEnough = 0.015
	// usualScatter is the excess that fragmentation alone explains. Up to it a sampled range of
	// lengths stays whole: a part could miss the few lengths that need more, and lie below them.
	usualScatter = 0.12
	// splitGain is the most that the halves' average excess may be, as a part of the whole's, for a split to be made.
	splitGain = 0.85
	// fewestLengths is how many grid lengths each half keeps. With fewer, a formula would follow the noise.
	fewestLengths = 8
)

// Cell is a length and batch with its boundary for the allocator.
type Cell struct {
	SeqLen, Batch int
	Boundary      proto.Bytes
}

// Replay returns a cell's boundary by a memory model, or 0 if no model covers it.
type Replay func(seqLen, batch int) proto.Bytes

// Group is what formulas are made from.
type Group struct {
	Swept []Cell
	// Replay may be nil.
	Replay Replay
	// Budget is how many cells may be replayed in order to know every length of a batch.
	Budget int
	// SmoothUpTo is the largest batch at which neighbouring lengths are expected to need about the same.
	SmoothUpTo int
	Chunked    bool
	// Weights is memory that every run holds, or 0.
	Weights proto.Bytes
	// Outside is what a process holds beside the allocator. Without it there are no formulas for the reserve.
	Outside *proto.Bytes
}

// Formula is a formula with its margins. Group, kind and origin are left to the caller.
type Formula struct {
	proto.Coefficients
	Margins []proto.Margin
}

// Fit returns the formulas for the cap, then those for the reserve.
func Fit(g Group) []Formula {
	var caps, reserves []Formula
	rows := rowsOf(g.Swept)
	for _, domain := range rows.boxes() {
		whole, ok := g.sample(rows, domain)
		if !ok {
			continue
		}
		noise := usualScatter
		if whole.count(replayed) == 0 {
			noise = tightEnough
		}
		for _, sampled := range whole.split(noise) {
			for _, part := range g.refine(sampled) {
				limit, reserve := g.formulas(part)
				if caps = append(caps, limit); g.Outside != nil {
					reserves = append(reserves, reserve)
				}
			}
		}
	}
	return append(caps, reserves...)
}

// excess returns how far the envelope of the grid's boundaries lies above one of them at most.
func (g grid) excess() float64 {
	bounds := make([]fit.Bound, len(g.points))
	for i, p := range g.points {
		bounds[i] = fit.Bound{SeqLen: p.SeqLen, Batch: p.Batch, Bytes: int64(p.Boundary)}
	}
	_, excess := fit.Envelope(bounds)
	return excess
}

// split returns parts that together have the grid's domain. Batches are parted whenever a formula is
// not tight, because the gain may show only after further splits. Lengths are parted where that helps
// and the excess is more than noise.
func (g grid) split(noise float64) []grid {
	whole := g.excess()
	if whole <= tightEnough {
		return []grid{g}
	}
	if n := len(g.lines[batchAxis]); n > 2 || n == 2 && g.lines[batchAxis][0]+1 == g.lines[batchAxis][1] {
		low, high := g.cut(batchAxis, (n-1)/2)
		return append(low.split(noise), high.split(noise)...)
	}
	if whole <= noise {
		return []grid{g}
	}
	var halves []grid
	best := splitGain * whole
	for at := fewestLengths - 1; at <= len(g.lines[lengthAxis])-fewestLengths; at += 4 {
		low, high := g.cut(lengthAxis, at)
		if mean := (low.excess() + high.excess()) / 2; mean < best {
			best, halves = mean, []grid{low, high}
		}
	}
	if halves == nil {
		return []grid{g}
	}
	return append(halves[0].split(noise), halves[1].split(noise)...)
}

// sizer returns the function from a boundary to its cap and reserve, with an allowance for the part's unknown cells.
func (g Group) sizer(part grid) func(proto.Bytes) sizing.Result {
	rule, share, spiky := sizing.BetweenReplays, 0.0, g.Chunked && part.domain.Batch[1] > g.SmoothUpTo
	if part.count(estimated) > 0 {
		rule = sizing.BetweenSweptCells
	}
	switch {
	case part.complete():
		spiky = false
	case rule == sizing.BetweenReplays && g.isSmooth(part):
		share = part.excess() / 3
	default:
		share = float64(rule.ShareOf(proto.GiB)) / float64(proto.GiB)
	}
	anyReplayed := part.count(replayed) > 0
	return func(boundary proto.Bytes) sizing.Result {
		allowance := proto.Bytes(share * float64(boundary))
		e := sizing.Evidence{Boundary: boundary, Outside: g.Outside}.Add(rule, allowance, "")
		if spiky {
			e = e.Add(sizing.ChunkSpikes, sizing.ChunkSpikes.ShareOf(boundary-g.Weights)-allowance, "")
		}
		if anyReplayed {
			e = e.Allow(sizing.Addresses, "")
		}
		return sizing.Size(e, cards.Card{})
	}
}

// formulas fits the envelope of the points' caps. The reserve is the same formula and one more constant.
func (g Group) formulas(part grid) (limit, reserve Formula) {
	size := g.sizer(part)
	largest := slices.MaxFunc(part.points, func(a, b point) int { return cmp.Compare(a.Boundary, b.Boundary) })
	var bounds []fit.Bound
	var beside proto.Bytes
	for _, p := range part.points {
		sized := size(p.Boundary)
		bounds = append(bounds, fit.Bound{SeqLen: p.SeqLen, Batch: p.Batch, Bytes: int64(sized.Cap)})
		beside = max(beside, sized.Reserve-sized.Cap)
	}
	for _, m := range size(largest.Boundary).Margins {
		limit.Margins = append(limit.Margins, proto.Margin{Rule: string(m.Rule), Bytes: m.Bytes, Why: m.Why})
	}
	terms, _ := fit.Envelope(bounds)
	for _, t := range terms {
		limit.Terms = append(limit.Terms, proto.Term(t))
	}
	limit.Target, limit.Domain, limit.Points = proto.TargetCap, part.domain, len(part.points)-part.count(estimated)
	for _, p := range part.points {
		limit.ResidualMaxRel = max(limit.ResidualMaxRel, float64(limit.Bytes(p.SeqLen, p.Batch))/float64(p.Boundary)-1)
	}
	limit.Notes = []string{part.describeCheck(limit.ResidualMaxRel)}
	reserve = limit
	context := proto.Term{Name: "context", Value: float64(beside), Unit: "bytes", Lo: float64(beside), Hi: float64(beside)}
	reserve.Target, reserve.Terms = proto.TargetReserve, slices.Insert(slices.Clone(limit.Terms), 1, context)
	return limit, reserve
}

func (g grid) describeCheck(excess float64) string {
	if g.count(estimated) > 0 {
		return fmt.Sprintf("not checked by replay, as no memory model covers this domain: between the %d swept cells the cap "+
			"assumes that memory grows smoothly; sweeping 5 or more lengths may give a model", g.count(swept))
	}
	checked := "a sample of the domain"
	if g.complete() {
		checked = "every cell of the domain"
	}
	return fmt.Sprintf("checked against %s, %d swept and %d replayed: the cap is never below their boundaries, and at most %.1f %% above",
		checked, g.count(swept), g.count(replayed), 100*excess)
}
