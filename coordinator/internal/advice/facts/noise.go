package facts

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// noiseOverSpread allows for a few runs of a size seldom including both the lowest and the highest.
	noiseOverSpread = 2
	// mostReadForNoise is how many cells that vary are enough to tell by how much.
	mostReadForNoise = 64
)

// Noise returns by how much one run of the job may take more than another of the same size. It is a margin for all of
// the job's sizes. It is 0 unless FindNoise finds some, or the runs of the only size that has been tested have varied.
func (k *Knowledge) Noise() proto.Bytes { return k.noise() }

// NoiseBeyond returns the part of the noise that a fit does not include. Runs can show it at any time, also under
// another kind of quota or other allocator settings, for which the fit is not made again.
func (k *Knowledge) NoiseBeyond(fit *Fit) proto.Bytes {
	if k.Noise() == 0 { // saves decoding the survey
		return 0
	}
	return max(0, k.Noise()-fit.survey().Noise)
}

// ShownSpread returns by how much runs have in fact differed. The rest of the noise is a precaution.
func (k *Knowledge) ShownSpread() proto.Bytes { return k.Noise() / noiseOverSpread }

// Varies reports whether the cell's tensors have differed from run to run.
func (f *Fact) Varies() bool { return f.spread > 0 }

func (k *Knowledge) findNoise() proto.Bytes {
	if esmfold.TraitsOf(k.Group.Workload.Name).ExactModel {
		return 0
	}
	// Other allocator settings split blocks in their own ways, so they count only if the job's own have no test runs.
	// Those of single sizes are too few to show that there is no noise.
	cells := k.own
	tested := Filter{Domain: Everywhere(), Test: func(t *Traits) bool { return t.IsTested && k.MatchesTorch(t) }}
	if firstOf(k.reader.skipSingleSizes(cells.Select(tested))) == nil {
		cells = k.Cells
	}

	varies := func(t *Traits) bool { return t.varies && k.MatchesTorch(t) }
	noise := FindNoise(cells.Select(Filter{Domain: Everywhere(), Test: varies, Backward: true}))
	if relative := k.FindSweptRelative(); relative != nil {
		noise = max(noise, relative.Noise())
	}

	ofMatrices := k.reader.skipSingleSizes(cells.Select(tested))
	if firstOf(ofMatrices) == nil {
		return max(noise, findNoiseOfOnlySize(cells.Select(tested)))
	}
	return max(noise, findNoiseOfOnlySize(ofMatrices))
}

// findNoiseOfOnlySize returns the noise that some tested cells show if all have the same size, and otherwise 0. No
// other size can then tell that a high run was a rare one.
func findNoiseOfOnlySize(tested iter.Seq[*Fact]) proto.Bytes {
	var first *Fact
	var spread proto.Bytes
	for f := range tested {
		first = cmp.Or(first, f)
		if f.Size != first.Size {
			return 0
		}
		spread = max(spread, f.randomSpread)
	}
	return convertToNoise(spread)
}

func convertToNoise(spread proto.Bytes) proto.Bytes {
	return (noiseOverSpread * spread).RoundUp(proto.DefaultStep)
}

