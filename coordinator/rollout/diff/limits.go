package diff

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Size is what the fleet hands out for one cell on one stack. An amount that is not known is 0.
type Size struct {
	Boundary proto.Bytes `json:"boundary_bytes"`
	Cap      proto.Bytes `json:"allocator_cap_bytes"`
	Reserve  proto.Bytes `json:"reserve_bytes"`
	// Card is the usable memory of the stack's card.
	Card        proto.Bytes `json:"card_total_bytes"`
	JobsPerCard int         `json:"jobs_per_card"`
}

// Limit holds a cell's cap and reserve on both stacks, and says which of them must be changed.
type Limit struct {
	Cell          string       `json:"cell"`
	ID            proto.CellID `json:"after_id"`
	Before        Size         `json:"before"`
	After         Size         `json:"after"`
	ChangeCap     bool         `json:"change_cap"`
	ChangeReserve bool         `json:"change_reserve"`
	// CapFails is set if the old cap is below what the allocator needs on the new stack.
	CapFails bool `json:"old_cap_fails"`
}

// size returns the fleet's answer for a cell. For a saved sweep, it returns the boundary plus the margins
// that every job gets. outside is what the cell's group holds outside the allocator.
func (s side) size(c proto.CellReport, outside proto.Bytes) Size {
	if s.Size != nil {
		if size, ok := s.Size(c); ok {
			size.Boundary = c.Boundary.Boundary
			return size
		}
	}
	e := sizing.Evidence{Boundary: c.Boundary.Boundary, FailBands: c.FailBands}
	if c.State == proto.CellPredicted {
		e.Kind = sizing.Predicted
	}
	e.Step, e.WholeProcess = s.step, s.kind != proto.QuotaAllocator
	if outside = cmp.Or(beside(c), outside); outside > 0 {
		e.Outside = &outside
	}
	result := sizing.Size(e, cards.Card{})
	card, _ := cards.Lookup(c.GPU)
	size := Size{Boundary: e.Boundary, Cap: result.Cap, Reserve: result.Reserve, Card: card.Usable}
	if size.Reserve > 0 {
		size.JobsPerCard = int(size.Card / size.Reserve)
	}
	return size
}

// decide says whether a cell's old cap and reserve can stay. An amount stays if at least half of its usual
// margin is left, so that a few MiB of noise do not change every job's settings.
func decide(name string, before, after Size, kind proto.QuotaKind) Limit {
	l := Limit{Cell: name, Before: before, After: after}
	spare := sizing.OutsidePyTorch.Fixed() / 2
	keptCap := after.Cap
	if before.Cap > 0 && after.Cap > 0 {
		l.CapFails = kind == proto.QuotaAllocator && before.Cap < after.Boundary
		l.ChangeCap = l.CapFails || after.Cap-before.Cap > min(spare, sizing.Script.ShareOf(after.Cap)/2)
		if !l.ChangeCap {
			keptCap = max(before.Cap, after.Cap)
		}
	}
	if before.Reserve == 0 || after.Reserve == 0 {
		return l
	}
	// A scheduler cannot place a job whose reserve is larger than the card.
	aboveCard := after.Card > 0 && before.Reserve > after.Card && after.Reserve <= after.Card
	l.ChangeReserve = aboveCard || after.Reserve-before.Reserve > spare
	// PyTorch's cache can fill the whole cap, so an old cap that is too generous can overflow the reserve.
	if after.Reserve+keptCap-after.Cap > l.reserve()+spare || l.ChangeReserve && keptCap > after.Cap {
		l.ChangeCap = true
	}
	return l
}

// reserve returns the reserve to use on the new stack.
func (l Limit) reserve() proto.Bytes {
	if l.ChangeReserve {
		return l.After.Reserve
	}
	return l.Before.Reserve
}

// outgrowsCard reports whether the job fitted the old card, but does not fit the new one.
func (l Limit) outgrowsCard() bool {
	return l.After.Card > 0 && l.After.Reserve > l.After.Card && (l.Before.Card == 0 || l.Before.Reserve <= l.Before.Card)
}

// runs reports whether the job can run on the new stack.
func (l Limit) runs() bool { return l.After.Boundary > 0 && !l.outgrowsCard() }

// formulaIndex holds the formulas of one side by their group.
type formulaIndex map[key][]proto.Coefficients

func (s side) formulas() formulaIndex {
	index := formulaIndex{}
	for _, f := range s.Report.Coefficients {
		g := f.Group
		if g.GPU == s.stack.GPU && g.Driver == s.stack.Driver && (g.Torch == "" || g.Torch == s.stack.Torch) {
			k := keyOf(proto.CellReport{Workload: g.Workload, ChunkSize: g.ChunkSize, Env: g.Env})
			index[k] = append(index[k], f)
		}
	}
	return index
}

// find returns the formula of a target whose domain holds a cell.
func (index formulaIndex) find(target string, c proto.CellReport) (proto.Coefficients, bool) {
	k := keyOf(c)
	k.seqLen, k.batch = 0, 0
	for _, f := range index[k] {
		if f.Target == target && f.Domain.Contains(c.SeqLen, c.Batch) {
			return f, true
		}
	}
	return proto.Coefficients{}, false
}

// FormulaCheck says whether the old stack's formulas for one target cover the swept cells on the new stack.
type FormulaCheck struct {
	Target string `json:"target"`
	Cells  int    `json:"cells"`
	// TooLow names the cells that need more than the formula gives, and Shortfall is the largest difference.
	TooLow    []string    `json:"too_low"`
	Shortfall proto.Bytes `json:"shortfall_bytes"`
	// AboveCard names the cells that fit the new card, although the formula gives more than the card has.
	AboveCard []string `json:"above_card,omitempty" doc:"The cells that fit the later card, but for which the formula gives more than that card has."`
}

// checkFormulas compares the old formulas with the new boundaries. A reserve must hold the old
// formula's cap too, because PyTorch may fill that cap.
func checkFormulas(d *Document, old formulaIndex, pairs []pair, limits []Limit) []FormulaCheck {
	running := map[proto.CellID]Size{}
	for _, l := range limits {
		if l.runs() {
			running[l.ID] = l.After
		}
	}
	checks := []FormulaCheck{}
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		check := FormulaCheck{Target: target, TooLow: []string{}}
		for i, p := range pairs {
			c, job := p.after, d.Cells[i].Job
			formula, ok := old.find(target, c)
			size, runs := running[c.ID]
			if !ok || job == nil || !runs {
				continue
			}
			need := job.NeedAfter
			if capFormula, ok := old.find(proto.TargetCap, c); target == proto.TargetCap {
				need = c.Boundary.Boundary
			} else if ok && need > 0 {
				need += max(0, capFormula.Bytes(c.SeqLen, c.Batch)-c.Boundary.Boundary)
			}
			if need == 0 || target == proto.TargetCap && d.Basis.QuotaKind != proto.QuotaAllocator {
				continue
			}
			check.Cells++
			if short := need - formula.Bytes(c.SeqLen, c.Batch); short > 0 {
				check.TooLow, check.Shortfall = append(check.TooLow, nameOf(c)), max(check.Shortfall, short)
			}
			if size.Card > 0 && size.Reserve <= size.Card && formula.Bytes(c.SeqLen, c.Batch) > size.Card {
				check.AboveCard = append(check.AboveCard, nameOf(c))
			}
		}
		if check.Cells > 0 {
			checks = append(checks, check)
		}
	}
	return checks
}
