package rollout

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cellsOf are a sweep's cells by what they have in common with cells of another
// stack or version of the job, for each stack of the sweep.
func cellsOf(v registry.View, s *registry.Sweep) map[proto.Stack]map[proto.CellID]bool {
	out := make(map[proto.Stack]map[proto.CellID]bool)
	for _, id := range s.Cells {
		c := v.Records.Get(registry.Key{Origin: s.Origin, Cell: id}).Cell
		on := proto.Stack{GPU: c.GPU, Driver: c.Driver, Torch: c.Torch, CUDA: c.CUDA}
		if out[on] == nil {
			out[on] = make(map[proto.CellID]bool)
		}
		out[on][placeOf(c)] = true
	}
	return out
}

// bases finds the sweeps that others are compared with, and remembers what they
// all have in common with other stacks: each such cell is a hash, and to compare
// some hundred sweeps with one another took them again and again, for seconds.
// The zero value is ready. It is not safe for concurrent use.
type bases struct {
	gpus     moves
	restored uint64 // View.Restored: behind another one the same id may be another sweep
	known    map[proto.MatrixID]map[proto.Stack]map[proto.CellID]bool
	tally    registry.Tally
	sweepIndex
}

// settled reports whether nothing of a sweep is in work on a GPU model.
func (b *bases) settled(v registry.View, s *registry.Sweep, gpu string) bool {
	return !slices.ContainsFunc(b.tally.InWork(v, s), func(on registry.StackCells) bool { return on.GPU == gpu })
}

// cells is cellsOf, made once for each sweep.
func (b *bases) cells(v registry.View, s *registry.Sweep) map[proto.Stack]map[proto.CellID]bool {
	if b.known == nil || b.restored != v.Restored {
		b.sums = nil
		b.restored, b.known = v.Restored, make(map[proto.MatrixID]map[proto.Stack]map[proto.CellID]bool)
	}
	if b.known[s.ID] == nil {
		b.known[s.ID] = cellsOf(v, s)
	}
	return b.known[s.ID]
}

// BaseInService is the sweep that s is compared with, and its driver: of those before it
// that have settled with a cell in common on another stack, one that differs in torch
// alone goes first, then a real one if s is virtual (a forecast), one of the same GPU before another, one of the same name before
// another, then the newest driver, then the newest sweep.
//
// A driver is held against a newer one only if GPUs have that one or came from it.
// Where its card has no other drivers than such unused newer ones, there
// is nothing to compare with, and newer says so. A card is held only against one that was swept before it.
//
// A sweep that measured its cells again is compared with their previous measurement, and the first sweep of a changed
// job with the version before.
//
// Given the agents, it prefers the stack that the GPUs came from, older or
// newer, and then the one that most still have: that is the change which most nodes face.
func BaseInService(v registry.View, s *registry.Sweep, agents []proto.AgentInfo) (base *registry.Sweep, driver string, newer bool) {
	b := bases{gpus: countMoves(v, agents)}
	best, newer := b.choose(v, s)
	return best.sweep, best.on.Driver, newer
}

func countAgents(agents []proto.AgentInfo) map[proto.Pool]int {
	perPool := map[proto.Pool]int{}
	for _, a := range agents {
		perPool[a.Stack.Pool(a.Origin)]++
	}
	return perPool
}

// choose returns the base of a sweep that has one stack. The candidate's sweep is nil if there is none.
func (b *bases) choose(v registry.View, s *registry.Sweep) (best candidate, newer bool) {
	own := slices.Collect(maps.Keys(b.cells(v, s)))
	if len(own) != 1 || WasAbandoned(v, s) || hasStrandedCells(v, s) {
		return candidate{}, false
	}
	best = b.previousOnStack(v, s, own[0])
	if best.sweep != nil {
		return best, false
	}
	return b.earlierStack(v, s, own[0])
}

// hasStrandedCells reports whether a sweep has ended early, because its driver or torch is gone. It is compared once
// that is back, and its cells have run.
func hasStrandedCells(v registry.View, s *registry.Sweep) bool {
	return slices.ContainsFunc(s.Cells, func(id proto.CellID) bool { return v.RecordOf(s, id).IsStranded() })
}

// previousMeasurement returns the sweep that has the results which s replaced on a stack: the one with most of its
// cells, then one of its name, and then the newest. The candidate's sweep is nil unless s measured cells again.
func (b *bases) previousMeasurement(v registry.View, s *registry.Sweep, on proto.Stack) (best candidate) {
	if !s.Remeasured {
		return best
	}
	for found := range b.earlier(v, s, on) {
		if found.on != on || found.newest == nil || found.newest.Origin != s.Origin {
			continue
		}
		if !versionsOn(v, found.newest, on).Agree(versionsOn(v, s, on)) {
			continue
		}
		shared := 0
		for id := range b.cells(v, found.newest)[on] {
			shared += oneIf(b.cells(v, s)[on][id])
		}
		c := candidate{found.newest, on, []int{shared, oneIf(found.newest.Name == s.Name)}}
		if best.sweep == nil || c.compare(best) > 0 {
			best = c
		}
	}
	return best
}

