// Package raises turns a boundary into a quota. It applies one list of raises in order, and none of them lowers
// anything.
//
// A quota gets all of them. A check run gets those up to OtherCard, since it tests the results as they were measured.
// A fit gets those up to Margins. When a formula is served, package lift uses this package's FindGPUChange and
// FindDriverChange for the last two, since they read no traces.
//
// To add a raise, write a function and give it a Step. A new margin is instead a rule in package sizing, which
// reads the evidence that package boundary describes. Fits include it, and store it with their needs.
package raises

import (
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Step is the place of one raise in the list.
type Step int

// The raises, in their order.
const (
	// Runs covers every run of the size, and the excess of runs around it.
	Runs Step = iota
	// Scripts covers other ways of calling a built-in workload.
	Scripts
	// Margins adds those for the kind of evidence, and so finds the cap and the reserve.
	Margins
	// OtherCard adds the larger CUDA context of another GPU model.
	OtherCard
	// TodaysGPUs adds what the GPUs need more than they did when the job was measured.
	TodaysGPUs
	// StandIn adds the change from the driver of the results to that of the part.
	StandIn
)

var raises = [...]func(Input, boundary.Finding) boundary.Finding{
	Runs:       runs,
	Scripts:    scripts,
	Margins:    margins,
	OtherCard:  otherCard,
	TodaysGPUs: todaysGPUs,
	StandIn:    standIn,
}

// Input is what a raise may read.
type Input struct {
	*boundary.Query
	// Part is what the answer is for. Only StandIn needs it.
	Part parts.Part
}

// Apply applies the raises from one step to another.
func Apply(in Input, f boundary.Finding, first, last Step) boundary.Finding {
	for _, raise := range raises[first : last+1] {
		f = raise(in, f)
	}
	return f
}

// Find returns a size's boundary with the raises up to one step. The error is a *answer.Refusal.
func Find(in Input, last Step) (boundary.Finding, error) {
	f, err := boundary.Find(in.Query)
	if err != nil {
		return f, err
	}
	return Apply(in, f, Runs, last), nil
}

// margins also fills in what the job is, since the later raises need its kind of quota.
func margins(in Input, f boundary.Finding) boundary.Finding {
	f.Asked = answer.Asked{
		Subject:   in.Subject(),
		SeqLen:    in.SeqLen,
		Batch:     in.Batch,
		QuotaKind: in.Kind,
		Origin:    in.Origin,
	}
	f.Outside = in.Outside.Most
	f.CardTotal = in.Card.Usable
	f.CardName = in.Card.Name
	size := sizing.Size(in.Describe(f), in.Card.Asked)
	// The usual margins cover every release of torch. Those that the user gives in their place may not.
	isForAnyTorch := in.BuiltIn != nil && in.Torch == ""
	if isForAnyTorch && in.Margin() != nil && f.CellID != "" {
		const why = "another release of torch needs more; name yours with --torch"
		size = size.RaiseTo(sizing.OtherVersion, boundary.ReplayBuiltIn(in.Query).Boundary, why)
	}
	return f.WithSize(size)
}

// otherCard leaves the cap as it is.
func otherCard(in Input, f boundary.Finding) boundary.Finding {
	borrower := in.Borrowed
	if in.Card.IsBorrowed && !in.IsOtherModel {
		borrower = strings.TrimSpace(in.Card.Name + " " + in.Borrowed)
	}
	if borrower != "" {
		f = f.Warn(wording.OtherCard(borrower))
	}
	extra := sizing.ExtraContext(in.MeasuredCard(), in.Card.Asked).RoundUp(f.Step)
	if in.Outside.IsKnown() {
		f.Outside += extra
	}
	if f.Reserve > 0 {
		f.Reserve += extra
	}
	if in.LimitsProcess() {
		f = f.Shift(extra)
		f.Quota += extra
	}
	return f
}

// add returns a finding with more memory inside and outside the allocator, once its margins are known.
func add(f boundary.Finding, inside, outside proto.Bytes, why string) boundary.Finding {
	more := inside
	if f.QuotaKind != proto.QuotaAllocator {
		more += outside
	}
	if f.NoRetry != nil {
		f.NoRetry = new(*f.NoRetry + more)
	}
	if f.Reserve > 0 {
		f.Outside += outside
	}
	return f.WithSize(sizing.Sum(f.SizingEvidence(), sizing.Margins(f.Margins).With(sizing.OtherVersion, more, why)))
}
