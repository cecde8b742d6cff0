package facts

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A margin can make up for the runs that a sample lacks only while the size decides most of a job's memory. Beyond
// that, it is the data that decides, such as the longest text in a batch, and no few runs show how far that goes.

const (
	// A cell varies widely if its recordings differ by more than leastWide, and by more than this part of what the
	// highest has besides the weights.
	widePart  = 4
	leastWide = 64 * proto.MiB
)

// WideNoise is the range of the tensors in the recordings of a size.
type WideNoise struct {
	Size
	Lowest, Highest proto.Bytes
}

// WideNoise returns the largest swept size of the job that varies too widely for any margin, or nil.
func (k *Knowledge) WideNoise() *WideNoise {
	variesWidely := func(t *Traits) bool { return t.variesWidely && t.IsSwept && k.MatchesTorch(t) }
	f := k.Cells.Find(Filter{Domain: Everywhere(), Test: variesWidely, Backward: true})
	if f == nil {
		if relative := k.FindSweptRelative(); relative != nil {
			return relative.WideNoise()
		}
		return nil
	}
	swing := findSwing(f.record)
	return &WideNoise{Size: f.Size, Lowest: swing.lowest, Highest: swing.highest}
}

// swing is how the tensors of a measurement's recordings have moved.
type swing struct {
	lowest, highest proto.Bytes
	// rise and fall are the most by which one lies above or below an earlier one.
	rise, fall proto.Bytes
	// weights are those of the first, or 0 if it has not counted them.
	weights proto.Bytes
}

// findSwing reads the recordings up to the result, under the first one's torch.
func findSwing(r *registry.Record) (s swing) {
	first := r.Recording()
	if first == nil {
		return s
	}
	if first.Meters.Weights != nil {
		s.weights = *first.Meters.Weights
	}
	for _, run := range listRunsUpToResult(r) {
		isComparable := isRecording(&run) && run.Stack.Torch == first.Stack.Torch
		if !isComparable || run.Meters.PeakAllocated == nil {
			continue
		}
		tensors := *run.Meters.PeakAllocated
		if s.highest == 0 {
			s.lowest = tensors
		}
		s.rise = max(s.rise, tensors-s.lowest)
		s.fall = max(s.fall, s.highest-tensors)
		s.lowest = min(s.lowest, tensors)
		s.highest = max(s.highest, tensors)
	}
	return s
}

// isWide reports whether the recordings differ widely, and go both up and down. An edit of the job moves them one way,
// and so does a first run that fills a cache.
func (s swing) isWide() bool {
	spread := s.highest - s.lowest
	goesBothWays := min(s.rise, s.fall) > spread/4
	return goesBothWays && spread > max(leastWide, (s.highest-s.weights)/widePart)
}
