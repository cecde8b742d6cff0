package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// describeOutdated is the warning on an answer that rests on results from before an increase.
func describeOutdated(driver string, added proto.Bytes) string {
	text := fmt.Sprintf("the firmware or software has changed since some of these results were measured under driver %s", driver)
	if added > 0 {
		text += fmt.Sprintf(", so the amounts include %s for that", added.InMiB())
	}
	return text + "; measure them again with fleetctl matrix submit --remeasure"
}

// addIncreases adds to an answer what jobs have come to need since the results behind it were measured. here holds
// the results for the job's size, and is nil for a job with many inputs.
func (in *query) addIncreases(r answer.Recommendation, here []*registry.Record) answer.Recommendation {
	s := in.scope
	known := in.View.Inventory.Increases.For(in.q.Origin, s.subject.GPU, s.subject.Driver, s.subject.Workload).Since(s.facts.oldest)
	if len(known) == 0 || s.facts.oldest == 0 {
		return r
	}
	var own summary
	for _, record := range here {
		own = own.and(summaryOf(record))
	}
	missed, recorded := known, own.outside.recordings > 0
	if own.oldest > 0 && (r.Basis == answer.BasisBoundary || recorded && (r.Basis == answer.BasisRecording || r.CellID != "")) {
		missed = known.Since(own.oldest)
	}
	if !recorded { // as in findOutside
		here, own = slices.Collect(s.cells.in(everywhere())), s.facts
	}
	outside := mostOutsideNow(here, known) - own.outside.most
	// The boundary of a whole process has the context of its own runs in it, whatever the newer recordings show.
	if own.outside.recordings == 0 || !recorded && r.QuotaKind != proto.QuotaAllocator && s.boundaries != nil {
		outside = max(outside, missed.Outside())
	}
	if len(missed) == 0 && outside == 0 {
		return r
	}
	inside, outside := missed.Inside(r.Survive).RoundUp(r.Step), outside.RoundUp(r.Step)
	r = addChange(r, inside, outside, "the increase since these results were measured")
	r.OutOfDate = describeOutdated(s.subject.Driver, inside+outside)
	r.Notes = append(slices.Clip(r.Notes), r.OutOfDate)
	return r
}

// findLostMemory returns how much less memory the usual GPU with this driver has than a job's newest run had, as after
// ECC was turned on everywhere. The usual GPU is the median one, so a single odd GPU changes nothing.
func (d *Data) findLostMemory(origin proto.Origin, s scope, driver string) proto.Bytes {
	var totals []proto.Bytes
	for _, gpu := range d.View.Inventory.GPUs {
		if gpu.Origin == origin && gpu.Stack.GPU == s.subject.GPU && gpu.Stack.Driver == driver && gpu.Card.Total > 0 {
			totals = append(totals, gpu.Card.Total)
		}
	}
	if len(totals) == 0 || s.facts.card == nil {
		return 0
	}
	slices.Sort(totals)
	return max(0, s.facts.card.Card.Total-totals[(len(totals)-1)/2])
}

// mostOutsideNow returns the most memory outside the allocator that these records' recordings would hold today.
func mostOutsideNow(records []*registry.Record, known registry.Increases) (most proto.Bytes) {
	for _, r := range records {
		if o := outsideOf(r.Recording()); o.recordings > 0 {
			most = max(most, o.most+known.Since(o.newest.Index).Outside())
		}
	}
	return most
}

// AddIncreases returns a group's formulas, with caps and reserves that include what jobs have come to need since its
// results were measured. fitted is the raft index at which the formulas were stored.
func (d *Data) AddIncreases(set formulaset.Set, fitted uint64) formulaset.Set {
	g := set[0].Group
	known := d.View.Inventory.Increases.For(set[0].Origin, g.GPU, g.Driver, g.Workload.Name)
	if len(known) == 0 {
		return set
	}
	var all *cells
	workload, variant := keysOf(set[0].Origin, g)
	x := d.lockIndex()
	if k := x.subjects[workload][variant]; k != nil {
		all = k.cells.seal()
	}
	x.mu.Unlock()
	missed := known.Since(lowest(all.summary().oldest, fitted))
	if len(missed) == 0 {
		return set
	}
	context := mostOutsideNow(slices.Collect(all.in(everywhere())), known) + sizing.OutsidePyTorch.Fixed()
	set = slices.Clone(set)
	for i, c := range set {
		var inside, outside proto.Bytes
		if c.IsLimit() {
			inside = missed.Inside(c.Bytes(c.Domain.SeqLen[1], c.Domain.Batch[1]))
		}
		if at := slices.IndexFunc(c.Terms, func(t proto.Term) bool { return t.Name == "context" }); at >= 0 && c.Target == proto.TargetReserve {
			// A fit that has seen one new recording already has the new context.
			outside = max(known.Since(fitted).Outside(), min(missed.Outside(), context-proto.Bytes(c.Terms[at].Value)))
		}
		set[i] = formulaset.Add(formulaset.Add(c, "slack", float64(inside)), "context", float64(outside))
		set[i].Notes = append(slices.Clip(c.Notes), describeOutdated(g.Driver, inside+outside))
	}
	return set
}
