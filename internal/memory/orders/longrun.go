package orders

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostRungs is the most sizes before the full one in an order, unless the job has more steps.
	mostRungs = 6
	// One order in ordersPerEpoch is a short epoch of shortEpochSteps steps.
	ordersPerEpoch, shortEpochSteps = 8, 20
	// Confirm replays up to confirmingEpochs orders of epochSteps steps.
	confirmingEpochs, epochSteps = 150, 50
)

// LongRun returns the loop of a job whose inputs have any size up to that of a predicted run. It is false if no block
// of the run grows with the input.
//
// An order takes the predicted steps in their own sequence, each at a random size. So rounds of gradient accumulation
// stay whole, and an evaluation still follows the training. After the last step it begins again, like a new epoch.
func LongRun(run allocator.Scalable) (_ Loop, hasSteps bool) {
	starts := findStepStarts(run.Blocks)
	if len(starts) == 0 {
		return Loop{}, false
	}

	line := timeline{cuts: append(starts, run.Blocks[len(run.Blocks)-1].From+1)}
	loop, steps := line.cut(run)
	loop.Peak = proto.Bytes(findPeak(run.Blocks))
	loop.steps = steps
	loop.Draw = func(random *rand.Rand) []Turn { return drawTurns(random, steps) }
	loop.Vary = varyTurns
	return loop, true
}

// Confirm returns the lowest cap from a given one on under which some whole epochs of a LongRun fit. Only the Settings,
// From, Work and Stop of the search are used.
//
// A long order comes to many states of the cache, and in one of them the segments in use may just fill the cap, so
// that a small block finds no room. Such orders cost much, so they are tried only under the cap that a job really gets.
func (l Loop) Confirm(s Search) Found {
	// The room for small blocks is not exact, so the next two caps are tried too.
	s.Headroom = float64(2*proto.DefaultStep) / float64(s.From)
	s.Passes = confirmingEpochs

	l.Draw = func(random *rand.Rand) []Turn { return drawEpoch(random, l.steps, epochSteps) }
	l.Vary = nil
	return l.FindCap(s)
}

// timeline converts the times of a run into steps.
type timeline struct {
	// cuts are the starts of the steps, and then the end of the last one.
	cuts []int32
}

func (t timeline) countSteps() int { return len(t.cuts) - 1 }

// locate returns the step of a time, and how many steps lie before the time. The step is -1 before the first one, and
// the number of steps after the last.
func (t timeline) locate(time int32) (step int, at float64) {
	later, _ := slices.BinarySearch(t.cuts, time+1)
	step = later - 1
	switch step {
	case -1:
		return step, float64(time - t.cuts[0])
	case t.countSteps():
		return step, float64(step)
	}
	return step, float64(step) + float64(time-t.cuts[step])/float64(t.cuts[step+1]-t.cuts[step])
}

// cut sorts the blocks of a run into its steps, and returns the loop that has the rest.
func (t timeline) cut(run allocator.Scalable) (loop Loop, steps []*Step) {
	count := t.countSteps()
	blocks := make([][]Block, count)
	var fixed []Block
	var small []allocator.ScalableBlock

	for _, b := range run.Blocks {
		step, born := t.locate(b.From)
		lastStep, freed := t.locate(b.To)
		block := Block{Size: b.Size, Stream: b.Stream, Born: born, Freed: freed}

		// What a later step leaves to the end, such as its outputs or gradients, is made anew in each epoch.
		isKept := lastStep == count && (step < 0 || (step == 0 && b.Power < growingPower))
		switch {
		case isKept:
			block.Freed = math.Inf(1)
			fixed = append(fixed, block)
		case step < 0:
			fixed = append(fixed, block)
		case b.Size <= SmallBlock && lastStep == step:
			small = append(small, b)
		default:
			block.Born -= float64(step)
			block.Freed -= float64(step)
			block.Power = b.Power
			blocks[step] = append(blocks[step], block)
		}
	}

	flushes := make([][]float64, count)
	var earlyFlushes []float64
	for _, time := range run.Flushes {
		step, at := t.locate(min(time, t.cuts[count]-1))
		if step < 0 {
			earlyFlushes = append(earlyFlushes, at)
		} else if time < t.cuts[count] {
			flushes[step] = append(flushes[step], at-float64(step))
		}
	}

	for step := range count {
		steps = append(steps, NewStep(blocks[step], flushes[step]))
	}
	return Loop{Fixed: NewStep(fixed, earlyFlushes), Small: findPeak(small)}, steps
}

