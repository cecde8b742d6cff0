package jobchange

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Question is what an answer is about.
type Question struct {
	ChunkSize int
	// Env is the environment without the allocator's settings, since answers borrow recordings across those.
	Env map[string]string
	// Sizes is one length and batch size for a quota, and the domain for a formula.
	Sizes proto.Domain
}

func (q Question) isAbout(c proto.Cell) bool {
	return c.ChunkSize == q.ChunkSize && maps.Equal(c.ProgramEnv(), q.Env)
}

// Covers reports whether all cells that an answer of the deployment's version rests on hold for its copy. A size that
// has run rests on its own cells. Any other rests on all with the same settings.
func (d Deployment) Covers(q Question) bool {
	isKnown := d.Status != registry.JobChanged
	if isKnown && !d.HasDoubts() {
		return true
	}
	found := d.findSizes(q)
	switch {
	case found.sound[q.Sizes]:
		return true
	case !isKnown || found.isWaiting:
		return false
	}
	hasSmallest := found.apart.Contains(q.Sizes.SeqLen[0], q.Sizes.Batch[0])
	hasLargest := found.apart.Contains(q.Sizes.SeqLen[1], q.Sizes.Batch[1])
	return !found.isLacking || (hasSmallest && hasLargest)
}

// sizes is what a deployment's cells with one chunk size and environment say.
type sizes struct {
	// isWaiting says that some are unchecked or unrecorded, and isLacking that some have crashed or were never swept.
	isWaiting, isLacking bool
	// sound has each single size that was measured, and has no such cell.
	sound map[proto.Domain]bool
	// apart is the range of the cells that have results if no lacking cell lies in it, and otherwise zero. With it, one
	// team's answers do not wait for another team's matrix.
	apart proto.Domain
}

// findSizes sums up the cells with a question's settings, once for all sizes.
func (d Deployment) findSizes(q Question) *sizes {
	key := fmt.Sprintf("%d %q", q.ChunkSize, q.Env)
	if known, isKnown := d.sizes.Load(key); isKnown {
		return known.(*sizes)
	}
	waiting := listCells(q, d.Unchecked, d.Unrecorded)
	lacking := listCells(q, d.Crashed)
	isLacking := func(c proto.Cell) bool { return q.isAbout(c) && !d.neverRan[placeOf(c)] }
	for _, matrix := range d.Unswept {
		lacking = append(lacking, lists.Keep(matrix.Cells, isLacking)...)
	}
	found := &sizes{isLacking: len(lacking) > 0, sound: map[proto.Domain]bool{}}
	for _, c := range listCells(q, lists.Keep(d.Own, d.wasMeasured)) {
		found.sound[spanOf(c)] = true
	}
	for _, c := range slices.Concat(waiting, lacking) {
		delete(found.sound, spanOf(c))
	}
	// No spot check records the check runs. One that a matrix has asked for since gets its own, but tells no less
	// than it did until then.
	wasAlwaysSwept := func(r *registry.Record) bool { return r.Check == nil }
	needed := listCells(q, lists.Keep(d.Unchecked, wasAlwaysSwept), d.Unrecorded)
	found.isWaiting = len(needed) > 0 || (len(waiting) > 0 && len(found.sound) == 0)
	swept := spanOf(listCells(q, lists.Keep(d.Own, HasResult))...)
	if !slices.ContainsFunc(lacking, func(c proto.Cell) bool { return swept.Contains(c.SeqLen, c.Batch) }) {
		found.apart = swept
	}
	d.sizes.Store(key, found)
	return found
}

// wasMeasured reports whether a cell's result was tried at its own size.
func (d Deployment) wasMeasured(r *registry.Record) bool {
	return HasResult(r) && (hasRun(r) || slices.Contains(r.Alike, d.State.Copy))
}

// listCells returns the cells of some records that have a question's settings.
func listCells(q Question, records ...[]*registry.Record) []proto.Cell {
	cells := lists.Map(slices.Concat(records...), func(r *registry.Record) proto.Cell { return r.Cell })
	return lists.Keep(cells, q.isAbout)
}

// spanOf returns the smallest domain that has some cells. It is zero if there are none.
func spanOf(cells ...proto.Cell) proto.Domain {
	if len(cells) == 0 {
		return proto.Domain{}
	}
	lengths := lists.Map(cells, func(c proto.Cell) int { return c.SeqLen })
	batches := lists.Map(cells, func(c proto.Cell) int { return c.Batch })
	return proto.Domain{
		SeqLen: proto.Range{slices.Min(lengths), slices.Max(lengths)},
		Batch:  proto.Range{slices.Min(batches), slices.Max(batches)},
	}
}
