package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// move is the stack that a GPU has, and the one that it came from. from is zero if that is not known.
type move struct {
	origin    proto.Origin
	from, now proto.Stack
}

// moves counts the fleet's GPUs, online or not, by their last move.
type moves map[move]int

func countMoves(v registry.View, agents []proto.AgentInfo) moves {
	trim := func(s proto.Stack) proto.Stack {
		return proto.Stack{GPU: s.GPU, Driver: s.Driver, Torch: s.Torch, CUDA: s.CUDA}
	}
	counts := moves{}
	for _, a := range agents {
		m := move{origin: a.Origin, now: trim(a.Stack)}
		if gpu := v.Inventory.GPUs[a.ID]; gpu != nil {
			m.from = trim(gpu.From)
			if stored := trim(gpu.Stack); stored != m.now { // the leader has yet to store this move
				m.from = stored
			}
		}
		counts[m]++
	}
	return counts
}

// stackFilter selects stacks.
type stackFilter func(proto.Stack) bool

func anyStack(proto.Stack) bool { return true }

func withDriver(gpu, driver string) stackFilter {
	return func(s proto.Stack) bool { return s.GPU == gpu && s.Driver == driver }
}

// count returns how many GPUs came from one kind of stack and now have another.
func (ms moves) count(origin proto.Origin, from, now stackFilter) (n int) {
	for m, gpus := range ms {
		if m.origin == origin && from(m.from) && now(m.now) {
			n += gpus
		}
	}
	return n
}

// isOld and isNew select the stacks on the two sides of a rollout.
func (c Comparison) isOld(s proto.Stack) bool { return diff.IsUpgraded(s, c.To, c.From) }
func (c Comparison) isNew(s proto.Stack) bool { return diff.IsUpgraded(s, c.From, c.To) }

// markLeft sets Left and RolledBack. A rollout whose GPUs went on to a third stack is not rolled back if the report on
// that stack starts from this one, or does not exist yet: the two changes add up.
func (ms moves) markLeft(v registry.View, all []Comparison) {
	type start struct {
		origin   proto.Origin
		from, to proto.Stack
	}
	standing := map[start]bool{} // the later rollouts that are not rolled back
	for i, c := range slices.Backward(all) {
		origin := v.Sweeps[c.After].Origin
		known := ms.count(origin, anyStack, func(s proto.Stack) bool { return s.GPU == c.From.GPU || s.GPU == c.To.GPU }) > 0
		if known && origin == v.Sweeps[c.Before].Origin && ms.count(origin, anyStack, c.isNew) == 0 {
			wentOn := ms.count(origin, c.isNew, func(now proto.Stack) bool { return !c.isOld(now) }) > 0
			buildsOnIt := false
			for later := range standing {
				if later.origin == origin && later.to.GPU == c.To.GPU {
					buildsOnIt = buildsOnIt || c.isNew(later.from) && !c.isOld(later.to)
					wentOn = wentOn && ms.count(origin, c.isNew, withDriver(later.to.GPU, later.to.Driver)) == 0
				}
			}
			newCardStays := c.From.GPU != c.To.GPU && ms.count(origin, anyStack, func(s proto.Stack) bool { return s.GPU == c.To.GPU }) > 0
			all[i].Left, all[i].RolledBack = true, !wentOn && !buildsOnIt && !newCardStays
		}
		if !all[i].RolledBack {
			standing[start{origin, c.From, c.To}] = true
		}
	}
}

// addReturns adds a rollout for each stack to which most of its GPUs have come back from a later one. It was swept long
// ago, so no sweep starts, and yet it may need more memory than the stack that they left.
func (ms moves) addReturns(v registry.View, all []Comparison) []Comparison {
	forward := slices.DeleteFunc(slices.Clone(all), func(c Comparison) bool {
		if c.IsFirst && c.Before != c.After {
			return true // no GPU went this way
		}
		return c.SameAs != "" || c.From.GPU != c.To.GPU || c.isOld(c.To) || v.Sweeps[c.Before].Origin != v.Sweeps[c.After].Origin
	})
	for i, later := range forward {
		s := v.Sweeps[later.After]
		for _, earlier := range slices.Backward(forward[:i+1]) {
			back := Comparison{Before: later.After, From: later.To, After: earlier.Before, To: earlier.From, Margin: later.Margin, Confidence: later.Confidence, IsReturn: true}
			if t := v.Sweeps[earlier.After]; t.Origin != s.Origin || t.Name != s.Name || back.From.GPU != back.To.GPU || back.isOld(back.To) ||
				2*ms.count(s.Origin, back.isOld, back.isNew) <= ms.count(s.Origin, anyStack, back.isNew) {
				continue
			}
			if !slices.ContainsFunc(all, func(c Comparison) bool {
				return v.Sweeps[c.After].Name == s.Name && back.isOld(c.From) && back.isNew(c.To)
			}) {
				all = append(all, back)
			}
		}
	}
	return all
}