// FindNoise returns the noise that some cells show. A single high run is none, and its cell covers it anyway. So it
// takes two sizes that vary, or one that keeps varying. The noise then goes by the second largest spread among the
// sizes or, if that is more, by the largest of a cell that was recorded again.
//
// A cell that only seems to adapt may vary at random too, by as much as another cell does.
func FindNoise(cells iter.Seq[*Fact]) proto.Bytes {
	spreads := map[Size]proto.Bytes{}
	var largest, largestRepeated proto.Bytes
	var anyKeepsVarying bool
	var seemToAdapt []*Fact
	for f := range cells {
		if f.randomSpread > 0 {
			spreads[f.Size] = max(spreads[f.Size], f.randomSpread)
			largest = max(largest, f.randomSpread)
		}
		if runs := listRunsUpToResult(f.record); wasRecordedAgain(runs) {
			spread := min(f.randomSpread, findLargestDifference(runs, isAnyPair))
			largestRepeated = max(largestRepeated, spread)
			anyKeepsVarying = anyKeepsVarying || keepsVarying(runs)
		}
		if f.randomSpread < f.spread && !f.hasCaughtOutOfMemory() {
			seemToAdapt = append(seemToAdapt, f)
		}
		if len(spreads) == mostReadForNoise {
			break
		}
	}
	for _, f := range seemToAdapt {
		spreads[f.Size] = max(spreads[f.Size], min(f.spread, largest))
	}
	var secondLargest proto.Bytes
	if len(spreads) >= 2 {
		secondLargest = slices.Sorted(maps.Values(spreads))[len(spreads)-2]
	}
	if secondLargest == 0 && !anyKeepsVarying {
		return 0
	}
	return convertToNoise(max(largestRepeated, secondLargest))
}

// countAsSpread returns a difference between the tensors of two runs, or 0 if it is none of the job's. They take a
// little more or less under another cap, since blocks are split differently. So a small difference counts only if a run
// may have done otherwise than predicted.
func countAsSpread(difference proto.Bytes, mayHaveDeviated bool) proto.Bytes {
	if difference > Tolerance || (mayHaveDeviated && difference >= proto.DefaultStep) {
		return difference
	}
	return 0
}

// findSpread returns by how much the tensors of a measurement have differed from run to run, or 0 if they have not.
func findSpread(r *registry.Record) proto.Bytes {
	return countAsSpread(findLargestDifference(r.Runs, isAnyPair), r.PredictedFrom() == proto.FromProbe)
}

// findSpreadOfAbandoned returns what findSpread does for the measurements after that in force which were cancelled or
// have failed. Only their deciding runs are left, and those cannot tell that they went as predicted.
func findSpreadOfAbandoned(inForce *registry.Record, counted []registry.CountedRun) (spread proto.Bytes) {
	abandoned := inForce.KeepAbandoned(counted)
	for _, low := range abandoned {
		for _, high := range abandoned {
			spread = max(spread, countAsSpread(low.SpreadTo(high), low.IsRecording))
		}
	}
	return spread
}

// findRandomSpread returns the part of the cell's spread that is not the job's way of adapting to its quota.
func (f *Fact) findRandomSpread() proto.Bytes {
	switch {
	case !f.adapts():
		return f.spread
	case f.hasCaughtOutOfMemory():
		return countAsSpread(findLargestDifference(f.record.Runs, areRecordings), false)
	}
	// The job is only thought to adapt, since it took less under a lower quota. Noise also makes it take more there.
	return countAsSpread(findLargestDifference(f.record.Runs, hadNoMoreRoom), false)
}

func isAnyPair(_, _ *registry.Run) bool { return true }

// hadNoMoreRoom reports whether a run's quota was at most that of another. A recording has none.
func hadNoMoreRoom(run, other *registry.Run) bool {
	return other.Quota == 0 || (run.Quota > 0 && run.Quota <= other.Quota)
}

// findLargestDifference returns by how much the tensors of one run have exceeded those of another that passed under the
// same torch, among the pairs that pass a test.
func findLargestDifference(runs []registry.Run, test func(high, low *registry.Run) bool) (most proto.Bytes) {
	for i := range runs {
		low := &runs[i]
		if low.Meters.PeakAllocated == nil || low.Outcome.Verdict() != proto.VerdictPass {
			continue
		}
		for k := range runs {
			high := &runs[k]
			hasPeak := high.Meters.PeakAllocated != nil && high.Outcome.Known()
			if hasPeak && high.Stack.Torch == low.Stack.Torch && test(high, low) {
				most = max(most, *high.Meters.PeakAllocated-*low.Meters.PeakAllocated)
			}
		}
	}
	return most
}
