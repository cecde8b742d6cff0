package envelope

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

func compareDomains(a, b proto.Domain) int {
	return cmp.Or(a.Batch[0]-b.Batch[0], a.SeqLen[0]-b.SeqLen[0])
}

// regroup returns the same sizes in sorted boxes that do not overlap. The result depends only on the sizes, and not
// on the boxes that they came in. No box has both batch size 1 and others.
func regroup(sizes formulaset.Sizes) (boxes formulaset.Sizes) {
	edges := []int{2}
	for _, d := range sizes {
		edges = append(edges, d.Batch[0], d.Batch[1]+1)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	latest := map[proto.Range]int{} // the index of the last box with these lengths
	for i, first := range edges[:len(edges)-1] {
		batches := proto.Range{first, edges[i+1] - 1}
		for _, lengths := range listLengths(sizes, first) {
			k, found := latest[lengths]
			if found && canExtend(boxes[k], first) {
				boxes[k].Batch[1] = batches[1]
				continue
			}
			latest[lengths] = len(boxes)
			boxes = append(boxes, proto.Domain{SeqLen: lengths, Batch: batches})
		}
	}
	return boxes
}

// canExtend reports whether a box may take in the batch sizes from this one on.
func canExtend(d proto.Domain, batch int) bool { return d.Batch[1] > 1 && d.Batch[1]+1 == batch }

// listLengths returns the lengths that the sizes have at a batch size, in sorted ranges that do not touch.
func listLengths(sizes formulaset.Sizes, batch int) (joined []proto.Range) {
	var ranges []proto.Range
	for _, d := range sizes {
		if d.Batch[0] <= batch && batch <= d.Batch[1] {
			ranges = append(ranges, d.SeqLen)
		}
	}
	slices.SortFunc(ranges, func(a, b proto.Range) int { return a[0] - b[0] })
	for _, r := range ranges {
		last := len(joined) - 1
		if last >= 0 && r[0] <= joined[last][1]+1 {
			joined[last][1] = max(joined[last][1], r[1])
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// dropSmallestStep returns one box fewer, and no size that the boxes lack. It joins two boxes at the lengths that
// they share, or leaves one out, whichever loses least. The boxes must be sorted, and stay so.
func dropSmallestStep(boxes formulaset.Sizes) formulaset.Sizes {
	smallest := slices.MinFunc(boxes, func(a, b proto.Domain) int { return cmp.Compare(weight(a), weight(b)) })
	gone := []proto.Domain{smallest}
	var added []proto.Domain
	leastLost := weight(smallest)
	for _, a := range boxes {
		next, _ := slices.BinarySearchFunc(boxes, a.Batch[1]+1, func(d proto.Domain, batch int) int {
			return d.Batch[0] - batch
		})
		for _, b := range boxes[next:] {
			if !canExtend(a, b.Batch[0]) {
				break
			}
			joined := joinBoxes(a, b)
			lost := weight(a) + weight(b) - weight(joined)
			if width(joined.SeqLen) > 0 && lost < leastLost {
				gone = []proto.Domain{a, b}
				added = []proto.Domain{joined}
				leastLost = lost
			}
		}
	}
	boxes = slices.DeleteFunc(boxes, func(d proto.Domain) bool { return slices.Contains(gone, d) })
	boxes = append(boxes, added...)
	slices.SortFunc(boxes, compareDomains)
	return boxes
}

// joinBoxes returns the lengths that two boxes share, at the batch sizes of both. b must follow a.
func joinBoxes(a, b proto.Domain) proto.Domain {
	lengths := proto.Range{max(a.SeqLen[0], b.SeqLen[0]), min(a.SeqLen[1], b.SeqLen[1])}
	return proto.Domain{SeqLen: lengths, Batch: proto.Range{a.Batch[0], b.Batch[1]}}
}
