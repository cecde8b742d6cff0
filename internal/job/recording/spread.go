package recording

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Spread describes a job whose steps differ in size. Fragmentation, and so the
// boundary, then depends on their order.
type Spread struct {
	Steps int `json:"steps"`
	// Orders is how many random orders were simulated; none if the steps are Sorted by size.
	Orders int  `json:"orders"`
	Sorted bool `json:"sorted,omitempty"`
	// LargerStepChance is the probability that a run of LongRun steps has a larger one than
	// was recorded. Both are 0 if the recorded steps are sorted or often reach the same limit.
	LargerStepChance float64 `json:"larger_step_probability,omitempty"`
	LongRun          int     `json:"long_run_steps,omitempty"`
	// Setting, if any, removes most of the spread; SettingCap estimates the cap with it.
	Setting    string      `json:"setting,omitempty"`
	SettingCap proto.Bytes `json:"setting_cap_estimate_bytes,omitempty"`
}

// String says what the cap covers and how to need less.
func (s *Spread) String() string {
	if s.Sorted {
		return "the job's steps are sorted by size, so the cap has no margin for other orders. It holds for the recorded inputs: measure again for others"
	}
	text := fmt.Sprintf("the job's steps differ in size, so its boundary depends on their order. The cap covers %d simulated orders, but no larger step than was recorded", s.Orders)
	if s.Setting != "" {
		text += fmt.Sprintf(". With %s=%s the order hardly matters (cap about %s)", allocator.EnvConf, s.Setting, s.SettingCap)
	}
	return text
}

// RecordLargestStep is what to do about Spread.LargerStepChance.
const RecordLargestStep = "record the job again with five batches of its maximum size among the others"

func (s *Spread) describeLargerStep() string {
	return fmt.Sprintf("%d steps of varying size do not show the largest one. With random inputs, a run of %d steps has a larger one with a probability of %d %%, "+
		"and may then run out of memory. Unless this run had your largest batch, %s", s.Steps, s.LongRun, int(100*s.LargerStepChance), RecordLargestStep)
}

const (
	// enoughSteps in a varying loop make the loops inside it irrelevant.
	enoughSteps = 8
	// passesInARow random orders must fit in a cap, unless shuffleWork operations
	// have been simulated first.
	passesInARow = 200
	shuffleWork  = 8 << 20
	minOrders    = 8
)

// findVaryingLoop returns the loop whose steps differ in size without a fixed cycle.
func (h *history) findVaryingLoop(loops []loop) (found loop, ok bool) {
	var steady []loop
	for _, l := range loops {
		if slices.ContainsFunc(steady, l.within) {
			continue
		}
		sizes := h.describeSteps(l)
		if ok && sizes.areLayersOf(found) || l.steps() < enoughSteps && !h.repeatsItself(l) {
			continue
		}
		rises := sizes.rises
		noticeable := h.peak(l.cuts[0], l.last()) / 100
		if cycle := findCycle(sizes.prints); cycle > 0 {
			// A job with CUDA graphs captures its few shapes in a fixed order.
			if steady = append(steady, l); !sizes.hasStraySteps(cycle, noticeable) || h.hasPrivatePools() {
				continue
			}
		}
		// The first and last step have no cuts, so a job of four steps shows two.
		twins := len(rises) == 2 && l.span() == 2*int(l.period) && 3*l.span() > len(h.ops)-h.first
		if len(rises) < 3 && !twins || !h.freesItsBlocks(l) {
			continue
		}
		// Where the optimizer sets every peak, only the sums show that the batches differ.
		if _, sums := h.measureInputs(l.cuts); slices.Max(rises)-slices.Min(rises) < noticeable &&
			(!l.regular || l.steps() < 4 || 2*countNearLargest(sums, 5) > len(sums) || slices.Max(sums)-slices.Min(sums) < 10*noticeable) {
			continue
		}
		if found, ok = l, true; l.steps() >= enoughSteps {
			break
		}
	}
	return found, ok
}

