package web

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// lengthChart is a histogram of lengths on a logarithmic axis, so that one giant
// protein does not squeeze the others. Positions are percentages.
type lengthChart struct {
	Bars    []lengthBar
	Ticks   []tick
	Methods []foldplan.Method
	Tallest int // proteins
}

type lengthBar struct {
	X, Y, Width, Height float64
	Kind, Title         string
}

func chartLengths(methods []foldplan.Method) lengthChart {
	const bins, baseline, fullHeight, leastHeight = 48, 90, 80, 1.5 // a single protein stays visible
	low, high := math.Inf(1), 0.0
	for _, m := range methods {
		low, high = min(low, float64(m.Lengths[0])/1.5), max(high, float64(m.Lengths[len(m.Lengths)-1])*1.5)
	}
	position := func(length int) float64 { return math.Log(float64(length)/low) / math.Log(high/low) }
	binOf := func(length int) int { return int(bins * position(length)) }
	var counts [bins]int
	for _, m := range methods {
		for _, length := range m.Lengths {
			counts[binOf(length)]++
		}
	}
	c := lengthChart{Methods: methods, Tallest: slices.Max(counts[:])}
	var heights [bins]float64
	for _, m := range methods {
		for _, lengths := range lists.Group(m.Lengths, binOf) {
			bin, n := binOf(lengths[0]), len(lengths)
			height := max(leastHeight, fullHeight*float64(n)/float64(c.Tallest))
			heights[bin] += height
			c.Bars = append(c.Bars, lengthBar{X: 100 * float64(bin) / bins, Y: baseline - heights[bin], Width: 88.0 / bins, Height: height,
				Kind: m.Kind, Title: fmt.Sprintf("lengths %d to %d: %d %s", lengths[0], lengths[n-1], n, m.Text)})
		}
	}
	last := -1.0
	for power := 1; power < 1e9; power *= 10 {
		for _, length := range []int{power, 2 * power, 5 * power} {
			if x := position(length); x > 0.03 && x < 0.96 && x-last > 0.1 {
				c.Ticks, last = append(c.Ticks, tick{100 * x, strconv.Itoa(length)}), x
			}
		}
	}
	return c
}
