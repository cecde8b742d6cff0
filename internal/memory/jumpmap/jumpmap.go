// Package jumpmap describes where a job's memory jumps: at a bucket, at a switch of algorithm, or at each step of a
// padded length.
//
// Jumps divide a job's recordings into sides, each of which fits one memory model. A switch may depend on the length,
// on the batch size or on their product, so only one thing is assumed: a job that has switched at some size has also
// switched at every size that is at least as long and as large. A size that this leaves open lies in a gap, and may be
// on either side. Steps that repeat are not listed one by one, but follow from a Padding.
//
// The registry stores these types, so the package holds no search: package jumps finds a Map. Start reading at Map.
package jumpmap

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// MostSides bounds the sides of one job. A job that seems to have more is erratic.
const MostSides = 16

// Size is a length and a batch size.
type Size struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
}

// IsAtMost reports whether a size is neither longer nor larger than another.
func (s Size) IsAtMost(other Size) bool { return s.SeqLen <= other.SeqLen && s.Batch <= other.Batch }

// Domain returns the domain that has only this size.
func (s Size) Domain() proto.Domain {
	return proto.Domain{SeqLen: proto.Range{s.SeqLen, s.SeqLen}, Batch: proto.Range{s.Batch, s.Batch}}
}

// Compare orders sizes by batch size, and then by length.
func (s Size) Compare(other Size) int { return cmp.Or(s.Batch-other.Batch, s.SeqLen-other.SeqLen) }

// Map says where a job's memory jumps. The zero value is that of a job without jumps. It never changes.
type Map struct {
	// Sides has the recorded sizes of each side, beginning with that of the smallest inputs. Jump number i lies between
	// the sides i and i+1. A job whose only jumps come from its padding has one side.
	Sides   [][]Size `json:"sides"`
	Padding Padding  `json:"padding,omitzero"`
}

// IsZero reports whether the job has no jumps.
func (m Map) IsZero() bool { return len(m.Sides) == 0 }

// Count returns how many jumps there are, without those of the padding.
func (m Map) Count() int { return max(0, len(m.Sides)-1) }

// Validate returns an error for a stored map that the other methods cannot work with.
func (m Map) Validate() error {
	if len(m.Sides) > MostSides || !m.Padding.IsValid() {
		return errors.New("it has too many jumps, or an invalid padding")
	}
	for i, side := range m.Sides {
		isInvalid := func(s Size) bool {
			first, last := m.SidesAt(s)
			return min(s.SeqLen, s.Batch) < 1 || first != i || last != i
		}
		if len(side) == 0 || slices.ContainsFunc(side, isInvalid) {
			return errors.New("the sides of its jumps are empty or out of order")
		}
	}
	return nil
}

// Recorded returns the sizes of all sides.
func (m Map) Recorded() []Size { return slices.Concat(m.Sides...) }

// Span returns the smallest domain that holds all sides. The map says nothing of sizes outside it.
func (m Map) Span() proto.Domain {
	span := proto.Domain{SeqLen: proto.Range{math.MaxInt, 0}, Batch: proto.Range{math.MaxInt, 0}}
	for _, s := range m.Recorded() {
		span.SeqLen = proto.Range{min(span.SeqLen[0], s.SeqLen), max(span.SeqLen[1], s.SeqLen)}
		span.Batch = proto.Range{min(span.Batch[0], s.Batch), max(span.Batch[1], s.Batch)}
	}
	return span
}

// SidesAt returns the first and the last side that a size may be on. They differ if it lies in a gap.
func (m Map) SidesAt(size Size) (first, last int) {
	last = m.Count()
	for i, side := range m.Sides {
		for _, s := range side {
			if s.IsAtMost(size) {
				first = i
			}
			if size.IsAtMost(s) {
				last = min(last, i)
			}
		}
	}
	return first, last
}

// IsInGap reports whether a size may be on more than one side.
func (m Map) IsInGap(size Size) bool {
	first, last := m.SidesAt(size)
	return first != last
}

// Gap is where a jump lies at one batch size: Below is the longest length that is known to come before it, and Above
// the shortest that is known to come after it. If there is no such length, it is the first one outside the map's span.
type Gap struct{ Below, Above int }

// IsClosed reports whether each length is known to be on one side or the other.
func (g Gap) IsClosed() bool { return g.Above == g.Below+1 }

// Contains reports whether a length may be on either side.
func (g Gap) Contains(length int) bool { return g.Below < length && length < g.Above }

// GapAt returns the gap of a jump at a batch size.
func (m Map) GapAt(jump, batch int) Gap {
	lengths := m.Span().SeqLen
	gap := Gap{Below: lengths[0] - 1, Above: lengths[1] + 1}
	for i, side := range m.Sides {
		for _, s := range side {
			if i <= jump && s.Batch >= batch {
				gap.Below = max(gap.Below, s.SeqLen)
			}
			if i > jump && s.Batch <= batch {
				gap.Above = min(gap.Above, s.SeqLen)
			}
		}
	}
	return gap
}

// listBatchRanges divides the span's batch sizes into ranges within which no gap changes.
func (m Map) listBatchRanges() (ranges []proto.Range) {
	batches := lists.Distinct(m.Recorded(), func(s Size) int { return s.Batch })
	for i, batch := range batches {
		ranges = append(ranges, proto.Range{batch, batch})
		if i+1 < len(batches) && batches[i+1] > batch+1 {
			ranges = append(ranges, proto.Range{batch + 1, batches[i+1] - 1})
		}
	}
	return ranges
}

