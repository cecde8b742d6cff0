// Package boundary finds the lowest quota under which a job always fits at one size. It tries one list of sources in
// order, from real runs down to fitted curves, and the first that answers wins. Quotas, formulas and check runs all use
// it. It adds no margin, but says which kind of evidence its finding is; package raises goes on from there.
//
// Start reading at Find. To add a way of finding a boundary, write a source and give it a place in the list.
package boundary

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// source is one way to find a boundary. If it has none, it returns an empty finding, whose warnings may say why.
type source func(*Query) Finding

// sources are tried in this order.
var sources = []source{
	tested, prediction, recording, FormulaBeforeGrowth, model, otherKind, neighbours, storedFormula, fittedCurve,
}

// Find returns the boundary of a query's size. The error is a *answer.Refusal.
func Find(q *Query) (Finding, error) {
	f := limitToUpperBound(q, findFirst(q, sources...))
	if err := q.refuseMisfit(f); err != nil {
		return Finding{}, err
	}
	if err := q.refuseSmallReserve(f); err != nil {
		return Finding{}, err
	}
	if !f.IsFound() {
		return Finding{}, q.refuse(f.Warnings)
	}
	f.Boundary = f.Boundary.RoundUp(f.Step)
	cited := slices.IndexFunc(q.Here, func(cell *facts.Fact) bool { return cell.ID == f.CellID })
	if cited >= 0 && q.mustPass(q.Here[cited]) {
		f.bisected = q.Here[cited]
	}
	return f, nil
}

// findFirst tries some sources until one answers. It keeps the warnings of those that did not.
func findFirst(q *Query, sources ...source) (f Finding) {
	for _, find := range sources {
		earlier := f.Warnings
		f = find(q)
		f.Warnings = earlier.With(f.Warnings...)
		if f.IsFound() {
			break
		}
	}
	return f
}

// Finding is an answer in the making. A source fills in its boundary and the grounds for it, and the raises add the
// rest.
type Finding struct {
	answer.Recommendation
	Warnings warning.List
	// BandsKnown is false if the job may still run out of memory under some limits above Boundary. A binary search
	// finds one limit that works, but does not try all larger limits.
	BandsKnown bool
	// AtMost says that the boundary is that of a search which did not reach it, and Extrapolated that it comes from
	// beyond a curve's domain.
	AtMost, Extrapolated bool
	// Checked counts the runs at other sizes that have tested a prediction, or is nil.
	Checked *proto.Checked
	// Allowances has the kind of evidence, and the margins whose amounts are known already.
	Allowances sizing.Evidence
	// Excess is what the boundary was raised by for runs that took more than others.
	Excess proto.Bytes
	// ReachesFormula says that a margin lifts it to a formula which does not come from today's memory model.
	ReachesFormula bool
	// Sized is the cap and the reserve, once the margins have been added.
	Sized sizing.Result
	// Peak is PyTorch's reserved peak in a run without a cap, or 0. PeakBasis says how it was found.
	Peak      proto.Bytes
	PeakBasis string
	// Covers says on which GPUs the answer is known to hold.
	Covers []cover.Part

	// bisected is the cell that DoubtBands asks, or nil.
	bisected *facts.Fact
}

// NewFinding returns a finding without evidence.
func NewFinding(basis answer.Basis, b proto.Boundary) (f Finding) {
	f.Amounts = answer.AmountsOf(b)
	f.BandsKnown = b.BandsKnown
	f.Basis = basis
	return f
}

// IsFound reports whether the finding has a boundary.
func (f Finding) IsFound() bool { return f.Basis != "" }

// Warn returns the finding with more warnings.
func (f Finding) Warn(more ...warning.Warning) Finding {
	f.Warnings = f.Warnings.With(more...)
	return f
}

// Remark returns the finding with one more remark.
func (f Finding) Remark(format string, args ...any) Finding {
	return f.Warn(wording.Remark(format, args...))
}

// WithSize returns the finding with another cap, reserve and margins.
func (f Finding) WithSize(size sizing.Result) Finding {
	f.Sized = size
	f.SetSize(size)
	return f
}

// WithMargin returns the finding with its cap and reserve higher by a margin, whatever step its cell was searched in.
func (f Finding) WithMargin(m sizing.Margin) Finding {
	e := f.SizingEvidence()
	e.Step = proto.DefaultStep
	return f.WithSize(sizing.Sum(e, f.Margins).RaiseTo(m.Rule, f.Quota+m.Bytes, m.Why))
}

// Finish returns the answer with the finding's warnings.
func (f Finding) Finish() answer.Recommendation { return f.WithWarnings(f.Warnings) }

// Shift returns the finding with its boundary, fail bands and no-retry quota moved.
func (f Finding) Shift(by proto.Bytes) Finding {
	f.Boundary += by
	if f.NoRetry != nil {
		f.NoRetry = new(*f.NoRetry + by)
	}
	f.FailBands = slices.Clone(f.FailBands)
	for i, band := range f.FailBands {
		f.FailBands[i] = proto.Band{From: band.From + by, To: band.To + by}
	}
	return f
}

// raiseToBound returns the finding for a size between runs that nothing explains, unless it is high enough.
func (f Finding) raiseToBound(bound models.Bound) Finding {
	if bound.Boundary <= f.Boundary {
		return f
	}
	f.Boundary = bound.Boundary
	f.FailBands = []proto.Band{}
	f.NoRetry = nil
	if bound.GoesUpAndDown {
		return f.Warn(wording.CoversSwings())
	}
	return f.Warn(wording.CoversSteps())
}

// MostBytes, 1 PiB, is the largest estimate allowed. Larger ones are meaningless, and could overflow.
const MostBytes = 1 << 50
