package memprofile

import (
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// matcher pairs the lines of two recordings without their source.
type matcher struct {
	partner map[*fingerprint]*fingerprint // in both directions
	settled map[*fingerprint]bool         // lines of unedited code, with a partner or without
	budget  int                           // comparisons left; after that, only equal line numbers match
}

// maxComparisons is enough for a function with a thousand lines that allocate.
const maxComparisons = 1 << 21

// matchLines pairs lines within ever wider groups. Paths are compared from their end,
// so that checkouts in different folders match. The last groups find renamed files,
// renamed functions and moved lines, and take more evidence.
func matchLines(before, after []*fingerprint) map[*fingerprint]*fingerprint {
	m := matcher{map[*fingerprint]*fingerprint{}, map[*fingerprint]bool{}, maxComparisons}
	for _, step := range []struct {
		folders  int
		function bool
		least    float64
	}{{-1, true, weakMatch}, {4, true, weakMatch}, {3, true, weakMatch}, {2, true, weakMatch}, {1, true, weakMatch},
		{0, true, fairMatch}, {1, false, fairMatch}, {0, false, strongMatch}} {
		groups := map[string][2][]*fingerprint{}
		for side, lines := range [][]*fingerprint{before, after} {
			for _, f := range lines {
				if m.partner[f] != nil || m.settled[f] {
					continue
				}
				key := f.Label + "\n" + pathSuffix(f.File, step.folders) + "\n"
				if step.function {
					key += f.Function
				}
				group := groups[key]
				group[side] = append(group[side], f)
				groups[key] = group
			}
		}
		for _, key := range slices.Sorted(maps.Keys(groups)) {
			m.align(groups[key][0], groups[key][1], step.least)
		}
	}
	return m.partner
}

// Levels of similarity: anything in common; the same callees or sizes; both.
const weakMatch, fairMatch, strongMatch = 0.01, 1.0, 2.0

func similarity(x, y *fingerprint) float64 {
	score := overlap(x.callees, y.callees) + overlap(x.sizes, y.sizes)
	if score > 0 && x.held == y.held {
		score += 0.25
	}
	if x.Line == y.Line {
		score += 0.05
	}
	return score
}

// overlap is the Jaccard index of two sets.
func overlap(x, y map[uint64]bool) float64 {
	both := 0
	for k := range x {
		if y[k] {
			both++
		}
	}
	return float64(both) / float64(max(1, len(x)+len(y)-both))
}

// align pairs lines in order, as diff does. It maximizes squared similarity, so that one
// good pair outweighs two poor ones.
func (m *matcher) align(xs, ys []*fingerprint, least float64) {
	byLine := map[int64]*fingerprint{}
	for _, x := range xs {
		byLine[x.Line] = x
	}
	if least == weakMatch && isUnedited(xs, ys, byLine) {
		m.pairEqualLines(byLine, ys)
		for _, f := range slices.Concat(xs, ys) {
			m.settled[f] = true
		}
		return
	}
	if least == weakMatch && onlyResized(xs, ys) {
		for i, x := range xs {
			m.partner[x], m.partner[ys[i]] = ys[i], x
		}
		return
	}
	if len(xs)*len(ys) > m.budget {
		m.pairEqualLines(byLine, ys)
		return
	}
	m.budget -= len(xs) * len(ys)
	width := len(ys) + 1
	best := make([]float64, (len(xs)+1)*width) // of xs[i:] and ys[j:]
	for i, x := range slices.Backward(xs) {
		for j, y := range slices.Backward(ys) {
			at := i*width + j
			best[at] = max(best[at+width], best[at+1])
			if score := similarity(x, y); score >= least {
				best[at] = max(best[at], score*score+best[at+width+1])
			}
		}
	}
	for i, j := 0, 0; i < len(xs) && j < len(ys); {
		switch at := i*width + j; best[at] {
		case best[at+width]:
			i++
		case best[at+1]:
			j++
		default:
			m.partner[xs[i]], m.partner[ys[j]] = ys[j], xs[i]
			i, j = i+1, j+1
		}
	}
}

// shiftReach is how far behind a function's last common line another line suggests that
// lines were inserted or deleted above it.
const shiftReach = 3

// isUnedited reports whether a function's lines kept their numbers, whatever they hold now:
// most lines stand in both runs and make the same calls, and the function's end has not moved.
// Other lines are branches that only one run took.
func isUnedited(xs, ys []*fingerprint, byLine map[int64]*fingerprint) bool {
	var last int64
	var before, after []proto.Bytes
	for _, y := range ys {
		x := byLine[y.Line]
		if x == nil {
			continue
		}
		if overlap(x.callees, y.callees) == 0 {
			return false
		}
		last, before, after = max(last, y.Line), append(before, x.held), append(after, y.held)
	}
	endMoved := slices.ContainsFunc(slices.Concat(xs, ys), func(f *fingerprint) bool { return f.Line > last && f.Line <= last+shiftReach })
	swapped := !slices.Equal(before, after) && slices.Equal(slices.Sorted(slices.Values(before)), slices.Sorted(slices.Values(after)))
	return len(before) >= 2 && 4*len(before) >= 3*min(len(xs), len(ys)) && !endMoved && !swapped
}

// onlyResized reports whether the same calls stand at the same distances, and all hold
// more or all less. Sizes would then mislead: with twice the batch, one line asks for
// what its neighbour did.
func onlyResized(xs, ys []*fingerprint) bool {
	var grew, shrank bool
	return slices.EqualFunc(xs, ys, func(x, y *fingerprint) bool {
		grew, shrank = grew || y.held > x.held, shrank || y.held < x.held
		return y.Line-x.Line == ys[0].Line-xs[0].Line && overlap(x.callees, y.callees) > 0 && !(grew && shrank)
	})
}

func (m *matcher) pairEqualLines(byLine map[int64]*fingerprint, ys []*fingerprint) {
	for _, y := range ys {
		if x := byLine[y.Line]; x != nil && m.partner[x] == nil && pathSuffix(x.File, 1) == pathSuffix(y.File, 1) {
			m.partner[x], m.partner[y] = y, x
		}
	}
}

// pathSuffix returns the last n parts of a path; all of them for -1.
func pathSuffix(file string, n int) string {
	if parts := strings.Split(file, "/"); n >= 0 && n < len(parts) {
		return strings.Join(parts[len(parts)-n:], "/")
	}
	return file
}
