package family

import (
	"errors"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// ErrNoScaling is returned by Family.ScalableAt for a model that knows no other size to compare a run with.
var ErrNoScaling = errors.New("the memory model does not show how the job's tensors shrink with its input")

// highestPower bounds ScalableBlock.Power. No tensor has more sides that follow the length.
const highestPower = 3

// Scalable is a run that says how each of its blocks shrinks with the input. Its times count operations.
type Scalable struct {
	// Blocks are in the order of their allocation.
	Blocks []ScalableBlock
	// Flushes are the times at which the job empties the cache.
	Flushes []int32
}

// ScalableBlock is one allocation of a Scalable.
type ScalableBlock struct {
	Size, Stream int64
	// From is when it is allocated, and To when its memory can be used again. To is past the end if it never can.
	From, To int32
	// Power says that the block takes Size * x^Power bytes for an input that is x times as large. It is 0 for weights,
	// 1 for activations and 2 for attention scores, and a little less for a length such as L+5.
	Power float64
}

// ScalableAt returns the scenario of a size whose tensors hold most. It finds the powers by comparing that with the
// run of another length, or of another batch size if the model knows no other length.
func (f *Family) ScalableAt(seqLen, batch, chunk int) (Scalable, error) {
	c := cell{seqLen, batch, chunk}
	own, err := f.findFullest(c)
	if err != nil {
		return Scalable{}, err
	}

	for _, near := range listComparable(c) {
		other, err := f.At(near.seqLen, near.batch, near.chunk)
		if err != nil {
			continue
		}

		logRatio := math.Log(float64(c.seqLen*c.batch) / float64(near.seqLen*near.batch))
		run, err := compareRuns(own, other, logRatio)
		if err != nil || slices.ContainsFunc(run.Blocks, func(b ScalableBlock) bool { return b.Power > 0 }) {
			return run, err
		}
	}
	return Scalable{}, ErrNoScaling
}

func (f *Family) findFullest(c cell) (fullest *Program, _ error) {
	var most int64
	for program, err := range f.DistinctScenarios(c.seqLen, c.batch, c.chunk) {
		if err != nil {
			return nil, err
		}
		if peak := caching.InspectPeak(program, func(int) bool { return false }); fullest == nil || peak.Bytes > most {
			fullest = program
			most = peak.Bytes
		}
	}
	return caching.Unshared(fullest), nil
}

// listComparable returns the sizes that a run may be compared with, the best first. A size that is far away shows the
// powers even if the job pads its inputs to a multiple.
func listComparable(c cell) (cells []cell) {
	factors := []float64{0.5, 2, 0.75, 1.33, 0.9, 1.1}
	scale := func(n int, factor float64) int { return int(math.Round(float64(n) * factor)) }

	for _, factor := range factors {
		cells = append(cells, cell{scale(c.seqLen, factor), c.batch, c.chunk})
	}
	for _, factor := range factors {
		cells = append(cells, cell{c.seqLen, scale(c.batch, factor), c.chunk})
	}
	return slices.DeleteFunc(cells, func(other cell) bool { return other == c })
}

// compareRuns returns one run with the powers that lead from it to another. logRatio is the logarithm of how many times
// as large its input is.
func compareRuns(own, other *Program, logRatio float64) (Scalable, error) {
	steps, sizes := caching.ShapeOf(own)
	otherSteps, otherSizes := caching.ShapeOf(other)
	if !slices.Equal(steps, otherSteps) {
		var err error
		otherSizes, err = alignSizes(specimen{steps: steps, sizes: sizes}, otherSteps, otherSizes, logRatio)
		if err != nil {
			return Scalable{}, err
		}
	}

	powerAt := func(step int32) float64 {
		power := math.Log(float64(sizes[step])/float64(otherSizes[step])) / logRatio
		return min(max(power, 0), highestPower)
	}

	// A block that the other run lacks shrinks like another one of its size, or else not at all.
	powerOfSize := map[int64]float64{}
	for step, size := range otherSizes {
		if size > 0 {
			powerOfSize[sizes[step]] = powerAt(int32(step))
		}
	}

	var run Scalable
	reusable := caching.ReusableAt(own)
	for i, s := range steps {
		step := int32(i)
		switch s.Kind {
		case caching.OpFlush:
			run.Flushes = append(run.Flushes, step)
		case caching.OpAlloc:
			block := ScalableBlock{Size: sizes[i], Stream: int64(s.Arg), From: step, To: reusable[i]}
			block.Power = powerOfSize[block.Size]
			if otherSizes[i] > 0 {
				block.Power = powerAt(step)
			}
			run.Blocks = append(run.Blocks, block)
		}
	}
	return run, nil
}

// alignSizes returns, for each step of a run, the size of the same block in a run with other steps, or 0.
func alignSizes(own specimen, steps []step, sizes []int64, logRatio float64) ([]int64, error) {
	ours, err := listTensors(own.steps, own.sizes)
	if err != nil {
		return nil, err
	}
	theirs, err := listTensors(steps, sizes)
	if err != nil {
		return nil, err
	}

	aligned := make([]int64, len(own.steps))
	for i, j := range matchTensors(ours, theirs, []float64{0, logRatio, 2 * logRatio, 3 * logRatio}) {
		if j == unmatched {
			continue
		}
		aligned[ours[i].from] = theirs[j].size
		if len(ours[i].workspaces) == len(theirs[j].workspaces) {
			for k, step := range ours[i].workspaces {
				aligned[step] = sizes[theirs[j].workspaces[k]]
			}
		}
	}
	return aligned, nil
}
