package recording

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/orders"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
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
	// RecordedOrderCap is the cap for the recorded order alone, if the margin for others is large.
	RecordedOrderCap proto.Bytes `json:"recorded_order_cap_bytes,omitempty"`
	// Guessed says that the steps were guessed without Python stacks of modules.
	Guessed bool `json:"steps_guessed,omitempty"`
	// Generates says that the steps are the tokens or the prompts of text generation.
	Generates bool `json:"generates,omitempty"`
	// Setting, if any, removes most of the spread; SettingCap estimates the cap with it.
	Setting    string      `json:"setting,omitempty"`
	SettingCap proto.Bytes `json:"setting_cap_estimate_bytes,omitempty"`

	// phase says which steps these are, in a job that has some with training and some without.
	phase string
}

// String says what the cap covers and how to need less.
func (s *Spread) String() string {
	if s.Sorted && s.Generates {
		return generationWarning
	}
	if s.Sorted {
		return "the job's steps come sorted by size, so the cap has no margin for other orders. It holds for the recorded inputs in this order: measure again for others"
	}
	text := fmt.Sprintf("the job's steps differ in size, so its boundary depends on their order. The cap covers %d simulated orders, but no larger step than was recorded", s.Orders)
	if s.RecordedOrderCap > 0 {
		text += fmt.Sprintf(". If the inputs always come in the recorded order, a cap of %s is enough", s.RecordedOrderCap)
	}
	if s.Guessed {
		text += ". These steps are a guess, and may be layers: the recording has no Python stacks of modules"
	}
	if s.Setting != "" {
		text += fmt.Sprintf(". With %s=%s the order hardly matters (cap about %s)", allocator.EnvConf, s.Setting, s.SettingCap)
	}
	return text
}

const generationWarning = "the job generates text, so its memory grows with the lengths of prompt and reply. " +
	"The cap holds for the recorded ones: measure it with your longest prompt, largest batch and highest max_new_tokens"

// RecordLargestStep is what to do about Spread.LargerStepChance.
const RecordLargestStep = "record the job again with five batches of its maximum size among the others"

func (s *Spread) describeLargerStep() string {
	if s.Generates {
		return generationWarning
	}
	return fmt.Sprintf("%d %s of varying size do not show the largest one. With random inputs, "+
		"a run of %d steps has a larger one with a probability of %d %%, "+
		"and may then run out of memory. Unless this run had all your inputs or your largest batch, %s",
		s.Steps, cmp.Or(s.phase, "steps"), s.LongRun, int(100*s.LargerStepChance), RecordLargestStep)
}

const (
	// enoughSteps have so many orders that random ones show the worst.
	enoughSteps = 8
	// passesInARow random orders must fit in a cap, unless shuffleWork operations
	// have been simulated first.
	passesInARow = 200
	shuffleWork  = 8 << 20
	// A margin for other orders is large from this part of the cap on.
	largeMargin = 50
)

func (h *history) hasPrivatePools() bool {
	return slices.ContainsFunc(h.events, func(e allocator.Event) bool { return e.Pool != 0 })
}

// findCap raises a cap until many random orders in a row fit in it. Rarer orders are
// worse still, so it adds a quarter of the fragmentation that the order was seen to cause.
func (s *shuffler) findCap(set allocator.Settings, from proto.Bytes, stop func() bool) (proto.Bytes, int) {
	work := shuffleWork
	if len(s.steps) > maxSampled { // the recorded boundary covers many orders already
		work /= 4
	}
	if set.Expandable { // slower to simulate, and less dependent on the order
		work /= 4
	}
	found := s.FindCap(orders.Search{Settings: set, From: from, Passes: passesInARow, Work: work, Stop: stop})

	allowance := sizing.InputOrders.ShareOf(max(0, found.Cap-s.Peak)) / 2
	// Few steps have few orders, and accumulating steps are moved only approximately.
	if len(s.steps) < enoughSteps || s.accumulates {
		allowance *= 2
	}
	return roundUp(found.Cap + allowance), found.Orders
}

// namePhases returns what to call the steps of each loop, if only some of the loops train.
func (h *history) namePhases() map[*loop]string {
	const training, evaluation = "training steps", "evaluation steps"
	names := map[*loop]string{}
	for _, s := range h.listSteps() {
		if s.trains {
			names[s.loop] = training
		} else if names[s.loop] == "" {
			names[s.loop] = evaluation
		}
	}

	all := slices.Collect(maps.Values(names))
	if !slices.Contains(all, training) || !slices.Contains(all, evaluation) {
		return nil
	}
	return names
}

// coverOtherOrders raises a.Evidence to what other orders of each loop's steps need, and sets a.Spread.
func (r *Run) coverOtherOrders(a *Advice, h *history, least proto.Bytes, stop func() bool) {
	recorded := sizing.Size(a.Evidence, cards.Card{}).Cap
	var shufflers []*shuffler
	var peak int64
	phases := h.namePhases()
	for i, l := range h.loops {
		generates := l.generates
		spread, l := h.describeInputs(l)
		if spread == nil {
			continue
		}
		spread.phase = phases[&h.loops[i]]
		if spread.Generates = generates; !spread.Sorted {
			// The need may be a loose upper bound, whose slack would count as fragmentation.
			var needed proto.Bytes
			shufflers = append(shufflers, h.newShuffler(l))
			needed, spread.Orders = shufflers[len(shufflers)-1].findCap(r.wanted, least, stop)
			a.Evidence = a.Evidence.Cover(sizing.InputOrders, needed, "the job's steps differ in size, and may come in another order")
		}
		// Of the loops that may meet a larger step, the one that holds most is described.
		mayGrow := spread.LargerStepChance > 0
		if a.Spread == nil || a.Spread.Sorted || mayGrow && (!a.MayMeetLargerStep() || l.peak > peak) {
			a.Spread, peak = spread, l.peak
		}
	}
	if sizing.Size(a.Evidence, cards.Card{}).Cap > recorded+recorded/largeMargin {
		a.Spread.RecordedOrderCap = recorded
	}
	if r.wanted.Expandable || r.Unexplained() || allocator.TorchBefore(r.Meta.Stack.Torch, 2, 1) {
		return
	}
	var most proto.Bytes
	for _, s := range shufflers {
		limit, _ := s.findCap(allocator.Settings{Expandable: true}, roundUp(s.Peak), stop)
		most = max(most, limit)
	}
	if most > 0 && most < a.Evidence.Need() {
		a.Spread.Setting, a.Spread.SettingCap = expandable, sizing.Size(sizing.Evidence{Boundary: most}, cards.Card{}).Cap
	}
}
