// Package envelope makes the formulas for cap and reserve of one group of cells: upper envelopes of its
// boundaries, with the margins of package sizing. It replays nothing itself; the caller passes a Replay.
//
// The swept cells mark out boxes of lengths and batches. A grid in each box is replayed or, without a
// memory model, bounded from the swept cells. A box is split where one formula would waste too much.
//
// Start reading at Fit, then grid.go.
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
	// tightEnough is the excess of an envelope, before margins, up to which its box is not split.
	tightEnough = 0.015
	// usualScatter and spikyScatter are the excesses that fragmentation alone explains. Up to them a replayed
	// range of lengths stays whole: a part could miss the few lengths that need more, and lie below them.
	usualScatter, spikyScatter = 0.055, 0.08
	// coveredScatter is the scatter up to which the usual margins covered all cells between the replayed ones.
	coveredScatter = 0.025
	// splitGain is the most that the halves' average excess may be, as a part of the whole's, for a split to be made.
	splitGain = 0.85
	// fewestLengths is how many grid lengths each half keeps. With fewer, a formula would follow the noise.
	fewestLengths = 8
	// roughBand is how far above the lowest boundaries a formula may reach through its allowance for cells
	// that were not replayed. An envelope that is already that high has seen the spikes.
	roughBand = 0.085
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
	// Spiky is set where single lengths need several percent more than their neighbours.
	Spiky bool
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
		if whole.count(replayed) == 0 || whole.complete() {
			noise = tightEnough
		} else if g.Spiky {
			noise = spikyScatter
		}
		for _, part := range whole.split(noise) {
			limit, reserve := g.formulas(part)
			if caps = append(caps, limit); g.Outside != nil {
				reserves = append(reserves, reserve)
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

// size returns the cap and reserve of one point, with an allowance for the cells around it.
func (g Group) size(p point, part grid, scatter float64) sizing.Result {
	e := sizing.Evidence{Boundary: p.Boundary, Outside: g.Outside}
	switch {
	case part.complete():
	case part.count(estimated) > 0:
		e = e.Allow(sizing.BetweenSweptCells, "")
	default:
		need, share := float64(p.Boundary), max(0, scatter-coveredScatter)/2
		allowance := proto.Bytes(share * need)
		if g.Spiky {
			allowance = min(sizing.BetweenReplays.ShareOf(p.Boundary), proto.Bytes(max(0, roughBand-scatter)*need))
		}
		e = e.Add(sizing.BetweenReplays, allowance, "")
	}
	if part.count(replayed) > 0 {
		e = e.Allow(sizing.Addresses, "")
	}
	return sizing.Size(e, cards.Card{})
}

// formulas fits the envelope of the points' caps. The reserve is the same formula and one more constant.
func (g Group) formulas(part grid) (limit, reserve Formula) {
	scatter := part.excess()
	largest := slices.MaxFunc(part.points, func(a, b point) int { return cmp.Compare(a.Boundary, b.Boundary) })
	var bounds []fit.Bound
	var beside proto.Bytes
	for _, p := range part.points {
		sized := g.size(p, part, scatter)
		bounds = append(bounds, fit.Bound{SeqLen: p.SeqLen, Batch: p.Batch, Bytes: int64(sized.Cap)})
		beside = max(beside, sized.Reserve-sized.Cap)
	}
	for _, m := range g.size(largest, part, scatter).Margins {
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
	return fmt.Sprintf("checked against %d swept and %d replayed cells: the cap is never below their boundaries, and at most %.1f %% above",
		g.count(swept), g.count(replayed), 100*excess)
}
