package orders

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

const (
	// growingPower is the power from which a block counts as one that grows with the input.
	growingPower = 0.5
	// openingBlocks is by how many such blocks the start of a step is recognized.
	openingBlocks = 4
)

// opening is the sizes of some growing blocks in a row.
type opening [openingBlocks]int64

// occurrences are the places at which an opening occurs.
type occurrences struct {
	times []int32
	// alive is the number of growing blocks that were alive there, summed over the places.
	alive int
	// last is the index of the last place among the growing blocks.
	last int
}

func (o *occurrences) meanAlive() float64 { return float64(o.alive) / float64(len(o.times)) }

// findStepStarts returns the times at which the steps of a predicted run begin, which has no stacks to read them from.
//
// Steps of one size begin with the same tensors, and so do the layers within a step. But a layer begins while the
// step's inputs and some activations are alive. So the steps begin with those tensors that come again, and before
// which the fewest growing blocks are alive.
//
// In a run of a single step that finds the layers, and in one without any repeat only the first growing block.
// LongRun allows for both.
func findStepStarts(blocks []allocator.ScalableBlock) []int32 {
	growing := lists.Keep(blocks, func(b allocator.ScalableBlock) bool { return b.Power >= growingPower })
	if len(growing) == 0 {
		return nil
	}

	first := growing[0].From
	repeated := lists.Keep(listOpenings(growing), func(o *occurrences) bool { return len(o.times) > 1 })
	if len(repeated) == 0 {
		return []int32{first}
	}

	best := slices.MinFunc(repeated, func(a, b *occurrences) int { return cmp.Compare(a.meanAlive(), b.meanAlive()) })
	return append([]int32{first}, best.times[1:]...) // the first step may begin otherwise than the rest
}

// listOpenings returns the places of each opening, in the order in which the openings first occur.
func listOpenings(growing []allocator.ScalableBlock) (all []*occurrences) {
	frees := lists.Map(growing, func(b allocator.ScalableBlock) int32 { return b.To })
	slices.Sort(frees)

	known := map[opening]*occurrences{}
	for i := 0; i+openingBlocks <= len(growing); i++ {
		var sizes opening
		for k := range sizes {
			sizes[k] = growing[i+k].Size
		}

		o := known[sizes]
		if o == nil {
			o = &occurrences{last: -openingBlocks}
			known[sizes] = o
			all = append(all, o)
		}

		if i >= o.last+openingBlocks { // in a row of equal sizes, an opening overlaps itself
			freed, _ := slices.BinarySearch(frees, growing[i].From)
			o.times = append(o.times, growing[i].From)
			o.alive += i - freed
			o.last = i
		}
	}
	return all
}
