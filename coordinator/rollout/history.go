package rollout

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Comparison names the two sides of one rollout. Both can be in the same sweep.
type Comparison struct {
	Before, After proto.MatrixID
	From, To      proto.Stack
	// Margin and Confidence are 0 for the defaults.
	Margin     proto.Bytes
	Confidence float64
	// SameAs is an earlier sweep whose rollout already covers these results, as when a matrix is submitted twice.
	SameAs proto.MatrixID
	// Left says that no GPU has the new stack any more, and RolledBack that none went on from it to a third one either.
	Left, RolledBack bool
	// IsReturn says that the GPUs went back to a stack which was swept before the one that they left.
	IsReturn bool
	// IsFirst says that no earlier answers rest on the old side alone. Both sides are in one sweep, or the new one only
	// completes the matrix's first sweep.
	IsFirst bool
}

// History finds the rollouts among the sweeps. It needs only a view, so every coordinator finds the same.
// The zero value is ready, and is safe for concurrent use.
type History struct {
	mu    sync.Mutex // guards the rest
	bases bases
	known map[*registry.Sweep]sweepRollouts
}

// sweepRollouts are the rollouts of one sweep. They hold until a sweep up to this one ends, restarts, is judged or is removed.
type sweepRollouts struct {
	comparisons []Comparison
	upTo        sweepCounts
}

type sweepCounts struct{ sweeps, cancelled, judged, stacksInWork int }

// List returns every rollout, the oldest first. A sweep on one GPU model and driver has the rollout of its
// stored verdict. Any other has one for each model that changed; agents decide between several other drivers.
// Returns to an earlier stack come last.
func (h *History) List(v registry.View, agents []proto.AgentInfo) (all []Comparison) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if counts := countMoves(v, agents); !maps.Equal(counts, h.bases.gpus) {
		h.bases.gpus, h.known = counts, nil
	}
	known, originals := make(map[*registry.Sweep]sweepRollouts, len(v.Sweeps)), map[model][]Comparison{}
	var upTo sweepCounts
	for _, s := range h.bases.inOrder(v) {
		upTo.sweeps++
		upTo.cancelled += oneIf(s.Cancelled)
		upTo.judged += oneIf(s.Rollout != nil && s.Rollout.Verdict != nil)
		upTo.stacksInWork += len(h.bases.tally.InWork(v, s))
		found, ok := h.known[s]
		if !ok || found.upTo != upTo {
			found = sweepRollouts{h.bases.rolloutsOf(v, s), upTo}
			for i, c := range found.comparisons {
				found.comparisons[i].SameAs = h.bases.findOriginal(v, c, originals[model{s.Origin, c.To.GPU}])
			}
		}
		known[s] = found
		for _, c := range found.comparisons {
			if key := (model{s.Origin, c.To.GPU}); c.SameAs == "" && !s.Remeasured {
				originals[key] = append(originals[key], c)
			}
		}
		all = append(all, found.comparisons...)
	}
	h.known = known
	h.bases.markCompletions(v, all)
	h.bases.gpus.markLeft(v, all)
	return addCorrections(v, followJobs(v, h.bases.gpus.addReturns(v, all)))
}

// addCorrections adds a rollout for each miss at a reported size, while some GPU has that version of the job. Its sweep
// holds the answers before and after, and so is on both sides.
func addCorrections(v registry.View, all []Comparison) []Comparison {
	for _, s := range v.ListReportSweeps() {
		record := v.ReportedRecord(s)
		if !IsCorrection(s) || !v.HasVersionOf(record) {
			continue
		}
		on := proto.Stack{GPU: record.Cell.GPU, Driver: record.Cell.Driver}
		at := slices.IndexFunc(all, func(c Comparison) bool { return c.IsReturn || v.Sweeps[c.After].Index > s.Index })
		if at < 0 {
			at = len(all)
		}
		all = slices.Insert(all, at, Comparison{Before: s.ID, After: s.ID, From: on, To: on})
	}
	return all
}

// IsCorrection reports whether a sweep has the answers from before and after a miss at a reported size. It may be nil.
func IsCorrection(s *registry.Sweep) bool {
	return s.IsForReport() && s.Reported.Compared && len(s.Reported.Answers) > 0
}