// describeSteps leaves out steps that other work interrupted.
func (h *history) describeSteps(l loop) (s stepSizes) {
	for i := range l.steps() {
		from, to := l.cuts[i], l.cuts[i+1]
		if l.regular && !similar(to-from, l.period) {
			continue
		}
		var hash uint64
		for op := from; op < to; op++ {
			if freed := h.ops[op].partner; op < freed && freed < to && h.size(op) > smallRequest {
				hash = hash*1099511628211 + uint64(h.size(op)>>9)
			}
		}
		s.rises, s.prints = append(s.rises, h.peak(from, to)-h.ops[from].live), append(s.prints, hash)
		s.flushes = append(s.flushes, h.emptiesCache(from, to))
	}
	return s
}

func (h *history) hasPrivatePools() bool {
	return slices.ContainsFunc(h.events, func(e allocator.Event) bool { return e.Pool != 0 })
}

// freesItsBlocks reports whether most steps free as many blocks as they allocate. The
// layers of a network do not, and cannot change places. Under gradient accumulation a
// step may keep or free the gradients, but unlike a layer's, its neighbours do not.
func (h *history) freesItsBlocks(l loop) bool {
	balanced := 0
	for i := range l.steps() {
		if own := h.imbalance(l, i); own == 0 || l.regular && own != h.imbalance(l, i-1) && own != h.imbalance(l, i+1) {
			balanced++
		}
	}
	return 3*balanced >= 2*l.steps()
}

// imbalance returns 1 if a step keeps many blocks, -1 if it frees many older ones, else 0.
func (h *history) imbalance(l loop, step int) int {
	if step < 0 || step >= l.steps() {
		return 0
	}
	return cmp.Compare(h.countKept(l.cuts[step], l.cuts[step+1])/(2+int(l.period)/100), 0)
}

// findCap raises a cap until many random orders in a row fit in it. Rarer orders are
// worse still, so it adds a quarter of the fragmentation that the order was seen to cause.
func (s *shuffler) findCap(set allocator.Settings, from proto.Bytes, stop func() bool) (limit proto.Bytes, orders int) {
	random := rand.New(rand.NewPCG(1, 2))
	limit, s.work = from, 0
	work := shuffleWork
	if len(s.steps) > maxSampled { // the recorded boundary covers many orders already
		work /= 4
	}
	if set.Expandable { // slower to simulate, and less dependent on the order
		work /= 4
	}
	for passes := 0; passes < passesInARow && (s.work < work || orders < minOrders) && checkStop(stop) == nil; orders++ {
		order := s.drawOrder(random)
		passes++
		for raise := limit / 200; limit < 1<<58 && !s.fits(order, set, int64(limit)) && checkStop(stop) == nil; raise += raise / 2 {
			limit, passes = roundUp(limit+raise+1), 0
		}
	}
	allowance := sizing.StepOrders.ShareOf(max(0, limit-proto.Bytes(s.peak)))
	// Few steps have few orders, and accumulating steps are moved only approximately.
	if len(s.steps) < enoughSteps || s.accumulates {
		allowance *= 2
	}
	return roundUp(limit + allowance), orders
}

// coverOtherOrders raises a.Evidence to what other orders of a loop's steps need.
func (r *Run) coverOtherOrders(a *Advice, s *shuffler, least proto.Bytes, stop func() bool) {
	// The need may be a loose upper bound, whose slack would count as fragmentation.
	needed, orders := s.findCap(r.wanted, least, stop)
	a.Evidence, a.Spread.Orders = a.Evidence.Cover(sizing.StepOrders, needed, ""), orders
	if r.wanted.Expandable || r.Unexplained() || allocator.TorchBefore(r.Meta.Stack.Torch, 2, 1) {
		return
	}
	if limit, _ := s.findCap(allocator.Settings{Expandable: true}, roundUp(proto.Bytes(s.peak)), stop); limit < a.Evidence.Need() {
		a.Spread.Setting, a.Spread.SettingCap = expandable, sizing.Size(sizing.Evidence{Boundary: limit}, cards.Card{}).Cap
	}
}
