package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// An estimate knows a job's jumps only from the recordings that it was made from. If the next one lacks the runs that
// located a jump or tested one of its sides, answers lose their trust although no run has contradicted them.
//
// So an estimate is replaced only by one that has those runs. No build begins while they are being recorded again.
// Every build takes all recordings, and if those are too many, its sample keeps these runs.

// awaitsLostInputs reports whether the stored estimate has lost recordings, and some are being made again.
func (f *family) awaitsLostInputs() bool {
	return f.estimated && f.program != f.stored && f.awaitsChecks()
}

// fewInputs are the recordings that an exact model is made from, the cheapest first.
func (f *family) fewInputs() []Input {
	return inputsAt(spread(f.recorded.len(), mostInputs), f.recorded.at)
}

// interimInputs are the recordings for a model that cells wait for. Answers use that model too.
func (f *family) interimInputs() []Input {
	if f.estimated && f.recorded.len() > mostInputs {
		return f.estimateInputs()
	}
	return f.fewInputs()
}

// estimateInputs are the recordings that an estimate is made from, the cheapest first.
func (f *family) estimateInputs() []Input {
	var corners []jumpmap.Size
	if f.stored != nil {
		corners = f.stored.Jumps.Corners()
	}
	return sampleInputs(slices.Collect(f.recorded.all), corners)
}

// sampleInputs returns the recordings of all points, unless they are too many or too large. It then takes an even
// sample, of which up to a half gives way to the newest check runs, and up to a quarter to the corners of the jumps.
//
// The model that is built from the sample may have other corners, and so cause another build. That comes to an end,
// since its corners are among its own inputs.
func sampleInputs(points []*point, corners []jumpmap.Size) []Input {
	largest := int64(1)
	for _, pt := range points {
		largest = max(largest, pt.donor.traits.trace.Events)
	}
	sample := spread(len(points), min(mostEstimateInputs, int(mostEstimateEvents/largest)))

	var checks, atCorners []int
	for i, pt := range points {
		if pt.hasCheck() {
			checks = append(checks, i)
		}
		if slices.Contains(corners, jumpmap.Size{SeqLen: pt.cell.SeqLen, Batch: pt.cell.Batch}) {
			atCorners = append(atCorners, i)
		}
	}
	slices.SortStableFunc(checks, func(a, b int) int {
		return cmp.Compare(points[b].donor.traits.index, points[a].donor.traits.index)
	})
	checks = checks[:min(len(checks), len(sample)/2)]
	atCorners = lists.Keep(atCorners, func(i int) bool { return !slices.Contains(checks, i) })
	atCorners = atCorners[:min(len(atCorners), len(sample)/4)]

	swapIn(sample, slices.Concat(checks, atCorners))
	return inputsAt(sample, func(i int) *point { return points[i] })
}

// spread returns up to most of the numbers below n: the first, the last, and others evenly between them.
func spread(n, most int) []int {
	sample := make([]int, min(n, most))
	for i := range sample {
		sample[i] = i * (n - 1) / max(1, len(sample)-1)
	}
	return sample
}

// swapIn puts each needed number into a sorted sample, in place of the nearest one that is neither needed nor an end.
// With 1 and 2 needed, 0 2 4 6 8 becomes 0 1 2 6 8.
func swapIn(sample, needed []int) {
	for _, next := range needed {
		if slices.Contains(sample, next) {
			continue
		}
		distance := func(place int) int { return max(sample[place]-next, next-sample[place]) }
		nearest := -1
		for place := 1; place < len(sample)-1; place++ {
			isFree := !slices.Contains(needed, sample[place])
			if isFree && (nearest < 0 || distance(place) < distance(nearest)) {
				nearest = place
			}
		}
		if nearest >= 0 {
			sample[nearest] = next
		}
	}
	slices.Sort(sample)
}

// hasCheck reports whether a check run was ordered at the point's size.
func (pt *point) hasCheck() bool {
	wasCheck := func(m *memo) bool { return m.traits.wasCheck }
	return slices.ContainsFunc(pt.members, wasCheck) || slices.ContainsFunc(pt.guests, wasCheck)
}

// inputsAt returns the recordings of the points with some numbers.
func inputsAt(numbers []int, at func(int) *point) []Input {
	return lists.Map(numbers, func(i int) Input { return at(i).input() })
}

func (pt *point) input() Input {
	return Input{
		Trace:  pt.donor.traits.trace,
		SeqLen: pt.cell.SeqLen,
		Batch:  pt.cell.Batch,
		Env:    pt.donor.record.ReplayedCell().AllocatorEnv(),
		Cell:   pt.donor.record.Key,
	}
}

// digestsOf are the inputs as the registry keeps them.
func digestsOf(inputs []Input) []proto.Digest {
	return lists.Distinct(inputs, func(in Input) proto.Digest { return in.Trace.Digest })
}
