package web

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// samples is how many steps the curve of one formula is drawn in.
const samples = 24

// The layers of the chart, from the bottom up. The cap is the top of slackLayer.
const (
	fixedLayer = iota
	activationLayer
	slackLayer
	contextLayer
	layers
)

// formulaChart is the formulas for one batch size as stacked layers, with the boundaries that runs found.
type formulaChart struct {
	Parts          []part // from the top down
	Cap            string
	Bytes, Lengths []tick
	Points         []chartPoint
	Longest        int
	// Total is the sum of the parts as they are shown, in whole MiB.
	Total proto.Bytes
}

// part is one layer, with its amount at the longest length.
type part struct {
	Name, Class, Area string
	Bytes             proto.Bytes
}

// chartPoint is a boundary. X and Y are in percent of the chart.
type chartPoint struct {
	X, Y float64
	api.BoundaryEntry
}

// stackAt returns the bottom of each layer at one size, and then the top of the last.
func stackAt(c proto.Coefficients, length, batch int) (edges [layers + 1]float64) {
	for _, t := range c.Terms {
		layer := fixedLayer
		switch {
		case t.Name == "context" || t.Name == "modules":
			layer = contextLayer
		case t.Name == "slack":
			layer = slackLayer
		case formulaset.Symbol(t.Name) != "":
			layer = activationLayer
		}
		for above := layer + 1; above <= layers; above++ {
			edges[above] += float64(proto.Coefficients{Terms: []proto.Term{t}}.Bytes(length, batch))
		}
	}
	return edges
}

// drawFormulas draws those formulas of one target, and those boundaries, that are for this batch size. The layers
// start at zero, so that their heights can be compared.
func drawFormulas(formulas []proto.Coefficients, batch int, cells []api.BoundaryEntry) (chart formulaChart) {
	formulas = slices.DeleteFunc(slices.Clone(formulas), func(c proto.Coefficients) bool { return !c.Domain.Contains(c.Domain.SeqLen[0], batch) })
	cells = slices.DeleteFunc(slices.Clone(cells), func(b api.BoundaryEntry) bool {
		return b.Batch != batch || b.Boundary.Boundary == 0 || b.QuotaKind != proto.QuotaAllocator
	})
	var atLongest [layers + 1]float64
	x, y := scale{math.Inf(1), 0, 0, side}, scale{0, 0, side, 0}
	for _, c := range formulas {
		edges := stackAt(c, c.Domain.SeqLen[1], batch)
		if c.Domain.SeqLen[1] > chart.Longest {
			chart.Longest, atLongest = c.Domain.SeqLen[1], edges
		}
		x.from, x.to, y.to = min(x.from, float64(c.Domain.SeqLen[0])), float64(chart.Longest), max(y.to, edges[layers])
	}
	if len(formulas) == 0 {
		return chart
	}
	for _, b := range cells {
		x.from, x.to, y.to = min(x.from, float64(b.SeqLen)), max(x.to, float64(b.SeqLen)), max(y.to, float64(b.Boundary.Boundary))
	}
	room := max(1, (x.to-x.from)/25)
	x.from, x.to, y.to = x.from-room, x.to+room, 1.03*y.to
	for layer, name := range []string{"weights and other fixed memory", "activations", "slack", "CUDA context"} {
		p := part{Name: name, Class: fmt.Sprint("p", layer), Bytes: proto.Bytes(atLongest[layer+1] - atLongest[layer])}
		for _, c := range formulas {
			top, bottom := traceEdge(c, batch, layer+1), traceEdge(c, batch, layer)
			slices.Reverse(bottom)
			p.Area += pathThrough(append(top, bottom...), x, y) + "Z"
			if layer == slackLayer && c.IsLimit() {
				chart.Cap += pathThrough(top, x, y)
			}
		}
		chart.Parts = slices.Insert(chart.Parts, 0, p)
		chart.Total += p.Bytes.RoundUp(proto.MiB)
	}
	for _, b := range cells {
		chart.Points = append(chart.Points, chartPoint{round(100 * x.at(float64(b.SeqLen)) / side), round(100 * y.at(float64(b.Boundary.Boundary)) / side), b})
	}
	chart.Bytes = scale{y.from / float64(proto.MiB), y.to / float64(proto.MiB), 100, 0}.ticks(8, func(v float64) string { return fmt.Sprintf("%.0f MiB", v) })
	chart.Lengths = scale{x.from, x.to, 0, 100}.ticks(8, func(v float64) string {
		return strconv.FormatFloat(max(0, v), 'f', -1, 32)
	})
	return chart
}

// traceEdge returns lengths and bytes along the bottom of a layer. Each length is half a unit wide
// on either side, so that neighbouring domains touch.
func traceEdge(c proto.Coefficients, batch, layer int) (points [][2]float64) {
	from, to := c.Domain.SeqLen[0], c.Domain.SeqLen[1]
	for i := range samples + 1 {
		length := from + (to-from)*i/samples
		points = append(points, [2]float64{float64(length), stackAt(c, length, batch)[layer]})
	}
	points[0][0] -= 0.5
	points[samples][0] += 0.5
	return points
}

// pathThrough returns the SVG path of a line through the points.
func pathThrough(points [][2]float64, x, y scale) string {
	places := lists.Map(points, func(p [2]float64) string { return fmt.Sprint(round(x.at(p[0])), round(y.at(p[1]))) })
	return "M" + strings.Join(places, "L")
}
