package sizing

import (
	"math"

	"github.com/oomfleet/oomfleet/proto"
)

// Kind says how a boundary is known, and so which margins it gets. Up to Estimated, a later kind is less certain.
type Kind int

// The kinds of evidence. Kinds gives their margins.
const (
	Measured Kind = iota
	Confirmed
	Predicted
	Smooth
	Sampled
	Approximate
	Sparse
	Estimated
	Bound
)

// Allowance is the margins of one kind of evidence.
type Allowance struct {
	Name string
	// Script and Addresses say whether those rules apply.
	Script, Addresses bool
	// The margin for fragmentation is the larger of these shares of the boundary, and of its part that grows with the input.
	OfBoundary, OfGrowing float64
	// Meaning says which sizes have this kind.
	Meaning string
}

// Kinds returns the margins of each kind of evidence, indexed by Kind. Quotas, formulas and check runs all use it.
//
// The shares come from replays of every size of a job: lengths of ESMFold needed up to 4.5 % more than their
// neighbours, and a small GPT lost nearly half of its growing memory to fragmentation.
func Kinds() []Allowance {
	const confirmedMeaning = "test runs confirmed a small job's model, and addresses do not matter to its torch"
	const sparseMeaning = "few sizes were replayed, single ones stand out, or a jump or an epoch's end is guessed"
	return []Allowance{
		Measured:  {"measured", true, false, 0, 0, "the size was run or recorded"},
		Confirmed: {"confirmed", true, false, 0.02, 0, confirmedMeaning},
		Predicted: {"predicted", true, true, 0, 0, "a trusted memory model was replayed at the size"},
		Smooth:    {"smooth", true, true, 0.007, 0, "nearby sizes were replayed, and memory grows smoothly"},
		Sampled:   {"sampled", true, true, 0.025, 0, "the formula covers the worst of hundreds of sizes, and none of them stands out"},
		Approximate: {"approximate", true, true, 0.05, 0,
			"only nearby sizes are known, or the model is inexact or untested here"},
		Sparse:    {"sparse", true, true, 0.05, 0.25, sparseMeaning},
		Estimated: {"estimated", true, true, 0.05, 0.5, "no memory model covers the size"},
		Bound:     {"bound", false, false, 0, 0, "a stored formula or a fitted curve, which includes its own risk"},
	}
}

var allowances = Kinds()

// KindOfConfirmed returns the kind of a prediction that check runs have confirmed, and that no address can change.
// Its margin is a share of the boundary, as far as that is less than the margin for addresses.
func KindOfConfirmed(boundary proto.Bytes) Kind {
	if allowances[Confirmed].OfBoundary*float64(boundary) < float64(Addresses.Fixed()) {
		return Confirmed
	}
	return Predicted
}

// listKindMargins returns the margins for a boundary's kind of evidence, and for runs that missed. own is the allocator's need.
func (e Evidence) listKindMargins(own proto.Bytes) (margins Margins) {
	a := allowances[e.Kind]
	share := func(part float64, of proto.Bytes) proto.Bytes {
		return proto.Bytes(math.Ceil(part * float64(of))).RoundUp(e.step())
	}
	if a.Addresses {
		margins = margins.With(Addresses, Addresses.Fixed(), "")
	}
	fragmentation := max(share(a.OfBoundary, own), share(a.OfGrowing, max(0, own-e.Fixed)))
	meaning := a.Meaning
	if e.ForGuesses > fragmentation {
		fragmentation = e.ForGuesses.RoundUp(e.step())
		meaning = "the sizes of some tensors or workspaces are guessed"
	}
	margins = margins.With(Fragmentation, fragmentation, "fragmentation may take more: "+meaning)
	return margins.With(FailedRun, share(e.Missed, own+fragmentation),
		"test runs of this job needed more than was predicted")
}