// lapseAcknowledgements makes acknowledgements forget the stacks that no GPU has any more. Their rollouts stay
// closed, and open again when a GPU returns.
func (t *Term) lapseAcknowledgements(ctx context.Context, v registry.View) error {
	isUnchanged := v.Inventory.Index == t.lapsedAt && registry.Same(v.Sweeps, t.lapsedFor)
	if t.Online == nil || isUnchanged {
		return nil
	}
	agents := t.Online()
	all, gpus := t.history.List(v, agents), countMoves(v, agents)
	for _, s := range v.Sweeps {
		if s.Rollout == nil || s.Rollout.Acknowledged == nil {
			continue
		}
		seen := s.Rollout.Acknowledged.Seen
		kept := slices.DeleteFunc(slices.Clone(seen), func(e proto.Severity) bool {
			isOn := withDriver(e.GPU, e.Driver)
			if i := slices.IndexFunc(all, func(c Comparison) bool { return c.After == s.ID && isOn(c.To) }); i >= 0 {
				return all[i].Left
			}
			return len(gpus) > 0 && gpus.count(s.Origin, anyStack, isOn) == 0 // it was a return
		})
		if len(kept) == len(seen) {
			continue
		}
		lapse := &registry.Acknowledge{ID: s.ID, Acknowledgement: proto.Acknowledgement{Seen: kept}, Lapse: true}
		if _, err := t.Registry.Propose(ctx, registry.Command{Acknowledge: lapse}); err != nil {
			return fmt.Errorf("let the acknowledgement of %s lapse: %w", s.ID, err)
		}
	}
	t.lapsedAt, t.lapsedFor = v.Inventory.Index, v.Sweeps
	return nil
}

// sweptWith returns the stack on which a sweep's cells ran. Only cells that were run again for a new torch name theirs.
func sweptWith(v registry.View, s *registry.Sweep, on proto.Stack) proto.Stack {
	for _, id := range s.Cells {
		if on.Torch != "" {
			break
		}
		if r := v.RecordOf(s, id); r.Cell.GPU == on.GPU && r.Cell.Driver == on.Driver && len(r.Runs) > 0 {
			on.Torch, on.CUDA = r.Runs[0].Stack.Torch, r.Runs[0].Stack.CUDA
		}
	}
	return on
}

// weigh says how well an earlier stack stands for what the GPUs face on their way to a new one. Its first merit is
// that GPUs have gone that way and others may follow. Then comes the number of GPUs that have it or came from it, where
// a newer driver counts only if a GPU came from it or no older one is in use. Between versions of torch, it goes by
// the GPUs that came from one, then prefers the new stack's own, and then goes by the GPUs that have one.
func (ms moves) weigh(origin proto.Origin, c Comparison) (merits []int, gpus int) {
	came, have := ms.count(origin, c.isOld, c.isNew), ms.count(origin, anyStack, c.isOld)
	likely := came + have
	if came == 0 && c.From.GPU == c.To.GPU && lists.CompareNatural(c.From.Driver, c.To.Driver) > 0 {
		likely = 0
	}
	exact := func(s proto.Stack) bool { return s == c.From }
	isUpgraded := func(s proto.Stack) bool { return c.isNew(s) && (c.To.Torch == "" || s.Torch == c.To.Torch) }
	ofDriver := []int{oneIf(came > 0 && have > 0), likely, came + have}
	ofTorch := []int{
		ms.count(origin, exact, isUpgraded),
		oneIf(c.From.Torch == c.To.Torch),
		ms.count(origin, anyStack, exact),
	}
	return slices.Concat(ofDriver, ofTorch), came + have
}
