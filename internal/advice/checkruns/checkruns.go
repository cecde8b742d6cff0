// Package checkruns decides at which sizes the fleet tests its own answers, and what follows from a miss.
// A check run is a run at a length and batch size outside the matrix. It misses if the job needs more than
// the fleet would have recommended. The package runs nothing, and the same input always gives the same sizes.
//
// Start reading at NextRound, then MissShare.
package checkruns

import (
	"cmp"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
)

const (
	// runsAfterMiss is how many runs a round has for each miss of the round before, plus the same again.
	runsAfterMiss = 2
	// candidates is how many sizes are drawn for a random run. The one farthest from all known sizes is run.
	candidates = 4
	// mostDraws ends the search for a size in a range where nearly all sizes are known.
	mostDraws = 200
)

// Size is a length and a batch size.
type Size struct{ SeqLen, Batch int }

// Run is a finished check run.
type Run struct {
	Size
	Round int
	// Rejected says that the run tested nothing, usually because the job does not accept this size.
	Rejected bool
	// Shortfall is how much more than the recommended cap the job needed, as a part of that cap. It is 0 without a miss.
	Shortfall float64
	// Unexplained says that a miss left no recording from which the memory model could learn.
	Unexplained bool
}

// Group is what is known about the sizes of one job on one stack.
type Group struct {
	// Swept are the sizes of the matrix. Check runs stay within their range.
	Swept []Size
	// Gaps are sizes between recordings whose allocations differ, the most uncertain first.
	Gaps []Size
	// Runs are the earlier check runs that count against Planned and Limit.
	Runs []Run
	// Planned is how many runs are made if none misses, and Limit how many may be made.
	Planned, Limit int
	// Usable reports whether a size is worth a run: it has an answer, has not been run and fits the card.
	Usable func(Size) bool
	// Seed names the job. It is the seed of the random sizes.
	Seed string
}

// Pick is a size to run, with the reason for choosing it.
type Pick struct {
	Size
	Why string
}

// NextRound returns the sizes to run next. It returns none when the planned runs are done and the last
// round had no miss, or when the limit is reached.
func NextRound(g Group) (picks []Pick) {
	c := newChooser(g)
	sources := []func() (Pick, bool){c.nearMiss, c.inGap, c.atRandom, c.atSmallEnd, c.inGap, c.atRandom}
	if len(g.Runs) == 0 && len(g.Gaps) == 0 {
		sources = []func() (Pick, bool){c.atRandom, c.atSmallEnd, c.atRandom, c.atRandom}
	}
	for i, idle, wanted := 0, 0, countRuns(g); len(picks) < wanted && idle < len(sources); i++ {
		pick, ok := sources[i%len(sources)]()
		if idle++; ok {
			picks, c.known, idle = append(picks, pick), append(c.known, pick.Size), 0
		}
	}
	return picks
}

// countRuns returns the size of the next round.
func countRuns(g Group) int {
	wanted := g.Planned
	rejected := 0
	for _, r := range g.Runs {
		if r.Rejected {
			rejected++
		} else {
			wanted--
		}
	}
	if rejected > g.Planned { // other sizes were tried in place of the rejected ones, and did no better
		wanted = 0
	}
	if misses := len(lastMisses(g.Runs)); misses > 0 {
		wanted = max(wanted, runsAfterMiss*(misses+1))
	}
	return min(wanted, g.Limit-len(g.Runs))
}

// lastMisses returns the misses of the last round, the largest first.
func lastMisses(runs []Run) (misses []Run) {
	last := LastRound(runs)
	for _, r := range runs {
		if r.Round == last && r.Shortfall > 0 {
			misses = append(misses, r)
		}
	}
	slices.SortStableFunc(misses, func(a, b Run) int { return cmp.Compare(b.Shortfall, a.Shortfall) })
	return misses
}

// LastRound returns the number of the last round, or 0 without runs.
func LastRound(runs []Run) (round int) {
	for _, r := range runs {
		round = max(round, r.Round)
	}
	return round
}

// MissShare returns the part of a boundary to add to all answers of a job that keeps missing. The misses
// of one round are forgiven if the model learnt from them and a later round tested that. Each other round with
// misses adds its largest shortfall. More says that another round will follow.
func MissShare(runs []Run, more bool) (share float64) {
	largest, unexplained := map[int]float64{}, map[int]bool{}
	for _, r := range runs {
		largest[r.Round] = max(largest[r.Round], r.Shortfall)
		unexplained[r.Round] = unexplained[r.Round] || r.Unexplained
	}
	forgiven, last := false, LastRound(runs)
	for round := 1; round <= last; round++ {
		switch {
		case largest[round] == 0:
		case !forgiven && !unexplained[round] && (round < last || more):
			forgiven = true
		default:
			share += largest[round]
		}
	}
	return share
}