// Region is a box of sizes that may all be on the same sides.
type Region struct {
	proto.Domain
	First, Last int
}

// Regions divides the span into sides and gaps.
func (m Map) Regions() (regions []Region) {
	lengths := m.Span().SeqLen
	for _, batches := range m.listBatchRanges() {
		starts := []int{lengths[0], lengths[1] + 1}
		for jump := range m.Count() {
			gap := m.GapAt(jump, batches[0])
			starts = append(starts, gap.Below+1, gap.Above)
		}
		slices.Sort(starts)
		starts = slices.Compact(starts)
		for i, start := range starts[:len(starts)-1] {
			next := Region{Domain: proto.Domain{SeqLen: proto.Range{start, starts[i+1] - 1}, Batch: batches}}
			next.First, next.Last = m.SidesAt(Size{start, batches[0]})
			regions = addRegion(regions, next)
		}
	}
	return regions
}

// addRegion joins a region to one that differs only in having the batch sizes just below it, or else appends it.
func addRegion(regions []Region, next Region) []Region {
	for i, r := range regions {
		hasSameSides := r.First == next.First && r.Last == next.Last
		if hasSameSides && r.SeqLen == next.SeqLen && r.Batch[1]+1 == next.Batch[0] {
			regions[i].Batch[1] = next.Batch[1]
			return regions
		}
	}
	return append(regions, next)
}

// List returns the jumps as people are told of them. Each is listed for the batch sizes at which it has been located.
// If there are none, it is listed with its narrowest gap.
func (m Map) List() (found []proto.Jump) {
	if m.IsZero() {
		return nil
	}
	if !m.Padding.IsZero() {
		span := m.Span()
		found = append(found, proto.Jump{
			SeqLen:     span.SeqLen,
			Batch:      span.Batch,
			Multiple:   m.Padding.Multiple,
			PowerOfTwo: m.Padding.PowerOfTwo,
			Offset:     m.Padding.Offset,
		})
	}
	for jump := range m.Count() {
		gaps := m.listGaps(jump)
		located := lists.Keep(gaps, proto.Jump.IsLocated)
		if len(located) == 0 && len(gaps) > 0 {
			width := func(j proto.Jump) int { return j.SeqLen[1] - j.SeqLen[0] }
			located = append(located, slices.MinFunc(gaps, func(a, b proto.Jump) int { return width(a) - width(b) }))
		}
		found = append(found, located...)
	}
	return found
}

// listGaps returns a jump's gaps at the batch sizes that have lengths on both of its sides.
func (m Map) listGaps(jump int) (gaps []proto.Jump) {
	lengths := m.Span().SeqLen
	for _, batches := range m.listBatchRanges() {
		gap := m.GapAt(jump, batches[0])
		next := proto.Jump{SeqLen: proto.Range{gap.Below, gap.Above}, Batch: batches}
		last := len(gaps) - 1
		switch {
		case gap.Below < lengths[0] || gap.Above > lengths[1]:
		case last >= 0 && gaps[last].SeqLen == next.SeqLen:
			gaps[last].Batch[1] = batches[1]
		default:
			gaps = append(gaps, next)
		}
	}
	return gaps
}

// IsLocated reports whether a jump's gap is closed at some batch size.
func (m Map) IsLocated(jump int) bool {
	isClosed := func(batches proto.Range) bool { return m.GapAt(jump, batches[0]).IsClosed() }
	return slices.ContainsFunc(m.listBatchRanges(), isClosed)
}

// Edges returns the sizes whose runs have located the jumps and confirmed the padding.
func (m Map) Edges() (edges []Size) {
	for _, j := range m.List() {
		if j.IsLocated() {
			edges = append(edges, Size{j.SeqLen[0], j.Batch[1]}, Size{j.SeqLen[1], j.Batch[0]})
		}
	}
	return append(edges, m.Padding.findStep(m.Recorded())...)
}

// Corners returns the smallest and the largest sizes of each side, and those that confirm the padding. A map that has
// only these has the same span and the same gaps.
func (m Map) Corners() []Size {
	corners := m.Padding.findStep(m.Recorded())
	for _, side := range m.Sides {
		for _, s := range side {
			hasSmaller := slices.ContainsFunc(side, func(other Size) bool { return other != s && other.IsAtMost(s) })
			hasLarger := slices.ContainsFunc(side, func(other Size) bool { return other != s && s.IsAtMost(other) })
			if !hasSmaller || !hasLarger {
				corners = lists.AddNew(corners, s)
			}
		}
	}
	return corners
}

// IsPaddingConfirmed reports whether runs on both sides of one step have shown where the steps are. It is true of a job
// without padding.
func (m Map) IsPaddingConfirmed() bool { return m.Padding.isConfirmedBy(m.Recorded()) }

// IsFairTest reports whether some recordings left no doubt which side and which step a size is on: it lies between two
// of them on its own side, and they confirm the padding. Only then does its run test the model of that side. Any other
// run explores the jumps.
func (m Map) IsFairTest(size Size, known []Size) bool {
	if m.IsInGap(size) || !m.Padding.isConfirmedBy(known) {
		return false
	}
	side, _ := m.SidesAt(size)
	hasSmaller := side == 0
	hasLarger := side == m.Count()
	for _, s := range m.Sides[side] {
		if slices.Contains(known, s) {
			hasSmaller = hasSmaller || s.IsAtMost(size)
			hasLarger = hasLarger || size.IsAtMost(s)
		}
	}
	return hasSmaller && hasLarger
}
