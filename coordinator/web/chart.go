package web

import (
	"math"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// scale maps numbers to places in a picture.
type scale struct{ from, to, start, end float64 }

func (s scale) at(v float64) float64 {
	if s.to == s.from {
		return s.start
	}
	return s.start + (v-s.from)/(s.to-s.from)*(s.end-s.start)
}

// tick is a labelled line across a picture.
type tick struct {
	At    float64
	Label string
}

// ticks are about count round values within the scale.
func (s scale) ticks(count int, label func(float64) string) []tick {
	step := (s.to - s.from) / float64(count)
	if step <= 0 {
		return nil
	}
	unit := math.Pow(10, math.Floor(math.Log10(step)))
	for _, round := range []float64{1, 2, 5, 10} {
		if unit*round >= step {
			step = unit * round
			break
		}
	}
	var out []tick
	for v := math.Ceil(s.from/step) * step; v <= s.to; v += step {
		out = append(out, tick{round(s.at(v)), label(v)})
	}
	return out
}

// byteTicks are round amounts, in GiB.
func (s scale) byteTicks(count int) []tick {
	gib := float64(proto.GiB)
	all := scale{s.from / gib, s.to / gib, s.start, s.end}.ticks(count, func(v float64) string {
		return strconv.FormatFloat(v, 'g', 6, 64) + " GiB"
	})
	return slices.DeleteFunc(all, func(t tick) bool { return math.Abs(t.At-s.end) < math.Abs(s.end-s.start)/20 }) // its label would lie outside
}

// round keeps a tenth of a pixel.
func round(v float64) float64 { return math.Round(v*10) / 10 }
