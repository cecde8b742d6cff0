package jumps

import (
	"math/bits"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// FewestSteps is on how many different steps the runs must lie, for a padding to be more than a guess.
	FewestSteps = 4
	// SmallestStep is the least that a job pads its length to a multiple of.
	SmallestStep = 8
)

// HasHighStep reports whether an amount that depends on the size rises by a jump that counts, at the end of the step of
// one of some runs.
func HasHighStep(p Padding, runs []Run, bytesAt func(Size) float64) bool {
	return slices.ContainsFunc(runs, func(r Run) bool {
		end := p.EndOfStep(r.SeqLen)
		step := bytesAt(Size{SeqLen: end + 1, Batch: r.Batch}) - bytesAt(Size{SeqLen: end, Batch: r.Batch})
		return step >= float64(Least(r.Peak))
	})
}

// ListPaddings returns those that a job with some runs may have, the likeliest first. Of two that are equally likely,
// the coarser comes first, which errs towards more memory.
func ListPaddings(runs []Run) (paddings []Padding) {
	longest := slices.MaxFunc(runs, func(a, b Run) int { return a.SeqLen - b.SeqLen }).SeqLen
	const alignment, mostAligned = SmallestStep, 256
	var binary, round, aligned []int
	for unit := alignment; unit < longest; unit *= 2 {
		binary = append(binary, unit)
		round = append(round, unit*3/2, unit*5/4)
	}
	for unit := 100; unit/4 < longest; unit *= 10 {
		round = append(round, unit/4, unit/2, unit, 2*unit)
	}
	for multiple := alignment; multiple <= mostAligned; multiple += alignment {
		aligned = append(aligned, multiple)
	}
	add := func(multiples []int, offset int) {
		for _, multiple := range slices.Backward(slices.Sorted(slices.Values(multiples))) {
			if p := (Padding{Multiple: multiple, Offset: offset}); !slices.Contains(paddings, p) {
				paddings = append(paddings, p)
			}
		}
	}
	for _, offset := range []int{0, 1, jumpmap.MostOffset, -1} {
		paddings = append(paddings, Padding{PowerOfTwo: true, Offset: offset})
		add(binary, offset)
	}
	add(round, 0)
	add(aligned, 0)
	return paddings
}

// FindRoundest returns the multiple of the highest power of two among some values, apart from the last. A padding that
// is not known yet is likeliest to have a step there. It is 0 if none is a multiple of smallestStep.
func FindRoundest(values proto.Range, smallestStep int) int {
	for unit := 1 << bits.Len(uint(values[1])); unit >= smallestStep; unit /= 2 {
		if round := (values[0] + unit - 1) / unit * unit; round < values[1] {
			return round
		}
	}
	return 0
}
