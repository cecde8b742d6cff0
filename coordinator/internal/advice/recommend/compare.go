package recommend

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// Compare recommends memory limits for two jobs and computes the differences. Both must ask for the same kind of limit
// and the same origin of data (measured, simulated or imported). Every error is a *answer.Refusal.
func (s *Source) Compare(one, other answer.Question) (answer.SideBySide, error) {
	if one.Kind != other.Kind {
		return answer.SideBySide{}, answer.Refusef(answer.BadQuestion, "%s and %s quotas cannot be compared: ask both with the same quota_kind", one.Kind, other.Kind)
	}
	one = s.WithOrigin(one)
	other.Origin = cmp.Or(other.Origin, one.Origin)
	if one.Origin != other.Origin {
		return answer.SideBySide{}, answer.Refusef(answer.BadQuestion, "%s and %s numbers cannot be compared: ask for both with the same origin", one.Origin, other.Origin)
	}
	out := answer.SideBySide{Stamp: s.At}
	var err error
	if out.A, err = s.Recommend(one, models.Options{}); err != nil {
		return answer.SideBySide{}, err
	}
	if out.B, err = s.Recommend(other, models.Options{}); err != nil {
		return answer.SideBySide{}, err
	}
	out.Difference = out.B.Quota - out.A.Quota
	out.Survive = out.B.Boundary - out.A.Boundary
	if out.A.Outside > 0 && out.B.Outside > 0 {
		out.Outside = out.B.Outside - out.A.Outside
	}
	out.Terms = []answer.TermPair{}
	sides := [2]map[[2]string]sized{s.evaluateTerms(one), s.evaluateTerms(other)}
	for _, target := range []string{"allocated", "reserved", "process"} {
		for _, name := range []string{"weights", "context", "modules", "workspaces", "slack", "BL", "BL2", "BL3", "CL", "CL2"} {
			x, inA := sides[0][[2]string{target, name}]
			y, inB := sides[1][[2]string{target, name}]
			if inA && inB {
				out.Terms = append(out.Terms, answer.TermPair{Target: target, Name: name, A: x.value, B: y.value, Apart: x.hi < y.lo || y.hi < x.lo})
			}
		}
	}
	return out, nil
}

// sized is the value and confidence interval of one term of a memory formula, in bytes, at one length and batch size.
type sized struct{ value, lo, hi proto.Bytes }

// evaluateTerms evaluates each term of a job's newest fitted memory formulas at the job's length and batch size. The
// map's key is the kind of peak memory (allocated, reserved or process) and the name of the term.
func (s *Source) evaluateTerms(q answer.Question) map[[2]string]sized {
	oq, err := s.match(q)
	if err != nil || len(oq.main.Formulas()) == 0 {
		return nil
	}
	newest := slices.MaxFunc(oq.main.Formulas(), func(a, b boundary.Formula) int {
		return cmp.Compare(a.Fit.Index, b.Fit.Index)
	}).Fit
	out := map[[2]string]sized{}
	bytes := func(v float64) proto.Bytes { return proto.Bytes(min(v, fit.Saturated)) }
	for _, c := range oq.main.Formulas() {
		if _, err := c.Curve(); err != nil || c.Fit != newest {
			continue
		}
		for _, t := range c.Terms {
			x := fit.Variable(t.Name, q.SeqLen, q.Batch)
			if t.Value != 0 || t.Hi != 0 {
				out[[2]string{c.Target, t.Name}] = sized{bytes(t.Value * x), bytes(t.Lo * x), bytes(t.Hi * x)}
			}
		}
	}
	return out
}
