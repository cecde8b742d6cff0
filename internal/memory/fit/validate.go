package fit

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// ErrBadModel is returned for a model that nothing can be asked of.
var ErrBadModel = errors.New("the fitted formula is invalid")

// maxAxis is the largest length or batch of a fit, and maxDOF a number of runs that none comes near to.
const maxAxis, maxDOF = proto.MaxSeqLen, 1_000_000

// termNames are the terms that a model may have; see Variable.
var termNames = []string{"weights", "context", "modules", "workspaces", "slack", "BL", "BL2", "BL3", "CL", "CL2"}

// Validate says what is wrong with a model that came from outside; nil for one
// that Predict and QuotaFor can answer from. The error satisfies ErrBadModel.
func (m Model) Validate() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrBadModel, fmt.Sprintf(format, args...))
	}
	if !slices.Contains([]Target{Allocated, Reserved, Process}, m.Target) {
		return bad("target %.80q is not one of allocated, reserved, process", m.Target)
	}
	for name, r := range map[string][2]int{"lengths": m.Domain.SeqLen, "batches": m.Domain.Batch} {
		if r[0] < 1 || r[1] < r[0] || r[1] > maxAxis {
			return bad("it covers %s %d to %d, but the range must be within 1 to %d", name, r[0], r[1], maxAxis)
		}
	}
	if m.Confidence != 0 && !(m.Confidence >= 0.5 && m.Confidence <= 0.999) {
		return bad("confidence %v is not between 0.5 and 0.999", m.Confidence)
	}
	unlisted := m.unlistedExcess()
	if !amounts(m.ResidualMaxRel, m.RunToRun, m.OutsideRel, unlisted.Inside, unlisted.Outside) {
		return bad("an error estimate is negative or not a number")
	}
	if len(m.Terms) == 0 {
		return bad("it has no terms")
	}
	if why := badTerms(m.Terms); why != "" {
		return bad("%s", why)
	}
	for _, w := range slices.Concat(m.Measured, m.Others) {
		if w.SeqLen < 1 || w.SeqLen > maxAxis || w.Batch < 1 || w.Batch > maxAxis || w.Lo < 0 || w.Hi < w.Lo || w.Hi > Saturated {
			return bad("it has an invalid peak of %d to %d bytes at length %d and batch %d", w.Lo, w.Hi, w.SeqLen, w.Batch)
		}
	}
	for i, c := range m.Components {
		if why := c.wrong(); why != "" {
			return bad("component %d: %s", i+1, why)
		}
	}
	return nil
}

// amounts reports whether all are finite and at least 0.
func amounts(values ...float64) bool {
	return !slices.ContainsFunc(values, func(v float64) bool { return !(v >= 0 && v <= math.MaxFloat64) })
}

func badTerms(terms []Term) string {
	seen := map[string]bool{}
	for _, t := range terms {
		switch {
		case !slices.Contains(termNames, t.Name):
			return fmt.Sprintf("it has the unknown term %.80q", t.Name)
		case seen[t.Name]:
			return fmt.Sprintf("the term %s appears twice", t.Name)
		case !amounts(t.Lo, t.Value, t.Hi) || t.Lo > t.Value || t.Value > t.Hi:
			return fmt.Sprintf("the term %s is %v, within %v to %v, but must satisfy 0 <= lo <= value <= hi", t.Name, t.Value, t.Lo, t.Hi)
		}
		seen[t.Name] = true
	}
	return ""
}

// wrong says why a component cannot be added up; empty for nothing.
func (c Component) wrong() string {
	if why := badTerms(c.Fixed); why != "" {
		return why
	}
	if len(c.Sets) == 0 {
		return "it has no sets of terms"
	}
	for i, s := range c.Sets {
		if why := s.wrong(); why != "" {
			return fmt.Sprintf("set %d: %s", i+1, why)
		}
	}
	for _, w := range c.Noise {
		if !amounts(w.Rel, w.Bytes, w.Unseen) || w.DOF < 1 || w.DOF > maxDOF {
			return "its estimate of measurement noise is negative, not a number, or has no degrees of freedom"
		}
	}
	return ""
}

func (s Set) wrong() string {
	if len(s.Values) != len(s.Names) || len(s.Cov) != len(s.Names) {
		return fmt.Sprintf("it has %d names, %d values and %d rows of covariance, but these counts must be equal", len(s.Names), len(s.Values), len(s.Cov))
	}
	for i, name := range s.Names {
		switch {
		case !slices.Contains(termNames, name):
			return fmt.Sprintf("it has the unknown term %.80q", name)
		case slices.Contains(s.Names[:i], name):
			return fmt.Sprintf("the term %s appears twice", name)
		case len(s.Cov[i]) != len(s.Names):
			return fmt.Sprintf("row %d of its covariance has %d columns, and there are %d names", i+1, len(s.Cov[i]), len(s.Names))
		case !amounts(s.Values[i], s.Cov[i][i]):
			return fmt.Sprintf("the value or variance of %s is negative or not a number", name)
		case slices.ContainsFunc(s.Cov[i], func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) }):
			return fmt.Sprintf("row %d of its covariance has a value that is not a number", i+1)
		}
	}
	if why := notCovariance(s.Names, s.Cov); why != "" {
		return why
	}
	if !amounts(s.Sigma, s.Floor) || s.DOF < 0 || s.DOF > maxDOF {
		return "its error or degrees of freedom are negative, or not a number"
	}
	return ""
}
