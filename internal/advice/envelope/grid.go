package envelope

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A grid has at most mostBatches batches, mostLengths lengths and mostCells cells. A replay
	// of ESMFold takes 10 to 60 ms.
	mostBatches = 16
	mostLengths = 48
	mostCells   = 192
	// leastLengths is how many lengths a grid has however many batches there are.
	leastLengths = 32
)

const lengthAxis, batchAxis = 0, 1

// source says where a point's boundary comes from.
type source int

const (
	swept source = iota
	replayed
	estimated
)

type point struct {
	Cell
	source source
}

// grid is a domain with boundaries at the crossings of some of its lengths and batches, and at its swept cells.
type grid struct {
	domain proto.Domain
	lines  [2][]int // by axis, ascending
	points []point
}

func (g grid) count(s source) (n int) {
	for _, p := range g.points {
		if p.source == s {
			n++
		}
	}
	return n
}

// complete reports whether the boundary of every cell of the domain is known.
func (g grid) complete() bool {
	known := 0
	for _, p := range g.points {
		if p.source != estimated && g.domain.Contains(p.SeqLen, p.Batch) {
			known++
		}
	}
	return known == width(g.domain.SeqLen)*width(g.domain.Batch)
}

func width(r proto.Range) int { return r[1] - r[0] + 1 }

// cut parts the grid after one of its lines. Unless the next line follows at once, the upper part keeps
// that line's points too, so that its first cells lie between points.
func (g grid) cut(axis, line int) (low, high grid) {
	lines := g.lines[axis]
	at, from := lines[line], line
	if lines[line+1] == at+1 {
		from++
	}
	low, high = grid{domain: g.domain, lines: g.lines}, grid{domain: g.domain, lines: g.lines}
	low.lines[axis], high.lines[axis] = lines[:line+1], lines[from:]
	if axis == lengthAxis {
		low.domain.SeqLen[1], high.domain.SeqLen[0] = at, at+1
	} else {
		low.domain.Batch[1], high.domain.Batch[0] = at, at+1
	}
	for _, p := range g.points {
		x := [2]int{p.SeqLen, p.Batch}[axis]
		if x <= at {
			low.points = append(low.points, p)
		}
		if x >= lines[from] {
			high.points = append(high.points, p)
		}
	}
	return low, high
}

