package evidence

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// capFormula is one piece of a group's cap formula, with what the fleet stored about its checks.
type capFormula struct {
	terms proto.Coefficients
	proto.LimitModel
	set *fittedSet
}

// decodeCaps returns the pieces of the cap formula in a set of coefficients.
func decodeCaps(set *fittedSet) (pieces []*capFormula) {
	for _, c := range set.Models {
		if c.Target == proto.TargetCap {
			pieces = append(pieces, &capFormula{c, c.LimitModel(), set})
		}
	}
	return pieces
}

// findFormula returns the piece of a cap formula that covers the question's size. If no piece does, it returns another
// piece of the group, which still says how the group was checked. It returns nil if the group has no cap formula.
func (in *query) findFormula() (other *capFormula) {
	for _, set := range in.rankSets() {
		for _, piece := range set.caps() {
			if piece.covers(in.q) {
				return piece
			}
			other = cmp.Or(other, piece)
		}
	}
	return other
}

// rankSets sorts the scope's sets of formulas: first those for the job's version of torch, then those from a sweep
// with the question's kind of quota, and then the newest.
func (in *query) rankSets() []*fittedSet {
	rank := func(set *fittedSet) (points int) {
		if in.usesTorch(set.Models[0].Group.Torch) {
			points += 2
		}
		if set.Key.QuotaKind == in.q.Kind {
			points++
		}
		return points
	}
	return slices.SortedStableFunc(slices.Values(in.scope.sets), func(a, b *fittedSet) int {
		return cmp.Or(rank(b)-rank(a), cmp.Compare(b.Index, a.Index))
	})
}

// usesTorch reports whether the job runs on this version of torch. A question that names none means the fleet's newest.
func (in *query) usesTorch(version string) bool {
	return isTorch(version, cmp.Or(in.q.Torch, in.scope.torch()))
}

// covers reports whether the piece holds for a question's size. A nil piece covers nothing.
func (c *capFormula) covers(q answer.Question) bool {
	return c != nil && c.terms.Domain.Contains(q.SeqLen, q.Batch)
}

func (c *capFormula) capAt(q answer.Question) proto.Bytes {
	return c.terms.Bytes(q.SeqLen, q.Batch).RoundUp(proto.DefaultStep)
}

// checks returns how the formula's group was tested at sizes outside its matrix. All counts are 0 if it never was.
func (c *capFormula) checks() *proto.Checked {
	if c == nil || c.Checked == nil {
		return &proto.Checked{}
	}
	return new(*c.Checked)
}

// useFormula takes the value of the group's cap formula as the boundary. That value already includes margins.
func useFormula(in *query) finding {
	c := in.formula
	if !c.covers(in.q) || in.q.LimitsProcess() && in.outside.recordings == 0 {
		return finding{}
	}
	f := newFinding(answer.BasisCoefficients, proto.Boundary{Boundary: c.capAt(in.q), BandsKnown: true})
	f.UpperBound, f.Torch, f.Domain, f.Checked = true, c.terms.Group.Torch, new(c.terms.Domain), c.checks()
	f.Evidence = []answer.Evidence{{What: "coefficients", Bytes: f.Survive, Index: c.set.Index, AgeSeconds: in.age(c.set.Fitted),
		Detail: fmt.Sprintf("revision %d of the cap formula, which includes its margins", c.set.Revision)}}
	if in.q.LimitsProcess() {
		f.Survive += in.outside.most + sizing.OutsidePyTorch.Fixed()
		f.Evidence = append(f.Evidence, citeOverhead(in))
	}
	if c.MissShare > 0 {
		f = f.withNote("the formula includes a margin of %.3g %%, because check runs of this job kept needing more than was predicted", 100*c.MissShare)
	}
	return f
}

// limitToFormula lowers the usual margins of an untested boundary until the cap is no higher than the group's
// cap formula, so that one fleet gives one answer. It keeps them if the formula lies below the boundary itself.
func limitToFormula(in *query, f finding, size sizing.Result) (finding, sizing.Result) {
	if !in.formula.covers(in.q) || !in.usesTorch(in.formula.terms.Group.Torch) || f.Basis == answer.BasisBoundary || f.isFormula() || in.q.Margin != nil {
		return f, size
	}
	// The formula is for the measured GPU and the recorded script, so margins for others come on top of it.
	limit := in.formula.capAt(in.q) + size.Margins.Total(sizing.OtherGPU, sizing.Workspaces, sizing.RealProteins, sizing.Residues)
	lowered, ok := size.Lower(size.Cap-limit, sizing.Script, sizing.Addresses, sizing.MissedChecks, sizing.FailedRun)
	if !ok {
		return f.withNote("the cap formula gives only %s for this size, which may be too low: use this answer, and sweep this size to correct the formula", limit), size
	}
	return f, lowered
}

// allowForMisses adds the margin of a job whose check runs kept needing more than was predicted.
// A size that was run itself does not need it, and the cap formula already includes it.
func allowForMisses(in *query, f finding, e sizing.Evidence) sizing.Evidence {
	wasRun := slices.ContainsFunc(in.here, func(r *registry.Record) bool { return r.Recording() != nil || isTested(r) })
	if in.formula == nil || f.isFormula() || wasRun && f.stream == nil {
		return e
	}
	return e.Add(sizing.MissedChecks, proto.Bytes(in.formula.MissShare*float64(f.Survive)).RoundUp(f.Step), "")
}