// chooser draws sizes that are usable and differ from each other.
type chooser struct {
	Group
	random    *rand.Rand
	low, high Size
	// stride divides every length that is drawn. It is 1 until the job has rejected a size.
	stride int
	known  []Size
	misses []Run
}

func newChooser(g Group) *chooser {
	seed := fnv.New64a()
	seed.Write([]byte(g.Seed)) // a hash never fails
	c := &chooser{Group: g, random: rand.New(rand.NewPCG(seed.Sum64(), uint64(len(g.Runs)))), low: g.Swept[0], high: g.Swept[0],
		known: slices.Clone(g.Swept), misses: lastMisses(g.Runs)}
	for _, s := range g.Swept {
		c.low = Size{min(c.low.SeqLen, s.SeqLen), min(c.low.Batch, s.Batch)}
		c.high = Size{max(c.high.SeqLen, s.SeqLen), max(c.high.Batch, s.Batch)}
		c.stride = gcd(c.stride, s.SeqLen)
	}
	for _, r := range g.Runs {
		c.known = append(c.known, r.Size)
	}
	if !slices.ContainsFunc(g.Runs, func(r Run) bool { return r.Rejected }) {
		c.stride = 1
	}
	return c
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// accept rounds a size to the stride, and reports whether it may be run.
func (c *chooser) accept(s Size) (Size, bool) {
	s.SeqLen -= s.SeqLen % c.stride
	inRange := s.SeqLen >= c.low.SeqLen && s.SeqLen <= c.high.SeqLen && s.Batch >= c.low.Batch && s.Batch <= c.high.Batch
	return s, inRange && !slices.Contains(c.known, s) && c.Usable(s)
}

// draw returns an acceptable size between two corners.
func (c *chooser) draw(low, high Size) (Size, bool) {
	for range mostDraws {
		s := Size{low.SeqLen + c.random.IntN(high.SeqLen-low.SeqLen+1), low.Batch + c.random.IntN(high.Batch-low.Batch+1)}
		if s, ok := c.accept(s); ok {
			return s, true
		}
	}
	return Size{}, false
}

func (c *chooser) nearMiss() (Pick, bool) {
	if len(c.misses) == 0 {
		return Pick{}, false
	}
	at := c.misses[0].Size
	c.misses = c.misses[1:]
	reach := Size{at.SeqLen/8 + c.stride, at.Batch/8 + 1}
	s, ok := c.draw(Size{at.SeqLen - reach.SeqLen, at.Batch - reach.Batch}, Size{at.SeqLen + reach.SeqLen, at.Batch + reach.Batch})
	return Pick{s, "near a miss"}, ok
}

func (c *chooser) inGap() (Pick, bool) {
	for len(c.Gaps) > 0 {
		s, ok := c.accept(c.Gaps[0])
		if c.Gaps = c.Gaps[1:]; ok {
			return Pick{s, "between runs whose allocations differ"}, true
		}
	}
	return Pick{}, false
}

// atSmallEnd draws from the lowest eighth of both ranges, where libraries choose other kernels and buffers.
func (c *chooser) atSmallEnd() (Pick, bool) {
	eighth := func(low, high int) int { return low + (high-low+7)/8 }
	s, ok := c.draw(c.low, Size{eighth(c.low.SeqLen, c.high.SeqLen), eighth(c.low.Batch, c.high.Batch)})
	return Pick{s, "at the small end"}, ok
}

func (c *chooser) atRandom() (Pick, bool) {
	best, farthest := Size{}, 0.0
	for range candidates {
		if s, ok := c.draw(c.low, c.high); ok && c.distance(s) > farthest {
			best, farthest = s, c.distance(s)
		}
	}
	return Pick{best, "at random"}, farthest > 0
}

// distance returns how far a size is from the nearest known one, by the ratios of their lengths and batch sizes.
func (c *chooser) distance(s Size) float64 {
	nearest := math.Inf(1)
	for _, k := range c.known {
		nearest = min(nearest, ratio(s.SeqLen, k.SeqLen)*ratio(s.Batch, k.Batch))
	}
	return nearest
}

func ratio(a, b int) float64 { return float64(max(a, b)) / float64(min(a, b)) }
