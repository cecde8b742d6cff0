package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// formula is a stored formula for one target and one range of input sizes. Its functions decode it on first use.
type formula struct {
	proto.Coefficients
	set *registry.CoefficientSet
	// curve is for a formula of peak memory. limit is for a formula of the cap, and says how real runs checked it.
	curve func() (fit.Model, error)
	limit func() proto.LimitModel
}

func formulasOf(set *registry.CoefficientSet) (formulas []*formula) {
	for _, c := range set.Models {
		formulas = append(formulas, &formula{c, set, sync.OnceValues(func() (fit.Model, error) { return ModelOf(c) }), sync.OnceValue(c.LimitModel)})
	}
	return formulas
}

// findFormula returns the memory limit formula whose range includes the job's input size. Failing that, it returns the
// job's formula for another range, which still holds the results of check runs, or nil if there is none.
func (in *query) findFormula() *formula {
	caps := in.rankFormulas(proto.TargetCap)
	if len(caps) == 0 {
		return nil
	}
	return caps[max(0, slices.IndexFunc(caps, func(c *formula) bool { return c.covers(in.q) }))]
}

// rankFormulas returns the job's formulas for a target by preference: those for the job's torch version first, then
// those for the requested kind of memory limit, and then the newest.
func (in *query) rankFormulas(target string) []*formula {
	rank := func(c *formula) (points int) {
		if in.usesTorch(c.Group.Torch) {
			points += 2
		}
		if c.set.Key.QuotaKind == in.q.Kind {
			points++
		}
		return points
	}
	found := slices.DeleteFunc(slices.Clone(in.scope.formulas), func(c *formula) bool { return c.Target != target })
	slices.SortStableFunc(found, func(a, b *formula) int { return cmp.Or(rank(b)-rank(a), cmp.Compare(b.set.Index, a.set.Index)) })
	return found
}

// usesTorch reports whether the job runs on the given torch version. By default, it runs on that of the newest run.
func (in *query) usesTorch(version string) bool {
	return isTorch(version, cmp.Or(in.q.Torch, in.scope.torch()))
}

// covers reports whether the formula is valid for the job's length and batch size. A nil formula is valid for none.
func (c *formula) covers(q answer.Question) bool {
	return c != nil && c.Domain.Contains(q.SeqLen, q.Batch)
}

func (c *formula) capAt(q answer.Question) proto.Bytes {
	return c.Bytes(q.SeqLen, q.Batch).RoundUp(proto.DefaultStep)
}

// checks returns the counts of real runs that tested the formula at new input sizes. They are 0 if it is untested.
func (c *formula) checks() *proto.Checked {
	if c == nil || c.limit().Checked == nil {
		return &proto.Checked{}
	}
	return new(*c.limit().Checked)
}

// useFormula takes the job's memory need from the fleet's memory limit formula, which already includes safety margins.
func useFormula(in *query) finding {
	c := in.formula
	if !c.covers(in.q) || in.q.LimitsProcess() && in.outside.recordings == 0 {
		return finding{}
	}
	f := newFinding(answer.BasisCoefficients, proto.Boundary{Boundary: c.capAt(in.q), BandsKnown: true})
	f.UpperBound, f.Torch, f.Domain, f.Checked = true, c.Group.Torch, new(c.Domain), c.checks()
	f.Evidence = []answer.Evidence{{What: "coefficients", Bytes: f.Survive, Index: c.set.Index, AgeSeconds: in.age(c.set.Fitted),
		Detail: fmt.Sprintf("revision %d of the cap formula, which includes its margins", c.set.Revision)}}
	if in.q.LimitsProcess() {
		f.Survive += in.outside.most + sizing.OutsidePyTorch.Fixed()
		f.Evidence = append(f.Evidence, citeOverhead(in))
	}
	if share := c.limit().MissShare; share > 0 {
		f = f.withNote("the formula includes a margin of %.3g %%, because check runs of this job kept needing more than was predicted", 100*share)
	}
	return f
}

// limitToFormula reduces the safety margins of a predicted memory limit until it is no higher than the fleet's
// published formula gives, so that the two agree. If reducing the margins is not enough, it keeps them and warns.
func limitToFormula(in *query, f finding, size sizing.Result) (finding, sizing.Result) {
	if !in.formula.covers(in.q) || !in.usesTorch(in.formula.Group.Torch) || f.Basis == answer.BasisBoundary || f.isFormula() || in.q.Margin != nil {
		return f, size
	}
	// The formula holds for the measured GPU and script, so the margins for another GPU or script are added to it.
	limit := in.formula.capAt(in.q) + size.Margins.Total(sizing.OtherGPU, sizing.Workspaces, sizing.OtherInputs)
	lowered, ok := size.Lower(size.Cap-limit, sizing.Script, sizing.Addresses, sizing.FailedRun)
	if !ok {
		return f.withNote("the cap formula gives only %s for this size, which may be too low: use this answer, and sweep this size to correct the formula", limit), size
	}
	return f, lowered
}

// allowForMisses adds a safety margin if real runs of the job kept needing more memory than predicted. It adds none for
// an input size that was itself run, or for a limit from the formula, which includes that margin.
func allowForMisses(in *query, f finding, e sizing.Evidence) sizing.Evidence {
	wasRun := slices.ContainsFunc(in.here, func(r *registry.Record) bool { return r.Recording() != nil || isTested(r) })
	if in.formula == nil || f.isFormula() || wasRun && f.stream == nil {
		return e
	}
	return e.Add(sizing.FailedRun, proto.Bytes(in.formula.limit().MissShare*float64(f.Survive)).RoundUp(f.Step), "check runs of this job kept needing more than was predicted")
}
