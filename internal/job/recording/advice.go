package recording

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Advice is what to set for future runs of the recorded job.
type Advice struct {
	// Result has the recommended cap, which is 0 if the recording shows none that is enough.
	sizing.Result
	// Evidence is what Result was sized from.
	Evidence sizing.Evidence `json:"-"`
	// AllocatorBoundary is what the margins are added to, if the question was about another kind of quota.
	AllocatorBoundary proto.Bytes `json:"allocator_boundary_bytes,omitempty"`
	// Steps is how many the Python stacks show; 0 if they do not.
	Steps int `json:"steps,omitempty"`
	// Warnings explain the fields below. Print them with the cap.
	Warnings []string `json:"warnings,omitempty"`
	// DryRunWarning is the one of them that says that the GPU was virtual, or "".
	DryRunWarning string  `json:"-"`
	Growth        *Growth `json:"growth,omitempty"`
	Spread        *Spread `json:"spread,omitempty"`
	// ColdCompile says that torch.compile compiled in this run, so later runs differ.
	ColdCompile bool `json:"cold_compile,omitempty"`
	// SizedFromCard says that the job seems to take a share of whatever GPU it gets.
	SizedFromCard bool `json:"sized_from_card,omitempty"`
	DryRun
	// Fit is set by Run.SizeFor.
	Fit
}

// CapCaveat says what the cap is limited to; empty if it is safe for later runs.
func (a *Advice) CapCaveat() string {
	switch {
	case a.ColdCompile || a.Growth != nil || a.EndsBeforeSettling():
		return "enough for this run only: see the warning"
	case a.MayMeetLargerStep():
		return "not safe for larger batches than were recorded: see the warning"
	case a.Spread != nil && a.Spread.Sorted:
		return "enough for these inputs only: see the warning"
	case len(a.Vouched) > 0:
		return "safe only if what you vouched for is true: see the warning"
	}
	return ""
}

// EndsBeforeSettling reports whether the recording ends before a whole training step ran beside the optimizer's state.
func (a *Advice) EndsBeforeSettling() bool {
	return slices.Contains(a.Warnings, tooFewStepsWarning) || slices.Contains(a.Warnings, neverSteppedWarning)
}

// MayMeetLargerStep reports whether a longer run probably has a step that the cap does not cover.
func (a *Advice) MayMeetLargerStep() bool { return a.Spread != nil && a.Spread.LargerStepChance > 0 }

func (r *Run) advise(res *Result, stop func() bool) (Advice, error) {
	if r.kind != proto.QuotaAllocator { // a cap limits the allocator, whatever was asked
		capped := *r
		capped.kind, capped.overhead = proto.QuotaAllocator, 0
		own, err := capped.FindBoundary(stop)
		if err != nil {
			return Advice{}, err
		}
		a, err := capped.advise(&own, stop)
		a.AllocatorBoundary = own.Least()
		return a, err
	}
	var a Advice
	switch {
	case res.Exact():
		a.Evidence = sizing.FromReplay(res.Boundary.Boundary)
	case res.Bounds.AtMost != nil:
		least := min(res.Bounds.AtLeast, *res.Bounds.AtMost)
		a.Evidence = sizing.Evidence{Boundary: least}.Cover(sizing.OtherRuns, *res.Bounds.AtMost, "the recording cannot be replayed as a whole, so the cap covers its upper bound")
	}
	a.Evidence.MeasuredOn = cards.Card{Name: r.Meta.Stack.GPU, Usable: r.Meta.DeviceTotal}
	if outside, known := r.Meta.OutsideAllocator(); known {
		a.Evidence.Outside = &outside
	}
	if len(r.events) > 0 {
		r.addWarnings(&a, res.Least(), stop)
	}
	if err := r.coverGuesses(&a, stop); err != nil {
		return a, err
	}
	if a.Evidence.Need() > 0 {
		a.Result = sizing.Size(a.Evidence, cards.Card{})
	}
	for res.SampledAbove > 0 && a.Cap > 0 && r.replayUnder(r.limit(a.Cap), stop).OOM { // a fail band that the search skipped
		a.Evidence = a.Evidence.Cover(sizing.FailBand, a.Cap, "")
		a.Result = sizing.Size(a.Evidence, cards.Card{})
	}
	r.markDryRun(&a)
	return a, checkStop(stop)
}

// addWarnings looks for the ways in which the next run can differ from this one.
func (r *Run) addWarnings(a *Advice, boundary proto.Bytes, stop func() bool) {
	h, steps := r.findSteps()
	a.Steps = steps
	if a.Growth = r.locateGrowth(h); a.Growth != nil {
		if room := r.Meta.DeviceTotal; room > 0 {
			outside, _ := r.Meta.OutsideAllocator()
			a.Growth.FullAtStep = int64(a.Growth.Steps) + int64(max(0, room-outside-boundary)/a.Growth.BytesPerStep)
		}
		a.Warnings = append(a.Warnings, a.Growth.String())
	}
	if a.Evidence.Need() > 0 {
		r.coverOtherOrders(a, h, boundary, stop)
	}
	if a.Spread != nil {
		if a.Spread.LargerStepChance > 0 {
			a.Warnings = append(a.Warnings, a.Spread.describeLargerStep())
		}
		if len(r.Guessed()) == 0 { // the text is about the cap, which an estimate lacks
			a.Warnings = append(a.Warnings, a.Spread.String())
		}
	}
	generates := func(op operation) bool { return op.stack != nil && op.stack.generates }
	if !slices.Contains(a.Warnings, generationWarning) && a.Evidence.Need() > 0 && len(r.Guessed()) == 0 && slices.ContainsFunc(h.ops, generates) {
		a.Warnings = append(a.Warnings, generationWarning)
	}
	if warning := r.describeSettling(h); warning != "" && a.Evidence.Need() > 0 {
		a.Warnings = append(a.Warnings, warning)
	}
	if a.ColdCompile = *r.hints.ColdCompile; a.ColdCompile {
		a.Warnings = append(a.Warnings, ColdCompileWarning)
	}
	if warning := r.describeCardSizing(h); warning != "" {
		a.SizedFromCard, a.Warnings = true, append(a.Warnings, warning)
	}
}
