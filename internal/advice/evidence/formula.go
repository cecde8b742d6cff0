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

// findFormula returns the job's cap formula for its size, or nil.
func (in *query) findFormula() *formula {
	for _, c := range in.rankFormulas(proto.TargetCap) {
		if c.Domain.Contains(in.q.SeqLen, in.q.Batch) {
			return c
		}
	}
	return nil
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
	return answer.IsVersion(version, cmp.Or(in.q.Torch, in.scope.torch()))
}

// useStoredFormula takes the job's cap from a formula whose cells and models are not at hand, as after an import.
func useStoredFormula(in *query) finding {
	c := in.findFormula()
	if c == nil || in.q.LimitsProcess() && in.outside.recordings == 0 {
		return finding{}
	}
	f := newFinding(answer.BasisCoefficients, proto.Boundary{Boundary: c.Bytes(in.q.SeqLen, in.q.Batch), BandsKnown: true})
	f.UpperBound, f.Torch, f.Domain, f.Checked = true, c.Group.Torch, new(c.Domain), new(*cmp.Or(c.limit().Checked, &proto.Checked{}))
	f.allowances.Kind = sizing.Bound
	f.Evidence = []answer.Evidence{{What: "coefficients", Bytes: f.Boundary.RoundUp(f.Step), Index: c.set.Index, AgeSeconds: in.age(c.set.Fitted),
		Detail: fmt.Sprintf("revision %d of the cap formula, which includes its margins", c.set.Revision)}}
	if in.q.LimitsProcess() {
		f.Boundary += in.outside.most + sizing.OutsidePyTorch.Fixed()
		f.Evidence = append(f.Evidence, citeOverhead(in))
	}
	return f
}

// compareWithFormula adds the counts of check runs to a fleet's prediction or estimate, and a warning if the
// published formula is lower than its boundary.
func compareWithFormula(in *query, f finding) finding {
	if in.scope.model != nil || f.Basis != answer.BasisProgram && f.Basis != answer.BasisNeighbour {
		return f
	}
	f.Checked = countChecks(in.scope.learned.checks(), proto.Domain{})
	c := in.findFormula()
	if f.Checked.Passed() && in.isUntested(c) {
		f.Checked = &proto.Checked{Verdict: proto.CheckUntested}
	}
	if c == nil || !in.usesTorch(c.Group.Torch) {
		return f
	}
	f.Domain, f.Checked.Replays = cmp.Or(f.Domain, new(c.Domain)), cmp.Or(c.limit().Checked, &proto.Checked{}).Replays
	if limit := c.Bytes(in.q.SeqLen, in.q.Batch); limit < f.Boundary && !in.q.LimitsProcess() {
		return f.withNote("the cap formula gives only %s for this size, which may be too low: use this answer, and sweep this size to correct the formula", limit.RoundUp(f.Step))
	}
	return f
}

// isUntested reports whether the job's check runs were made for other sizes than the one asked about. c is the cap
// formula for that size, or nil.
func (in *query) isUntested(c *formula) bool {
	if c == nil {
		return len(in.rankFormulas(proto.TargetCap)) > 0
	}
	checked := c.limit().Checked
	return checked != nil && checked.Verdict == proto.CheckUntested
}
