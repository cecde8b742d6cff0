// Package checkruns chooses the input sizes at which the fleet tests its own memory predictions with real runs. Such a
// check run uses a length and batch size that were not measured before. It is a miss if the job needs more memory than
// the fleet would have recommended. The package runs nothing, and its choices are deterministic.
//
// Start reading at NextRound, then MissShare. jumps.go has the search for the lengths at which a job's memory jumps.
package checkruns

import (
	"cmp"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// FewestAfterMiss is how many check runs it takes to confirm a memory model that was corrected after a miss.
const FewestAfterMiss = 6

const (
	// runsAfterMiss sizes the next round of check runs: after n runs needed more memory than predicted, the next round has
	// at least runsAfterMiss*(n+1) runs.
	runsAfterMiss = 2
	// The margin of a job that keeps missing covers this many standard deviations, if there are enough runs to tell.
	deviations, fewestForScatter = 3, 4
	// fewestFair is how many of the planned runs must test the memory model, however many have explored its jumps.
	fewestFair = 3
	// candidates is how many random input sizes are drawn for one run. The size farthest from all earlier runs wins.
	candidates = 4
	// mostDraws is how many random input sizes are drawn before giving up on finding a usable size not yet run.
	mostDraws = 200
)

// Size is a length and a batch size.
type Size = formulaset.Size

// Run is the result of a real run that checked the memory prediction for one input size.
type Run struct {
	Size
	Round int
	// Rejected means that the run tested nothing, usually because the job does not accept this input size.
	Rejected bool
	// Misfit means that the run filled the card. That is a miss, but it says nothing about other sizes' margins.
	Misfit bool
	// Shortfall is the fraction by which the job's memory need exceeded the recommended limit, or 0 if the job fit.
	Shortfall float64
	// Used is the job's memory need as a fraction of the recommended limit, or 0 if the run did not measure it.
	Used float64
	// Unexplained means that the job needed more than predicted, and left no trace to improve the memory model with.
	Unexplained bool
	// Explored means that it was not known which side of a jump the size is on. The run then tested no side's model.
	Explored bool
}

// Group holds the input sizes that one job has run at, on one combination of GPU, driver and libraries.
type Group struct {
	// Swept are the input sizes that the operator had measured. Check runs stay within their range.
	Swept []Size
	// Gaps are input sizes at which the memory model is unsure of the job's allocations, the most uncertain first.
	Gaps []Size
	// Zones each need a run, even if that makes more runs than were planned.
	Zones []Zone
	// Jumps take all runs that the zones leave, until they are located and each side is checked.
	Jumps Jumps
	// MayHaveSteps sends runs where a step would show. They go among all swept sizes, because the random runs do, and
	// would otherwise vouch for sizes where nobody has looked for a step.
	MayHaveSteps bool
	// Runs are the job's earlier check runs. They count towards the planned and the maximum number of runs.
	Runs []Run
	// Planned is the number of check runs if all predictions hold, and Limit is the most that are allowed.
	Planned, Limit int
	// Usable reports whether an input size is worth running: it has a prediction, was never run, and fits the GPU.
	Usable func(Size) bool
	// Seed identifies the job, and seeds the random choice of input sizes.
	Seed string
}

// Pick is an input size chosen for a check run, with the reason for choosing it.
type Pick struct {
	Size
	Why string
}

// NextRound returns the input sizes to check next. It returns none once the planned runs are done, no zone or jump
// lacks one and no run of the last round needed more memory than predicted, or once the limit on runs is reached.
func NextRound(g Group) (picks []Pick) {
	c := newChooser(g)
	picks = c.pickAtSteps(g.roomForSteps())
	picks = c.addInZones(picks, g.roomForZones())
	if forJumps := c.pickForJumps(g.roomForJumps() - len(picks)); len(forJumps) > 0 {
		return append(picks, forJumps...)
	}
	c.wantsFairTests = true
	sources := []func() (Pick, bool){c.nearMiss, c.inGap, c.atRandom, c.atSmallEnd, c.inGap, c.atRandom}
	if len(g.Runs) == 0 && len(g.Gaps) == 0 {
		sources = []func() (Pick, bool){c.atLargeBatch, c.atSmallEnd, c.atRandom, c.atRandom}
	}
	for i, idle, wanted := 0, 0, countRuns(g); len(picks) < wanted && idle < len(sources); i++ {
		pick, ok := sources[i%len(sources)]()
		if idle++; ok {
			picks, c.known, idle = append(picks, pick), append(c.known, pick.Size), 0
		}
	}
	return picks
}

// IsOver reports whether NextRound would return nothing, whatever the sizes and gaps.
func (g Group) IsOver() bool { return max(countRuns(g), g.roomForZones(), g.roomForJumps()) <= 0 }

// roomForSteps returns how many runs of the next round may go where a step would show. The zones come first, since
// nothing is trusted without them.
func (g Group) roomForSteps() int {
	if !g.MayHaveSteps || g.rejectsTooMany() {
		return 0
	}
	return g.Limit - len(g.Runs) - g.roomForZones()
}

// roomForJumps returns how many runs of the next round may go to the jumps.
func (g Group) roomForJumps() int {
	mayHaveJumps := !g.Jumps.IsZero() || len(g.Jumps.Elsewhere) > 0 || len(g.Jumps.Earlier) > 0
	if !mayHaveJumps || g.rejectsTooMany() {
		return 0
	}
	return g.Limit - len(g.Runs)
}

// roomForZones returns how many runs of the next round may go to the zones.
func (g Group) roomForZones() int {
	if g.rejectsTooMany() {
		return 0
	}
	return min(len(g.Zones), g.Limit-len(g.Runs))
}

// rejectsTooMany reports whether the job has rejected so many input sizes that no replacements are tried.
func (g Group) rejectsTooMany() bool {
	return len(lists.Keep(g.Runs, func(r Run) bool { return r.Rejected })) > g.Planned
}

// countRuns returns how many check runs the next round should have, if its zones take no more.
func countRuns(g Group) int {
	tested := len(lists.Keep(g.Runs, func(r Run) bool { return !r.Rejected }))
	fair := len(lists.Keep(g.Runs, func(r Run) bool { return !r.Rejected && !r.Explored }))
	wanted := max(g.Planned-tested, min(g.Planned, fewestFair)-fair)
	if len(g.Runs) == 0 { // the first round may show a jump, and must leave runs to locate it
		wanted = min(wanted, max(g.Limit/2, fewestFair))
	}
	if g.rejectsTooMany() {
		wanted = 0
	}
	missed := lastMisses(g.Runs)
	if misses := len(lists.Keep(missed, func(r Run) bool { return !r.Explored })); misses > 0 {
		wanted = max(wanted, runsAfterMiss*(misses+1), min(g.Planned, FewestAfterMiss))
	} else if len(missed) > 0 { // nothing is trusted until a round has passed
		wanted = max(wanted, 1)
	}
	return min(wanted, g.Limit-len(g.Runs))
}

// lastMisses returns the runs of the last round that needed more memory than predicted, the worst first.
func lastMisses(runs []Run) []Run {
	last := LastRound(runs)
	misses := lists.Keep(runs, func(r Run) bool { return r.Round == last && (r.Shortfall > 0 || r.Misfit) })
	slices.SortStableFunc(misses, func(a, b Run) int { return cmp.Compare(b.Shortfall, a.Shortfall) })
	return misses
}

// LastRound returns the number of the latest round of check runs, or 0 if there are no runs.
func LastRound(runs []Run) (round int) {
	for _, r := range runs {
		round = max(round, r.Round)
	}
	return round
}

// MissShare returns the extra safety margin, as a fraction, for a job whose check runs keep needing more memory than
// predicted. Each such round adds its largest shortfall. One round is excused if it corrected the memory model and a
// later round tests the correction. The argument more is true if another round will follow. The margin is at least
// large enough to cover the scatter of the runs, since a few runs rarely find the worst input size.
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
			share += float64((1 + share) * largest[round]) // that round's caps included the share so far
		}
	}
	if share == 0 {
		return 0
	}
	return max(share, estimateWorstShortfall(runs))
}