// earlierStack returns the stack that one stack of s replaces; see BaseInService.
func (b *bases) earlierStack(v registry.View, s *registry.Sweep, on proto.Stack) (best candidate, newer bool) {
	firstSwept := map[string]uint64{}
	to, verdict := sweptWith(v, s, on), cmp.Or(s.Rollout, &proto.Rollout{}).Verdict
	versions := versionsOn(v, s, on)
	var candidates []candidate
	sweptBefore := false
	for found := range b.earlier(v, s, on) {
		sweptBefore = sweptBefore || found.first.Origin == s.Origin && found.on.GPU == on.GPU && found.on.Driver == on.Driver
	}
	for found := range b.earlier(v, s, on) {
		t, h := found.newest, found.on
		forecast := found.first.Origin == proto.OriginMeasured && s.Origin == proto.OriginSimulated && diff.IsVirtual(on.Driver)
		if found.first.Origin == s.Origin {
			firstSwept[h.GPU] = min(found.first.Index, cmp.Or(firstSwept[h.GPU], s.Index))
		}
		if t == nil || t.Origin != s.Origin && !forecast || h == on {
			continue
		}
		if wasAllCancelled(v, t, h) {
			continue
		}
		change := Comparison{From: sweptWith(v, t, h), To: to}
		merits, gpus := b.gpus.weigh(t.Origin, change)
		if sweptBefore { // another sweep under the old driver is no downgrade, unless GPUs went back to it
			gpus = b.gpus.count(t.Origin, change.isOld, change.isNew)
		}
		// The base of the verdict stays the base once all nodes have moved.
		judged := verdict != nil && change.isOld(verdict.From)
		if !forecast && h.GPU == on.GPU && lists.CompareNatural(h.Driver, on.Driver) > 0 && gpus == 0 && !judged {
			newer = true
			continue
		}
		candidates = append(candidates, candidate{t, h, slices.Concat([]int{
			oneIf(versionsOn(v, t, h).Agree(versions)),
			oneIf(h.GPU == on.GPU && h.Driver == on.Driver), // it differs in torch or CUDA alone
			oneIf(forecast), oneIf(h.GPU == on.GPU), oneIf(t.Name == s.Name),
		}, merits, []int{oneIf(judged)})})
	}
	for _, c := range candidates {
		laterCard := c.sweep.Origin == s.Origin && c.on.GPU != on.GPU && firstSwept[c.on.GPU] >= cmp.Or(firstSwept[on.GPU], s.Index)
		if !laterCard && (best.sweep == nil || c.compare(best) > 0) {
			best = c
		}
	}
	if best.sweep == nil || newer && best.on.GPU != on.GPU { // another card's driver is no predecessor
		return candidate{}, newer
	}
	return best, false
}

// wasAllCancelled reports whether a sweep has nothing to compare with on a stack.
func wasAllCancelled(v registry.View, s *registry.Sweep, on proto.Stack) bool {
	return !slices.ContainsFunc(s.Cells, func(id proto.CellID) bool {
		r := v.RecordOf(s, id)
		return r.Cell.GPU == on.GPU && r.Cell.Driver == on.Driver && r.State() != proto.CellCancelled
	})
}

// candidate is a stack that a sweep may be compared with.
type candidate struct {
	sweep *registry.Sweep
	on    proto.Stack
	// merits are the reasons to prefer it, the strongest first.
	merits []int
}

// compare is above 0 for the better one; never 0 for two that differ.
func (c candidate) compare(o candidate) int {
	return cmp.Or(slices.Compare(c.merits, o.merits), lists.CompareNatural(c.on.Driver, o.on.Driver),
		cmp.Compare(c.sweep.Index, o.sweep.Index), strings.Compare(c.on.GPU, o.on.GPU), strings.Compare(c.on.Driver, o.on.Driver))
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// DriversToCompare picks two drivers of one sweep: its newest, and of the others the one
// that most agents have. ok is false unless it has several.
func DriversToCompare(r proto.Report, agents []proto.AgentInfo) (before, after string, ok bool) {
	perPool, count := countAgents(agents), map[string]int{}
	for _, c := range r.Cells {
		count[c.Driver] = perPool[proto.PoolOf(c.Origin, c.GPU, c.Driver)]
	}
	drivers := slices.SortedFunc(maps.Keys(count), func(x, y string) int { return lists.CompareNatural(y, x) })
	if len(drivers) < 2 {
		return "", "", false
	}
	return slices.MaxFunc(drivers[1:], func(x, y string) int { return count[x] - count[y] }), drivers[0], true
}

func overlap(a, b map[proto.CellID]bool) bool {
	for id := range a {
		if b[id] {
			return true
		}
	}
	return false
}
