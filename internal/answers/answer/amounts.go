package answer

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// IsBuiltIn reports whether the answer comes from the built-in measurements, and not from a fleet.
func (r Recommendation) IsBuiltIn() bool { return r.HasReason(warning.BuiltIn) }

// IsBorrowed reports whether the measurements were made on another GPU or driver than the job's.
func (r Recommendation) IsBorrowed() bool { return r.HasReason(warning.OtherCard) }

// DescribeBorrower says what a borrowed answer is for, in contrast to its measurements.
func (r Recommendation) DescribeBorrower() string {
	if r.CardName == "" || r.CardName == r.GPU {
		return "another card or driver"
	}
	return r.CardName
}

// Command returns the text of the job's command, with its placeholders, if the workload is a command.
func (r Recommendation) Command() (text string, isCommand bool) {
	return proto.Workload{Name: r.Workload, Params: r.Params}.Command()
}

// IsUsersOwn reports whether the workload is a command or a function, and not built in.
func (r Recommendation) IsUsersOwn() bool {
	return proto.Workload{Name: r.Workload, Params: r.Params}.IsUsersOwn()
}

// IsCommand reports whether the workload is a command.
func (r Recommendation) IsCommand() bool {
	_, isCommand := r.Command()
	return isCommand
}

// Total returns the GPU memory to set aside for the whole process or, if that is unknown, the recommended limit.
func (r Recommendation) Total() proto.Bytes { return max(r.Reserve, r.Quota) }

// OverCard reports whether the job needs more memory than its card has.
func (r Recommendation) OverCard() bool { return r.CardTotal > 0 && r.Total() > r.CardTotal }

// IsFromFittedCurve reports whether the boundary is the upper bound of a curve that was fitted to peaks.
func (r Recommendation) IsFromFittedCurve() bool {
	return r.Basis == BasisCoefficients && !r.IsFromCapFormula()
}

// IsFromCapFormula reports whether the boundary is the value of a stored formula, which includes its margins.
func (r Recommendation) IsFromCapFormula() bool {
	return r.Basis == BasisCoefficients && r.Predicted == 0
}

// IsLoose reports whether the recommendation is rough: it is only an estimate from other cells or from a fitted
// curve, or the GPU memory of the whole process is unknown.
func (r Recommendation) IsLoose() bool {
	return r.Basis == BasisNeighbour || r.IsFromFittedCurve() || r.Reserve == 0
}

// SetSize stores the allocator limit, the memory of the whole process and the safety margins in the recommendation.
func (r *Recommendation) SetSize(size sizing.Result) {
	r.Needs = Needs{Reserve: size.Reserve, AllocatorCap: size.Cap}
	r.Quota = size.Quota
	r.Margins = append([]Margin{}, size.Margins...)
	r.Margin = size.Margins.Total()
}

// DescribeMargins lists the margins in a line, or says why there are none.
func (r Recommendation) DescribeMargins() string {
	switch {
	case len(r.Margins) > 0:
		return sizing.Margins(r.Margins).String()
	case r.IsFromCapFormula():
		return "none beyond the cap formula, which includes its own margins"
	}
	return "none: the upper bound already includes the risk"
}

// SizingEvidence returns the job's memory need before safety margins, as input for package sizing, which adds them.
func (r Recommendation) SizingEvidence() sizing.Evidence {
	e := sizing.Evidence{
		Boundary:     r.Boundary,
		Step:         r.Step,
		WholeProcess: r.QuotaKind != proto.QuotaAllocator,
		MeasuredOn:   cards.Card{Name: r.GPU},
	}
	if r.Reserve > 0 && r.AllocatorCap > 0 {
		e.Outside = &r.Outside
	}
	return e
}

// DescribeFittingCards names the smallest GPU memory size that is enough for the job, whatever the GPU model.
func (r Recommendation) DescribeFittingCards() string {
	e := r.SizingEvidence()
	e.Boundary = cmp.Or(e.Boundary, r.Total()) // a suggested change has only its final amounts, with margins
	included := sizing.Margins(r.Margins).Total(sizing.OtherGPU) > 0 || (r.Margins == nil && r.IsBorrowed())
	fitting, _ := sizing.SortCards(func(card cards.Card) proto.Bytes {
		if included {
			return r.Total()
		}
		return r.Total() + sizing.Size(e, card).Margins.Total(sizing.OtherGPU) + sizing.ExtraContext(e.MeasuredOn, card)
	})
	return fitting
}