// estimateWorstShortfall returns the shortfall that lies a few standard deviations above the average run.
func estimateWorstShortfall(runs []Run) float64 {
	var n, sum, squares float64
	for _, r := range runs {
		if r.Used > 0 {
			n, sum, squares = n+1, sum+r.Used, squares+float64(r.Used*r.Used)
		}
	}
	if n < fewestForScatter {
		return 0
	}
	return sum/n + float64(deviations*math.Sqrt(max(0, squares-sum*sum/n)/(n-1))) - 1
}

// chooser picks input sizes for check runs, and never picks the same size twice.
type chooser struct {
	Group
	random    *rand.Rand
	low, high Size
	// stride is a factor of every chosen length: 1 at first, and the GCD of the measured lengths once the job has rejected
	// an input size.
	stride int
	known  []Size
	misses []Run
	// wantsFairTests leaves out the sizes whose runs would only explore a jump.
	wantsFairTests bool
}

func newChooser(g Group) *chooser {
	seed := fnv.New64a()
	seed.Write([]byte(g.Seed)) // writing to a hash never fails
	c := &chooser{Group: g, random: rand.New(rand.NewPCG(seed.Sum64(), uint64(len(g.Runs)))), low: g.Swept[0], high: g.Swept[0],
		known: slices.Concat(g.Swept, lists.Map(g.Runs, func(r Run) Size { return r.Size })), misses: lastMisses(g.Runs)}
	for _, s := range g.Swept {
		c.low = Size{SeqLen: min(c.low.SeqLen, s.SeqLen), Batch: min(c.low.Batch, s.Batch)}
		c.high = Size{SeqLen: max(c.high.SeqLen, s.SeqLen), Batch: max(c.high.Batch, s.Batch)}
	}
	c.stride = 1
	accepted := lists.Keep(g.Runs, func(r Run) bool { return !r.Rejected })
	if len(accepted) < len(g.Runs) {
		c.stride = FindCommonFactor(slices.Concat(g.Swept, lists.Map(accepted, func(r Run) Size { return r.Size })))
	}
	return c
}

