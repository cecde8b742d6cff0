package reach

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// job has what all recordings of a job show of each kind of step.
type job struct {
	takesLength bool
	series      map[seriesKey]*series
}

// seriesKey names one number of a kind: an axis of an input, or else one of these.
type seriesKey struct {
	module string
	trains bool
	input  string
	axis   int
}

// The numbers of a kind that are no input. The names of inputs begin with a digit.
const (
	ofBytes  = "bytes"
	ofCount  = "count"
	ofTokens = "tokens"
)

func keyOf(k proto.StepKind, input string, axis int) seriesKey {
	return seriesKey{k.Module, k.Trains, input, axis}
}

func newJob(cells []Cell, takesLength bool) *job {
	j := &job{takesLength: takesLength, series: map[seriesKey]*series{}}
	values := map[seriesKey]map[size]int{}
	for _, cell := range cells {
		at := size{cell.SeqLen, cell.Batch}
		note := func(key seriesKey, value int) {
			if values[key] == nil {
				values[key] = map[size]int{}
			}
			values[key][at] = max(values[key][at], value)
		}
		for _, steps := range cell.Recordings {
			for _, k := range steps.Kinds {
				listNumbers(k, note)
			}
		}
	}
	for key, bySize := range values {
		j.series[key] = newSeries(bySize)
	}
	return j
}

func listNumbers(k proto.StepKind, note func(seriesKey, int)) {
	note(keyOf(k, ofBytes, 0), int(k.Bytes))
	note(keyOf(k, ofCount, 0), k.Count)
	note(keyOf(k, ofTokens, 0), k.Tokens)
	for _, input := range k.Inputs {
		for axis, value := range input.Shape {
			note(keyOf(k, input.Name, axis), value)
		}
	}
}

type size struct{ length, batch int }

// point is a number's value at one length or batch size.
type point struct{ at, value int }

// series is one number of a kind in all cells.
type series struct {
	// byLength and byBatch have its largest value at some of those, sorted. Each is nil unless it grows along that
	// axis of the sweep while the other stays the same.
	byLength, byBatch []point
	// isCompared says that it is known at two lengths with one batch size.
	isCompared bool
	// grain divides all of its values.
	grain int
}

// mostPoints of a series are kept, so that the work grows no faster than the sweep.
const mostPoints = 24

func newSeries(values map[size]int) *series {
	s := &series{}
	rows := map[int][]point{}
	columns := map[int][]point{}
	for at, value := range values {
		rows[at.batch] = append(rows[at.batch], point{at.length, value})
		columns[at.length] = append(columns[at.length], point{at.batch, value})
		s.isCompared = s.isCompared || len(rows[at.batch]) > 1
		s.grain = findCommonDivisor(s.grain, value)
	}
	s.byLength = mergeIfGrowing(rows)
	s.byBatch = mergeIfGrowing(columns)
	return s
}

// mergeIfGrowing returns the largest values of some lines, or nil if none of them has a value above its first.
func mergeIfGrowing(lines map[int][]point) (merged []point) {
	grows := false
	largest := map[int]int{}
	for _, line := range lines {
		first := slices.MinFunc(line, func(a, b point) int { return a.at - b.at })
		for _, p := range line {
			grows = grows || p.value > first.value
			largest[p.at] = max(largest[p.at], p.value)
		}
	}
	if !grows {
		return nil
	}
	places := slices.Sorted(maps.Keys(largest))
	stride := len(places)/mostPoints + 1
	for i, at := range places {
		if i%stride == 0 || i == len(places)-1 {
			merged = append(merged, point{at, largest[at]})
		}
	}
	return merged
}

func findCommonDivisor(a, b int) int {
	if b == 0 {
		return a
	}
	return findCommonDivisor(b, a%b)
}
