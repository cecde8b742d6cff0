package boundary

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Formula is one stored formula, for one target and domain.
type Formula struct {
	*proto.Coefficients
	Fit *facts.Fit
	// Curve decodes a formula for a peak.
	Curve func() (fit.Model, error)
}

// Formulas returns those that were fitted to runs with exactly the job's variables.
func (finder *Finder) Formulas() []Formula { return finder.formulas() }

func (finder *Finder) listFormulas() (formulas []Formula) {
	for _, fitted := range finder.Fits() {
		items := fitted.Items()
		for i := range items {
			formulas = append(formulas, Formula{&items[i], fitted, fitted.Curve[i]})
		}
	}
	return formulas
}

// rankFormulas returns the job's formulas for a target: those for its torch first, then those for its kind of quota,
// and then the newest.
func (finder *Finder) rankFormulas(target string) []Formula {
	rank := func(c Formula) (points int) {
		if finder.UsesTorch(c.Group.Torch) {
			points += 2
		}
		if c.Fit.Key.QuotaKind == finder.Kind {
			points++
		}
		return points
	}
	found := lists.Keep(finder.Formulas(), func(c Formula) bool { return c.Target == target })
	slices.SortStableFunc(found, func(a, b Formula) int {
		return cmp.Or(rank(b)-rank(a), cmp.Compare(b.Fit.Index, a.Fit.Index))
	})
	return found
}

// ListCapFormulas returns the job's cap formulas for the query's size, the best first.
func (q *Query) ListCapFormulas() []Formula {
	hasSize := func(c Formula) bool { return c.Domain.Contains(q.SeqLen, q.Batch) }
	return lists.Keep(q.rankFormulas(proto.TargetCap), hasSize)
}

// FindCapFormula returns the first of those.
func (q *Query) FindCapFormula() (_ Formula, isFound bool) {
	formulas := q.ListCapFormulas()
	if len(formulas) == 0 {
		return Formula{}, false
	}
	return formulas[0], true
}

// QuotaFrom returns what a cap formula gives for the query's size, under the job's kind of quota.
func (q *Query) QuotaFrom(c Formula) proto.Bytes {
	quota := c.Bytes(q.SeqLen, q.Batch) + q.NoiseBeyond(c.Fit)
	if q.LimitsProcess() {
		quota += q.Outside.Most + sizing.OutsidePyTorch.Fixed()
	}
	return quota
}

// FindPeakFormula returns the job's best fitted curve: that of the whole process if its quota counts that, and
// otherwise that of PyTorch's reserved memory.
func (finder *Finder) FindPeakFormula() (_ Formula, isFound bool) {
	target := fit.Reserved
	if finder.LimitsProcess() {
		target = fit.Process
	}
	ranked := finder.rankFormulas(string(target))
	if len(ranked) == 0 {
		return Formula{}, false
	}
	return ranked[0], true
}

// storedFormula takes the cap from a formula whose cells and memory models are not at hand, as after an import.
func storedFormula(q *Query) Finding {
	c, isFound := q.FindCapFormula()
	if !isFound {
		return Finding{}
	}
	return q.useFormula(c)
}

// FormulaBeforeGrowth takes the cap from the last formula of a job that has grown since, while its old and new runs lie
// side by side. Package raises adds the growth.
func FormulaBeforeGrowth(q *Query) Finding {
	before := q.fitBeforeGrowth()
	if before == nil {
		return Finding{}
	}
	items := before.Items()
	for i, c := range items {
		if c.Target == proto.TargetCap && c.Domain.Contains(q.SeqLen, q.Batch) {
			return q.useFormula(Formula{Coefficients: &items[i], Fit: before})
		}
	}
	return Finding{}
}

func (q *Query) useFormula(c Formula) Finding {
	if q.LimitsProcess() && !q.Outside.IsKnown() {
		return Finding{}
	}
	f := q.citeFormula(c, c.Bytes(q.SeqLen, q.Batch)+q.NoiseBeyond(c.Fit))
	f.UpperBound = true
	f.Allowances.Kind = sizing.Bound
	f.Checked = c.Checked
	f.Evidence[0].Detail = fmt.Sprintf("revision %d of the cap formula, which includes its margins",
		c.Fit.Revision)
	if q.LimitsProcess() {
		f.Boundary = q.QuotaFrom(c)
		f.Evidence = append(f.Evidence, q.citeOutside())
	}
	return f
}

func (q *Query) citeFormula(c Formula, bytes proto.Bytes) Finding {
	f := NewFinding(answer.BasisCoefficients, proto.Boundary{Boundary: bytes, BandsKnown: true})
	f.Torch = cmp.Or(c.Group.Torch, q.MeasuredTorch)
	f.Domain = new(c.Domain)
	f.Evidence = []answer.Evidence{{
		What:       "coefficients",
		Bytes:      bytes.RoundUp(f.Step),
		Index:      c.Fit.Index,
		AgeSeconds: facts.Age(c.Fit.Fitted, q.Now),
	}}
	return f
}