// rolloutsOf returns the rollouts of one sweep.
func (b *bases) rolloutsOf(v registry.View, s *registry.Sweep) []Comparison {
	if t := Trigger(s); t != nil && t.Repeats > 0 {
		return nil
	}
	if s.Rollout != nil && s.Rollout.Verdict != nil {
		verdict := s.Rollout.Verdict
		if v.Sweeps[verdict.Base] == nil {
			return nil
		}
		return []Comparison{{Before: verdict.Base, After: s.ID, From: verdict.From, To: verdict.To, Margin: verdict.Margin, Confidence: verdict.Confidence}}
	}
	if s.Cancelled || len(v.StacksOf(s)) == 1 || WasAbandoned(v, s) {
		return nil
	}
	return b.comparisons(v, s)
}

// DefaultComparisons returns what each GPU model of a sweep is compared with unless somebody says otherwise.
// Models that are still running, and those with nothing to compare, are left out.
func DefaultComparisons(v registry.View, s *registry.Sweep, agents []proto.AgentInfo) []Comparison {
	b := bases{gpus: countMoves(v, agents)}
	return b.comparisons(v, s)
}

func (b *bases) comparisons(v registry.View, s *registry.Sweep) (out []Comparison) {
	byModel := map[string][]proto.Stack{}
	for on := range b.cells(v, s) {
		byModel[on.GPU] = append(byModel[on.GPU], on)
	}
	add := func(base candidate, on proto.Stack) {
		c := Comparison{Before: base.sweep.ID, After: s.ID, From: sweptWith(v, base.sweep, base.on), To: sweptWith(v, s, on)}
		c.IsFirst = base.sweep == s && s.OpensOnlyChanges && movesNoAnswer(v, s, c.From, c.To)
		if p := policyOf(v, s); p != nil {
			c.Margin, c.Confidence = p.Margin, p.Confidence
		}
		out = append(out, c)
	}
	for _, gpu := range slices.Sorted(maps.Keys(byModel)) {
		if !b.settled(v, s, gpu) {
			continue
		}
		stacks, found := byModel[gpu], len(out)
		slices.SortFunc(stacks, func(x, y proto.Stack) int { return lists.CompareNatural(y.Driver, x.Driver) })
		for _, on := range stacks {
			if base := b.previousOnStack(v, s, on); base.sweep != nil {
				add(base, on)
			}
		}
		switch {
		case len(out) > found:
		case len(stacks) > 1:
			count := func(h proto.Stack) int { return b.gpus.count(s.Origin, anyStack, withDriver(h.GPU, h.Driver)) }
			add(candidate{sweep: s, on: slices.MaxFunc(stacks[1:], func(x, y proto.Stack) int { return count(x) - count(y) })}, stacks[0])
		default:
			if base, _ := b.earlierStack(v, s, stacks[0]); base.sweep != nil {
				add(base, stacks[0])
			}
		}
	}
	return out
}

// findOriginal returns the first of these earlier rollouts that has compared every result that c does, or "".
func (b *bases) findOriginal(v registry.View, c Comparison, earlier []Comparison) proto.MatrixID {
	if v.Sweeps[c.After].Remeasured {
		return ""
	}
	versions := versionsOn(v, v.Sweeps[c.After], c.To)
	for _, e := range earlier {
		if e.To.Driver != c.To.Driver || !versionsOn(v, v.Sweeps[e.After], e.To).Agree(versions) {
			continue
		}
		on, after := b.cellsOn(v, c.After, c.To)
		earlierOn, earlierAfter := b.cellsOn(v, e.After, e.To)
		_, before := b.cellsOn(v, c.Before, c.From)
		_, earlierBefore := b.cellsOn(v, e.Before, e.From)
		covered := on == earlierOn
		for id := range after {
			covered = covered && (!before[id] || earlierAfter[id] && earlierBefore[id])
		}
		if covered {
			return e.After
		}
	}
	return ""
}

// cellsOn returns a sweep's cells on one GPU model and driver, as cellsOf does.
func (b *bases) cellsOn(v registry.View, id proto.MatrixID, stack proto.Stack) (proto.Stack, map[proto.CellID]bool) {
	for on, cells := range b.cells(v, v.Sweeps[id]) {
		if on.GPU == stack.GPU && on.Driver == stack.Driver {
			return on, cells
		}
	}
	return proto.Stack{}, nil
}