// IsLowerBound reports whether the job may need more memory than recommended. That happens when the largest of many
// inputs is too large for the GPU, because only one order of the inputs is then simulated.
func (r Recommendation) IsLowerBound() bool {
	return r.Stream != nil && r.Stream.Orders == 1 && r.OverCard()
}

// DescribeNeed formats the GPU memory that the job takes, like "at least 29494 MiB".
func (r Recommendation) DescribeNeed() string {
	text := fmt.Sprintf("%d MiB", r.Total().RoundUp(proto.MiB)/proto.MiB)
	if r.IsLowerBound() {
		return "at least " + text
	}
	return text
}

// DescribeCard names the GPU that the job must fit on, with its usable memory.
func (r Recommendation) DescribeCard() string {
	return cards.Card{Name: cmp.Or(r.CardName, r.GPU), Usable: r.CardTotal}.String()
}

// Recorded describes a run whose allocations were recorded on a single machine, as `fleetctl measure` does.
type Recorded struct {
	Subject
	Torch string
	// Boundary is the lowest allocator limit from which the run always fits, found by simulation or by real runs.
	Boundary proto.Boundary
	// Probed is true if Boundary was found by running the job under real memory limits, and not by simulation.
	Probed bool
	// Outside is the GPU memory that the process held outside PyTorch's allocator, or nil if unknown.
	Outside     *proto.Bytes
	CardTotal   proto.Bytes
	SettingsUse proto.SettingsUse
}

// ForRecorded recommends memory limits for a locally recorded run, with the same safety margins that a fleet adds.
func ForRecorded(r Recorded) Recommendation {
	basis := BasisRecording
	if r.Probed {
		basis, r.Boundary.LayoutSensitive = BasisBoundary, false
	}
	f := AmountsOf(r.Boundary)
	f.Boundary = f.Boundary.RoundUp(f.Step)
	f.CardTotal = r.CardTotal
	e := sizing.FromReplay(r.Boundary)
	if e.Outside = r.Outside; r.Outside != nil {
		f.Outside = *r.Outside
	}
	out := Recommendation{
		SettingsUse: r.SettingsUse,

		Amounts: f,
		Grounds: Grounds{Basis: basis, Torch: r.Torch, Evidence: []Evidence{}},
		Article: []Rule{},
	}
	out.Subject, out.QuotaKind, out.Origin = r.Subject, proto.QuotaAllocator, proto.OriginMeasured
	out.SetSize(sizing.Size(e, cards.Card{}))
	return out.WithWarnings(nil)
}

// AmountsOf converts a measured or predicted memory need into Amounts, without adding safety margins.
func AmountsOf(b proto.Boundary) Amounts {
	a := Amounts{
		Boundary:  b.Boundary,
		Step:      proto.DefaultStep,
		FailBands: append([]proto.Band{}, b.FailBands...),
	}
	if b.NoRetry > 0 {
		a.NoRetry = &b.NoRetry
	}
	return a
}

// MostDriverReserve is the most GPU memory that a driver keeps for itself. nvidia-smi's total includes that memory, and
// torch's total does not. On an H200 it is 615 MiB.
const MostDriverReserve = proto.GiB

// DescribeChecks says how the memory was predicted for an input size that was never run: by a memory model, from the
// swept cells or by a formula. Whether that can be trusted is for the reasons to say.
func (r Recommendation) DescribeChecks() string {
	switch r.Basis {
	case BasisCoefficients:
		return "an upper bound from the cap formula"
	case BasisNeighbour:
		return "estimated from the swept cells"
	}
	if r.WarningList().Has(warning.SweepFailed) {
		return "predicted; no run of this size has finished"
	}
	if len(r.Drivers) > 1 { // it may have run under the others
		return "predicted; this size never ran under driver " + r.Driver
	}
	return "predicted; this size never ran"
}