// spread returns up to n values of a range, with both ends. They are shifted by multiples of the golden
// ratio: even steps could meet only round lengths, which often need less than the others.
func spread(r proto.Range, n int) []int {
	values := []int{r[0], r[1]}
	if width(r) <= n {
		for v := r[0]; v < r[1]; v++ {
			values = append(values, v)
		}
	} else {
		for i := range n - 2 {
			_, shift := math.Modf(float64(i+1) * math.Phi)
			values = append(values, r[0]+int((float64(i)+shift)*float64(width(r))/float64(n-2)))
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// sample returns the grid of a domain, or false if nothing bounds one of its cells.
func (g Group) sample(rows rows, domain proto.Domain) (grid, bool) {
	out := grid{domain: domain}
	out.lines[batchAxis] = spread(domain.Batch, max(mostBatches, mostLengths/width(domain.SeqLen)))
	out.lines[lengthAxis] = spread(domain.SeqLen, max(leastLengths, min(mostLengths, mostCells/len(out.lines[batchAxis]))))
	seen := map[[2]int]bool{}
	for _, row := range rows {
		for _, c := range row {
			if domain.Contains(c.SeqLen, c.Batch) {
				out.points, seen[[2]int{c.SeqLen, c.Batch}] = append(out.points, point{c, swept}), true
			}
		}
	}
	for _, batch := range out.lines[batchAxis] {
		for _, seqLen := range out.lines[lengthAxis] {
			if seen[[2]int{seqLen, batch}] {
				continue
			}
			p := point{Cell{SeqLen: seqLen, Batch: batch}, replayed}
			if g.Replay != nil {
				p.Boundary = g.Replay(seqLen, batch)
			}
			if p.Boundary <= 0 {
				p.Boundary, p.source = rows.bound(seqLen, batch, g.Weights), estimated
			}
			if p.Boundary <= 0 {
				return grid{}, false
			}
			out.points = append(out.points, p)
		}
	}
	return out, true
}

// rows are the swept cells by ascending batch, each row by ascending length.
type rows [][]Cell

// rowsOf keeps the largest boundary of each length and batch.
func rowsOf(cells []Cell) (out rows) {
	byBatch := map[int][]Cell{}
	for _, c := range cells {
		byBatch[c.Batch] = append(byBatch[c.Batch], c)
	}
	for _, batch := range slices.Sorted(maps.Keys(byBatch)) {
		row := byBatch[batch]
		slices.SortFunc(row, func(a, b Cell) int { return cmp.Or(a.SeqLen-b.SeqLen, cmp.Compare(b.Boundary, a.Boundary)) })
		out = append(out, slices.CompactFunc(row, func(a, b Cell) bool { return a.SeqLen == b.SeqLen }))
	}
	return out
}

// boxes returns domains that do not overlap: each swept batch with its range of lengths, and the batches
// between it and the next smaller one. Batch 1 stays apart, because it often takes other code paths.
func (r rows) boxes() (out []proto.Domain) {
	for i, row := range r {
		batch := row[0].Batch
		lengths := proto.Range{row[0].SeqLen, row[len(row)-1].SeqLen}
		if last := len(out) - 1; i > 0 && r[i-1][0].Batch > 1 && out[last].SeqLen == lengths {
			out[last].Batch[1] = batch
			continue
		}
		if i > 0 && r[i-1][0].Batch+1 < batch {
			out = append(out, proto.Domain{SeqLen: lengths, Batch: proto.Range{r[i-1][0].Batch + 1, batch - 1}})
		}
		out = append(out, proto.Domain{SeqLen: lengths, Batch: proto.Range{batch, batch}})
	}
	return out
}

// bound estimates a cell's boundary from above, from the swept cells around it. It returns 0 if there are none.
func (r rows) bound(seqLen, batch int, weights proto.Bytes) proto.Bytes {
	i, found := slices.BinarySearchFunc(r, batch, func(row []Cell, b int) int { return row[0].Batch - b })
	above := boundInRow(r[i], seqLen, weights)
	if found {
		return above
	}
	below, from := boundInRow(r[i-1], seqLen, weights), r[i-1][0].Batch
	if from == 1 || below == 0 || above == 0 {
		return 0
	}
	return below + proto.Bytes(float64(above-below)*float64(batch-from)/float64(r[i][0].Batch-from))
}

// boundInRow interpolates between the two nearest lengths. Memory is a sum of powers of the length. Divided
// by any whole power it is convex, so every such chord lies above it, and the lowest chord is taken.
func boundInRow(row []Cell, seqLen int, weights proto.Bytes) proto.Bytes {
	i, found := slices.BinarySearchFunc(row, seqLen, func(c Cell, l int) int { return c.SeqLen - l })
	switch {
	case found:
		return row[i].Boundary
	case i == 0 || i == len(row):
		return 0
	}
	a, b := row[i-1], row[i]
	if weights >= min(a.Boundary, b.Boundary) {
		weights = 0
	}
	part, lowest := float64(seqLen-a.SeqLen)/float64(b.SeqLen-a.SeqLen), math.Inf(1)
	for power := range 3 {
		scaled := func(c Cell) float64 {
			return float64(c.Boundary-weights) * math.Pow(float64(seqLen)/float64(c.SeqLen), float64(power))
		}
		lowest = min(lowest, (1-part)*scaled(a)+part*scaled(b))
	}
	return max(weights+proto.Bytes(lowest), min(a.Boundary, b.Boundary))
}