// findPeak returns the most that some blocks hold at once.
func findPeak(blocks []allocator.ScalableBlock) (peak int64) {
	byEnd := slices.Clone(blocks)
	slices.SortFunc(byEnd, func(a, b allocator.ScalableBlock) int { return cmp.Compare(a.To, b.To) })

	var held int64
	for _, b := range blocks {
		for ; byEnd[0].To < b.From; byEnd = byEnd[1:] {
			held -= byEnd[0].Size
		}
		held += b.Size
		peak = max(peak, held)
	}
	return peak
}

// drawTurns returns one order. What a step loses depends mostly on the first step, which places the workspaces and the
// optimizer's state, and on each step that is larger than all before it. So many short orders, which often rise, find
// more than a few long ones. But some fail bands show only after the cache has been emptied several times.
func drawTurns(random *rand.Rand, steps []*Step) []Turn {
	if random.IntN(ordersPerEpoch) == 0 {
		return drawEpoch(random, steps, shortEpochSteps)
	}

	// Some orders keep one size for a whole epoch. They are right even if the steps that were found are only layers.
	stepsOfOneSize := 1
	sizes := 2 + random.IntN(max(len(steps)+1, mostRungs))
	if random.IntN(16) == 0 {
		stepsOfOneSize = len(steps)
		sizes = 1 + random.IntN(2)
	}

	var turns []Turn
	for _, scale := range drawScales(random, sizes) {
		for range stepsOfOneSize {
			turns = append(turns, Turn{Step: steps[len(turns)%len(steps)], Scale: scale})
		}
	}
	return turns
}

// varyTurns returns an order in which a third of the steps below the full size have changed by up to a quarter.
func varyTurns(random *rand.Rand, order []Turn) []Turn {
	varied := slices.Clone(order)
	for i, turn := range varied {
		if turn.Scale < 1 && random.IntN(3) == 0 {
			factor := 0.75 + float64(0.5*random.Float64())
			varied[i].Scale = min(1, turn.Scale*factor)
		}
	}
	return varied
}

// drawEpoch returns an order of at least so many steps, whose sizes follow no pattern.
func drawEpoch(random *rand.Rand, steps []*Step, count int) []Turn {
	least := 0.5 * random.Float64()
	turns := make([]Turn, max(count, len(steps)))
	for i := range turns {
		scale := least + float64(1.2*(1-least)*random.Float64()) // a sixth of the steps are cut to the full size
		turns[i] = Turn{Step: steps[i%len(steps)], Scale: min(1, scale)}
	}
	return turns
}

// drawScales returns so many sizes from a random distribution, as shares of the full size, and then the full size once
// or twice.
func drawScales(random *rand.Rand, count int) []float64 {
	ranges := [][2]float64{{0, 1}, {0, 1}, {0.1, 0.7}, {0.5, 1}, {0.85, 1}}
	within := ranges[random.IntN(len(ranges))]

	scales := make([]float64, count)
	for i := range scales {
		// The conversion forbids a fused multiply-add, so all machines agree.
		scales[i] = within[0] + float64((within[1]-within[0])*random.Float64())
	}

	switch random.IntN(4) {
	case 0, 1:
		slices.Sort(scales)
	case 2:
		scales[random.IntN(count)] = 1
	}

	return append(scales, slices.Repeat([]float64{1}, 1+random.IntN(2))...)
}
