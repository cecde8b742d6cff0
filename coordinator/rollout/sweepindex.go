package rollout

import (
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepIndex groups the sweeps that can be a baseline. A matrix that is submitted every night then costs one
// look for each of its stacks, and not one for each night.
type sweepIndex struct {
	// The index is made for these sweeps. ordered and each series have them in the order of their submission.
	sweeps  map[proto.MatrixID]*registry.Sweep
	ordered []*registry.Sweep
	series  map[seriesKey][]*registry.Sweep
	sums    map[sweepStack]uint64
}

// seriesKey is what the sweeps of a series share. cells is a checksum of their cells on that stack, and jobs a digest
// of their jobs' versions there.
type seriesKey struct {
	origin proto.Origin
	name   string
	on     proto.Stack
	cells  uint64
	jobs   string
}

type sweepStack struct {
	sweep proto.MatrixID
	on    proto.Stack
}

// inOrder is byIndex, sorted once for each set of sweeps.
func (b *bases) inOrder(v registry.View) []*registry.Sweep {
	if !registry.Same(b.sweeps, v.Sweeps) {
		b.sweeps, b.ordered, b.series = v.Sweeps, byIndex(v), nil
	}
	return b.ordered
}

// allSeries returns the series of a view. Cancelled sweeps and repeats are in none.
func (b *bases) allSeries(v registry.View) map[seriesKey][]*registry.Sweep {
	sweeps := b.inOrder(v)
	if b.series != nil {
		return b.series
	}
	series, sums := map[seriesKey][]*registry.Sweep{}, map[sweepStack]uint64{}
	for _, s := range sweeps {
		if t := Trigger(s); s.Cancelled || t != nil && t.Repeats > 0 {
			continue
		}
		for on, cells := range b.cells(v, s) {
			sum, known := b.sums[sweepStack{s.ID, on}]
			if !known {
				sum = checksum(cells)
			}
			jobs := proto.ShortDigest(fmt.Appendf(nil, "%q", lists.Map(versionsOn(v, s, on), paramsOf)))
			key := seriesKey{s.Origin, s.Name, on, sum, jobs}
			series[key], sums[sweepStack{s.ID, on}] = append(series[key], s), sum
		}
	}
	b.series, b.sums = series, sums
	return series
}

func paramsOf(w proto.Workload) map[string]string { return w.Params }

func checksum(cells map[proto.CellID]bool) (sum uint64) {
	for id := range cells {
		h := fnv.New64a()
		h.Write([]byte(id))
		sum += h.Sum64()
	}
	return sum
}

// earlierSeries is the part of a series that came before some sweep.
type earlierSeries struct {
	on proto.Stack
	// newest is the last sweep that has settled on this GPU model, or nil.
	first, newest *registry.Sweep
}

// earlier yields each series that has a sweep before s, and a cell in common with those of s on one stack.
func (b *bases) earlier(v registry.View, s *registry.Sweep, on proto.Stack) iter.Seq[earlierSeries] {
	return func(yield func(earlierSeries) bool) {
		own := b.cells(v, s)[on]
		for key, sweeps := range b.allSeries(v) {
			sweeps = sweeps[:sort.Search(len(sweeps), func(i int) bool { return sweeps[i].Index >= s.Index })]
			if len(sweeps) == 0 || !overlap(b.cells(v, sweeps[0])[key.on], own) {
				continue
			}
			found := earlierSeries{on: key.on, first: sweeps[0]}
			for _, t := range slices.Backward(sweeps) {
				if b.settled(v, t, key.on.GPU) {
					found.newest = t
					break
				}
			}
			if !yield(found) {
				return
			}
		}
	}
}
