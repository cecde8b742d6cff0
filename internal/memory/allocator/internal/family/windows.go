package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// A layer with a sliding window keeps the keys and values of only so many tokens. Its cache grows with the length until
// it fills the window, and is one token longer for each that has been generated.

const (
	// fewestFullWindows is how many lengths must show that a tensor has stopped growing.
	fewestFullWindows = 2
	// fewestBelowWindow is how many must show how it grows before.
	fewestBelowWindow = 2
)

// fitWindow finds the shape of a tensor that has a row for each token within a window, for each input or for all.
func (s samples) fitWindow() (*product, bool) {
	for _, batchPower := range []int{1, 0} {
		if shape, isFound := s.fitWindowWith(batchPower); isFound {
			return shape, true
		}
	}
	return nil, false
}

func (s samples) fitWindowWith(batchPower int) (*product, bool) {
	perInput := func(c cell, size int64) int64 { return size / int64(monomial{b: batchPower}.value(c)) }
	var limit int64
	for i, c := range s.cells {
		limit = max(limit, perInput(c, s.sizes[i]))
	}
	below := s.keep(func(c cell, size int64) bool { return perInput(c, size) < limit })
	full := s.keep(func(c cell, size int64) bool { return perInput(c, size) == limit })
	// At round lengths alone, a job that pads its input to a few buckets would look the same.
	isUneven := func(c cell) bool { return c.seqLen%jumps.SmallestStep != 0 }
	hasEnough := below.countLengths() >= fewestBelowWindow && full.countLengths() >= fewestFullWindows
	if !hasEnough || !slices.ContainsFunc(below.cells, isUneven) {
		return nil, false
	}
	shape, exists := product{BatchPower: batchPower, Dimensions: []dimension{{Stride: 1}}}.passThrough(below)
	if !exists {
		return nil, false
	}
	shape.Dimensions[0].Window = int(limit / shape.Bytes)
	return &shape, s.haveShape(&shape)
}
