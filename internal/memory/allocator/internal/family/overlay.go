package family

import (
	"math"
	"slices"
)

// overlay is a recording laid over the steps of the template, the largest recording.
type overlay struct {
	cell
	// sizes has the recording's size for each step of the template, 0 where it has
	// no such allocation.
	sizes []int64
	// identical is whether both do the same operations in the same order.
	identical bool
	// peak is the most that the recording's tensors hold at once.
	peak int64
	// extraCount is how many more tensors the template keeps alive, where they weigh
	// most. extraShare is their share of the growth between the two.
	extraCount int64
	extraShare float64
}

// layOver matches the allocations of a recording with those of the template.
func (e *estimator) layOver(other specimen) (overlay, error) {
	p, template := e.piece, e.template
	order := unroll(p.sites, len(p.steps), other.chunks()-p.base.chunks())
	steps, sizes := make([]step, len(order)), make([]int64, len(order))
	for i, k := range order {
		steps[i], sizes[i] = template.steps[k], template.sizes[k]
	}
	theirs, err := listTensors(other.steps, other.sizes)
	if err != nil {
		return overlay{}, err
	}
	o := overlay{cell: other.cell, sizes: make([]int64, len(p.steps)), identical: slices.Equal(steps, other.steps)}
	o.peak = slices.Max(sumLive(theirs, func(j int) int64 { return theirs[j].size }))
	matched := other.sizes
	if !o.identical {
		ours := e.tensors
		if len(steps) != len(template.steps) {
			if ours, err = listTensors(steps, sizes); err != nil {
				return overlay{}, err
			}
		}
		var logRatios []float64
		for _, m := range e.monomials {
			logRatios = append(logRatios, math.Log(m.value(template.cell)/m.value(other.cell)))
		}
		pairs := matchTensors(ours, theirs, logRatios)
		o.measureExtra(ours, theirs, pairs)
		matched = make([]int64, len(steps))
		for i, j := range pairs {
			if j == unmatched {
				continue
			}
			matched[ours[i].from] = theirs[j].size
			for n := range min(len(ours[i].workspaces), len(theirs[j].workspaces)) {
				matched[ours[i].workspaces[n]] = other.sizes[theirs[j].workspaces[n]]
			}
		}
	}
	for i, k := range order {
		o.sizes[k] = matched[i]
	}
	o.fillMissingTurns(p.sites, template)
	return o, nil
}

// fillMissingTurns gives the loop turns that a shorter run lacks the sizes of the turn before.
func (o *overlay) fillMissingTurns(sites []site, template specimen) {
	for _, s := range sites {
		for k := max(s.at-(template.chunks()-o.chunks())*s.length, s.length); k < s.at; k++ {
			if template.sizes[k] == template.sizes[k-s.length] {
				o.sizes[k] = o.sizes[k-s.length]
			}
		}
	}
}

// measureExtra sets extraCount and extraShare.
func (o *overlay) measureExtra(ours, theirs []allocation, pairs []int) {
	one := func(int) int64 { return 1 }
	ourCount, theirCount := sumLive(ours, one), sumLive(theirs, one)
	ourBytes := sumLive(ours, func(i int) int64 { return ours[i].size })
	theirBytes := sumLive(theirs, func(j int) int64 { return theirs[j].size })
	resized := sumLive(ours, func(i int) int64 {
		if pairs[i] == unmatched {
			return ours[i].size
		}
		return theirs[pairs[i]].size
	})
	growth, extra := int64(1), int64(0)
	for i, j := range pairs {
		if j == unmatched {
			continue
		}
		growth = max(growth, ourBytes[i]-theirBytes[j])
		if ourCount[i] > theirCount[j] && resized[i]-theirBytes[j] > extra {
			extra, o.extraCount = resized[i]-theirBytes[j], ourCount[i]-theirCount[j]
		}
	}
	o.extraShare = float64(extra) / float64(growth)
}
