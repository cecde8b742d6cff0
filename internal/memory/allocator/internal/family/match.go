package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

const (
	// matchWindow is how many tensors of each run are aligned at a time. Half of
	// the result is kept, so the work grows linearly with the runs.
	matchWindow = 96
	// anchorLength is how many tensors in a row must agree for a jump, and
	// anchorTries how many places are tried in each direction.
	anchorLength = 16
	anchorTries  = 32
	// ratioTolerance allows for padding and for lengths such as L+2.
	ratioTolerance = 0.04
	ratioBins      = 1 << 16
	unmatched      = -1
)

// matcher finds, for each tensor of one run, the same tensor in a run of another
// size. The runs may differ in single allocations and in how often their loops
// turn: an epoch has fewer steps at a larger batch.
type matcher struct {
	ours, theirs []allocation
	related      [ratioBins]bool // by binOfRatio: whether a size can differ by this much between the two
	anchors      map[uint64][]int
	pairs        []int
	scores       [matchWindow + 1][matchWindow + 1]int16
}

// matchTensors returns an index into theirs, or unmatched, for each of ours.
func matchTensors(ours, theirs []allocation, logRatios []float64) []int {
	m := &matcher{ours: ours, theirs: theirs, pairs: slices.Repeat([]int{unmatched}, len(ours))}
	for _, ratio := range logRatios {
		for bin := binOfRatio(ratio - ratioTolerance); bin <= binOfRatio(ratio+ratioTolerance); bin++ {
			m.related[bin] = true
		}
	}
	for i, j := 0, 0; i < len(ours); {
		// The last few before a difference may agree by chance: leave them to the window.
		for n := m.countAgreeing(i, j, len(ours)); n > caching.SureAfter; n-- {
			m.pairs[i], i, j = j, i+1, j+1
		}
		nextI, nextJ, agreed := m.alignWindow(i, j)
		if 4*agreed < 3*(nextI-i) {
			if toI, toJ, ok := m.findAnchor(i+m.countAgreeing(i, j, caching.SureAfter), nextI, j); ok {
				nextI, nextJ = toI, toJ
			}
		}
		i, j = nextI, nextJ
	}
	return m.pairs
}

// Scores of a pair of tensors. Skipping a tensor costs 1.
const (
	samePattern = 2
	relatedSize = 3
	fullScore   = samePattern + relatedSize
)

func (m *matcher) score(i, j int) (score int16) {
	a, b := &m.ours[i], &m.theirs[j]
	if a.pattern == b.pattern {
		score = samePattern
	}
	if m.related[binOfRatio(a.logSize-b.logSize)] {
		score += relatedSize
	}
	return score
}

// binOfRatio rounds the logarithm of a ratio to about a thousandth. Ratios beyond all sizes share the outer bins.
func binOfRatio(logRatio float64) int {
	return min(max(int(1024*logRatio+ratioBins/2), 0), ratioBins-1)
}

func (m *matcher) countAgreeing(i, j, limit int) int {
	n := 0
	for n < limit && i+n < len(m.ours) && j+n < len(m.theirs) && m.score(i+n, j+n) == fullScore {
		n++
	}
	return n
}

// alignWindow pairs the tensors from i and j on (Needleman-Wunsch with a free end).
// It returns where to go on and how many pairs agree fully.
func (m *matcher) alignWindow(i, j int) (nextI, nextJ, agreed int) {
	rows, cols := min(matchWindow, len(m.ours)-i), min(matchWindow, len(m.theirs)-j)
	best := &m.scores
	clear(best[rows][:])
	for a := rows - 1; a >= 0; a-- {
		best[a][cols] = 0
		for b := cols - 1; b >= 0; b-- {
			best[a][b] = max(best[a+1][b+1]+m.score(i+a, j+b), best[a+1][b]-1, best[a][b+1]-1)
		}
	}
	a, b := 0, 0
	for a < min(rows, matchWindow/2) {
		m.pairs[i+a] = unmatched
		switch {
		case b == cols:
			a++
		case best[a][b] == best[a+1][b+1]+m.score(i+a, j+b):
			score := m.score(i+a, j+b)
			if score > 0 {
				m.pairs[i+a] = j + b
			}
			if score == fullScore {
				agreed++
			}
			a, b = a+1, b+1
		case best[a][b] == best[a+1][b]-1:
			a++
		default:
			b++
		}
	}
	return i + a, j + b, agreed
}

// findAnchor returns the first of our tensors in [from, to) that begins a stretch
// which the other run has too, and the place near j where it agrees longest.
func (m *matcher) findAnchor(from, to, j int) (ourIndex, theirIndex int, ok bool) {
	if m.anchors == nil {
		m.anchors = map[uint64][]int{}
		for k := 0; k+anchorLength <= len(m.theirs); k++ {
			key := hashPatterns(m.theirs[k:])
			m.anchors[key] = append(m.anchors[key], k)
		}
	}
	for i := from; i < to && i+anchorLength <= len(m.ours); i++ {
		places := m.anchors[hashPatterns(m.ours[i:])]
		next, _ := slices.BinarySearch(places, j)
		longest := anchorLength - 1
		for distance := range anchorTries {
			for _, k := range [2]int{next + distance, next - 1 - distance} {
				if k < 0 || k >= len(places) {
					continue
				}
				if n := m.countAgreeing(i, places[k], matchWindow*matchWindow); n > longest {
					longest, theirIndex, ok = n, places[k], true
				}
			}
		}
		if ok {
			return i, theirIndex, true
		}
	}
	return 0, 0, false
}

func hashPatterns(tensors []allocation) (hash uint64) {
	for _, t := range tensors[:anchorLength] {
		hash = addToHash(hash, t)
	}
	return hash
}

func addToHash(hash uint64, t allocation) uint64 {
	return (hash + uint64(t.pattern) + 1) * 0x9e3779b97f4a7c15
}