// FindCommonFactor returns the largest number that divides the lengths of all sizes, or 1 if there are none.
func FindCommonFactor(sizes []Size) (factor int) {
	for _, s := range sizes {
		factor = gcd(factor, s.SeqLen)
	}
	return max(factor, 1)
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// accept rounds a length down to a multiple of the stride, and reports whether the input size is new and usable.
func (c *chooser) accept(s Size) (Size, bool) {
	s.SeqLen -= s.SeqLen % c.stride
	inRange := s.SeqLen >= c.low.SeqLen && s.SeqLen <= c.high.SeqLen && s.Batch >= c.low.Batch && s.Batch <= c.high.Batch
	if c.wantsFairTests && !c.Jumps.IsZero() && c.Jumps.IsInGap(s) {
		return s, false
	}
	return s, inRange && c.Usable(s) && !slices.Contains(c.known, s)
}

// draw returns a random, usable input size whose length and batch size lie within the given bounds.
func (c *chooser) draw(low, high Size) (Size, bool) {
	for range mostDraws {
		s := Size{
			SeqLen: low.SeqLen + c.random.IntN(high.SeqLen-low.SeqLen+1),
			Batch:  low.Batch + c.random.IntN(high.Batch-low.Batch+1),
		}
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
	reach := Size{SeqLen: at.SeqLen/8 + c.stride, Batch: at.Batch/8 + 1}
	s, ok := c.draw(Size{
		SeqLen: at.SeqLen - reach.SeqLen,
		Batch:  at.Batch - reach.Batch,
	}, Size{SeqLen: at.SeqLen + reach.SeqLen, Batch: at.Batch + reach.Batch})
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

// atSmallEnd picks from the lowest eighth of the lengths and batch sizes, where libraries choose other kernels.
func (c *chooser) atSmallEnd() (Pick, bool) {
	eighth := func(low, high int) int { return low + (high-low+7)/8 }
	s, ok := c.draw(c.low, Size{SeqLen: eighth(c.low.SeqLen, c.high.SeqLen), Batch: eighth(c.low.Batch, c.high.Batch)})
	return Pick{s, "at the small end"}, ok
}

// atLargeBatch picks from the upper half of the batch sizes, if there are several.
func (c *chooser) atLargeBatch() (Pick, bool) {
	if c.low.Batch == c.high.Batch {
		return Pick{}, false
	}
	s, ok := c.draw(Size{SeqLen: c.low.SeqLen, Batch: (c.low.Batch + c.high.Batch + 1) / 2}, c.high)
	return Pick{s, "at a large batch size"}, ok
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

// distance returns how far an input size is from the nearest size already run, as length ratio times batch ratio.
func (c *chooser) distance(s Size) float64 {
	nearest := math.Inf(1)
	for _, k := range c.known {
		nearest = min(nearest, ratio(s.SeqLen, k.SeqLen)*ratio(s.Batch, k.Batch))
	}
	return nearest
}

func ratio(a, b int) float64 { return float64(max(a, b)) / float64(min(a, b)) }
