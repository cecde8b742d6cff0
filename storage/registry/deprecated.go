package registry

import "github.com/oomfleet/oomfleet/proto"

// Changes returns the latest change of everything in the view, oldest first.
//
// Deprecated: Use Tally.Changes, which reads only the records that changed.
func (v View) Changes() []Change { return new(Tally).Changes(v, 0, Records{}) }

// Summary returns the state and counts of a sweep.
//
// Deprecated: Use Tally.Summary, which does not count every cell again.
func (v View) Summary(sweep *Sweep) Summary { return new(Tally).Summary(v, sweep) }

// ProvenNeed returns a quota that the cell's own runs show it to need, or 0. Unlike LeastNeed, it takes nothing from a
// memory model, or from a search that may have stopped above the boundary.
//
// Deprecated: It knows only one cell. Ask quota.Adviser, which holds each answer against all runs of its job.
func (r *Record) ProvenNeed() (need proto.Bytes) {
	isOwnReplay := r.Prediction != nil && r.Prediction.Program == ""
	if isOwnReplay && r.State() != proto.CellAdaptive {
		need = r.Prediction.Boundary.Boundary
	}
	if failed := r.FailedQuota(); failed > 0 {
		need = max(need, failed+proto.DefaultStep)
	}
	if excess := r.Excess(); excess > 0 && r.Settled != nil {
		need = max(need, r.Settled.Boundary.Boundary+excess)
	}
	return need
}

// Exceeds reports whether the cell's runs show that a cap or reserve formula is too low for its size. The caller
// sees to it that both are for the same job and settings.
//
// Deprecated: It knows only one cell. A formula that is served says whether it is too low.
func (r *Record) Exceeds(c proto.Coefficients) bool {
	target := proto.TargetReserve
	if r.Cell.QuotaKind == proto.QuotaAllocator {
		target = proto.TargetCap
	}
	if c.Target != target || !c.Domain.Contains(r.Cell.SeqLen, r.Cell.Batch) {
		return false
	}
	return r.ProvenNeed() > c.Bytes(r.Cell.SeqLen, r.Cell.Batch)
}

// AllApplyVersion6 reports whether every coordinator has been upgraded to release 0.7.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion6(members map[string]Member) bool { return allApply(6, members) }

// AllApplyVersion7 reports whether every coordinator has been upgraded to release 0.8.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion7(members map[string]Member) bool { return allApply(7, members) }

// AllApplyVersion8 reports whether every coordinator has been upgraded to release 0.9.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion8(members map[string]Member) bool { return allApply(8, members) }

// AllApplyVersion9 reports whether every coordinator has been upgraded to release 0.10.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion9(members map[string]Member) bool { return allApply(9, members) }

// AllApplyVersion10 reports whether every coordinator has been upgraded to release 0.11.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion10(members map[string]Member) bool { return allApply(10, members) }

// AllApplyVersion11 reports whether every coordinator has been upgraded to release 0.12.0 or later.
//
// Deprecated: Use View.CanStore, which takes the name of a feature.
func AllApplyVersion11(members map[string]Member) bool { return allApply(11, members) }
