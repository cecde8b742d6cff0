package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A group is fitted again only when all of its cells have finished, which may take hours. A run that shows a formula
// to be too low therefore raises it as it is served.

// raiseToRuns returns a group's formulas with each piece raised to the quota of any size whose runs needed more than
// it gives. The formula has then missed, so none of its pieces counts as checked.
func (f *Fleet) raiseToRuns(key registry.GroupKey, set formulaset.Set) formulaset.Set {
	group, found := f.OpenGroup(key, set[0].Group)
	if !found {
		return set
	}
	for _, r := range group.listExceeding(set) {
		if slices.ContainsFunc(set, r.Exceeds) { // an earlier raise may have been enough
			set = group.raiseTo(set, r)
		}
	}
	return f.raiseToPendingRuns(group, set)
}

// listExceeding returns the group's records whose runs needed more than its formulas give, the largest need first.
func (g Group) listExceeding(set formulaset.Set) (records []*registry.Record) {
	for _, tree := range []*cells{g.in.scope.cells, g.in.scope.failures} {
		for r := range tree.in(everywhere()) {
			if !maps.Equal(r.Cell.Env, set[0].Group.Env) || !slices.ContainsFunc(set, r.Exceeds) {
				continue
			}
			if g.in.isOfTorch(r) {
				records = append(records, r)
			}
		}
	}
	slices.SortStableFunc(records, func(a, b *registry.Record) int {
		return cmp.Compare(b.ProvenNeed(), a.ProvenNeed())
	})
	return records
}

// raiseTo raises the cap and the reserve for a record's size, unless the size's quota sets the record aside.
func (g Group) raiseTo(set formulaset.Set, r *registry.Record) formulaset.Set {
	length := r.Cell.SeqLen
	batch := r.Cell.Batch
	served, _ := findServed(set, length, batch)
	evidence, _ := g.Evidence(length, batch, 0, false)
	switch {
	case evidence.Boundary > 0 && evidence.AllocatorNeed() > served:
		return raisePiece(set, length, batch, sizing.Size(evidence, cards.Card{}).Cap-served)
	case r.FilledCard() != nil:
		return markMissed(set, length, batch, 0, "does not fit the card, and the next fit will leave it out")
	}
	return set
}

// findServed returns the cap that a group's formulas give a size, and false if their domains lack it.
func findServed(set formulaset.Set, length, batch int) (proto.Bytes, bool) {
	for _, c := range set {
		if c.IsLimit() && c.Domain.Contains(length, batch) { // caps come before reserves
			return c.Bytes(length, batch), true
		}
	}
	return 0, false
}

// raisePiece raises the cap and the reserve whose domain has a size.
func raisePiece(set formulaset.Set, length, batch int, more proto.Bytes) formulaset.Set {
	more = more.RoundUp(proto.MiB)
	why := fmt.Sprintf("needed more, so its row is %d MiB higher until the next fit", more/proto.MiB)
	return markMissed(set, length, batch, more, why)
}

// markMissed adds an amount and a note to the piece that has a size, and takes the verdict of all pieces back.
func markMissed(set formulaset.Set, length, batch int, more proto.Bytes, why string) formulaset.Set {
	note := fmt.Sprintf("%slength %d at batch %d %s", formulaset.MissNote, length, batch, why)
	return lists.Map(set, func(c proto.Coefficients) proto.Coefficients {
		if c.IsLimit() && c.Domain.Contains(length, batch) {
			c = formulaset.Add(c, "slack", float64(more))
			c.Notes = lists.AddNew(c.Notes, note)
		}
		if c.IsLimit() && !formulaset.IsDraft(c) {
			c.Checked = new(*cmp.Or(c.Checked, &proto.Checked{}))
			c.Checked.Verdict = proto.CheckMissed
		}
		return c
	})
}
