package growth

import (
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The run that shows growth is often a small one, and says little about its amount at other sizes. So each cell that is
// measured again corrects the amount. Only answers that are out of date depend on it.

// furtherBy is how much larger a cell must be than all that were compared, for that alone to be stored.
const furtherBy = 1.25

// correctAmounts returns the last increases of a run's workload with new amounts, or nil if they can stay.
func correctAmounts(known registry.Increases, record *registry.Record, s sample) registry.Increases {
	replaced := record.InForce()
	if !s.isFirstRecording || replaced == record || !known.Outdate(record) {
		return nil
	}
	c := &record.Cell
	last := known.NewestOf(record.Key.Origin, c)
	was, weights := readReplaced(replaced, s)
	if was.tensors == 0 || !last.HasRun() {
		return nil
	}
	since := known.For(last.Origin, c.GPU, c.Driver, c.Workload.Name).Since(replaced.MeasuredSince())
	before := since.Keep(func(i registry.Increase) bool { return i.Index != last.Index })
	excess := s.above(was)
	more := max(excess.tensors, excess.reserved) - before.Inside(was.tensors)

	corrected := last
	corrected.Bytes = max(last.Bytes, more)
	isInWeights := weights > 0 && !clearlyExceeds(s.tensors-s.weights, was.tensors-weights)
	isFurther := float64(was.tensors) > furtherBy*float64(last.Largest)
	isHighest := was.tensors > last.Largest && more > last.Bytes
	switch {
	case !isFurther && !isHighest:
	case !isInWeights:
		corrected.Largest = was.tensors
		corrected.Weights = findStartOfGrowth(corrected, weights, s)
	case last.Largest > 0: // what has grown does not rise with the size after all
		corrected.Largest = was.tensors
		corrected.Weights = was.tensors
	}
	if corrected.Largest == last.Largest && more <= (registry.Increases{last}).Inside(was.tensors) {
		return nil
	}
	isSameEvent := func(i registry.Increase) bool { return i.Run == last.Run && i.Index == last.Index }
	return lists.Map(known.Keep(isSameEvent), func(i registry.Increase) registry.Increase {
		corrected.GPU = i.GPU
		corrected.Driver = i.Driver
		return corrected
	})
}

// findStartOfGrowth returns Increase.Weights, from the weights of a cell's replaced measurement and from its new run.
// Only the growth of the activations rises with the size. Where the weights have grown too, the line through the two
// reaches 0 further down.
func findStartOfGrowth(i registry.Increase, weights proto.Bytes, s sample) proto.Bytes {
	if weights == 0 {
		return 0
	}
	activations := i.Largest - weights
	growthOfActivations := s.tensors - s.weights - activations
	return i.Largest - proto.Bytes(float64(activations)*max(1, float64(i.Bytes)/float64(growthOfActivations)))
}

// readReplaced returns the peaks and the weights of a measurement, as far as a run can be compared with them.
func readReplaced(r *registry.Record, s sample) (highest peaks, weights proto.Bytes) {
	for i := range r.Runs {
		run := &r.Runs[i]
		if !isWhole(&r.Cell, run) || run.Stack.Torch != s.stack.torch {
			continue
		}
		highest = highest.higher(peaksOf(run))
		if run.Meters.Weights != nil && run.Meters.WeightsMethod == s.method && s.weights > 0 {
			weights = *run.Meters.Weights
		}
	}
	return highest, weights
}
