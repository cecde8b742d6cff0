package parts

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// LimitChoice is one set of values for a workload's upper limits, whose results may answer a question.
type LimitChoice struct {
	Values map[string]int
	// IsListed says that a matrix lists these values. Otherwise they were measured only at single sizes.
	IsListed bool

	hasFormulas bool
}

// ListLimitChoices returns those for a question, in the order of variant.Limits.Choose. It is empty if the workload has
// no upper limits, or if the question asks for more than was measured.
func (f *Fleet) ListLimitChoices(q answer.Question) []LimitChoice {
	limits := f.UpperLimits(q.Origin, q.Workload)
	if len(limits.Names) == 0 || q.ExactParams {
		return nil
	}

	tables := f.listTablesOfAnyLimit(q, limits)
	return lists.Map(limits.Choose(q.Params, lists.Map(tables, workloadOf)), func(w proto.Workload) LimitChoice {
		hasFormulas := func(t *facts.Table) bool { return t.HasFormulas() && workloadOf(t).CompareVariants(w) == 0 }
		return LimitChoice{
			Values:      limits.Read(w.Params),
			IsListed:    !limits.IsUnlisted(w),
			hasFormulas: slices.ContainsFunc(tables, hasFormulas),
		}
	})
}

// listTablesOfAnyLimit returns the tables that a question means under any driver, whatever their upper limits are.
// Those that still wait for their first result count too.
func (f *Fleet) listTablesOfAnyLimit(q answer.Question, limits variant.Limits) []*facts.Table {
	q.Params = f.SpellAsSwept(q.Workload, limits.Omit(q.Params))
	q.Driver = ""
	all := lists.Keep(f.Tables(q.Origin, q.Workload), func(t *facts.Table) bool { return t.CanAnswer() || t.IsInWork })

	tables, err := f.narrow(all, q)
	if err != nil { // the question will be refused for its GPU or its settings, and not for a limit
		tables, _ = keepParams(all, q) //nolint:errcheck // Match gives this refusal again
	}
	stripped := func(t *facts.Table) proto.Workload { return limits.Strip(workloadOf(t)) }
	first, _ := variant.KeepFirst(tables, stripped, f.FirstAsked)
	slices.SortFunc(first, func(a, b *facts.Table) int { return workloadOf(a).CompareVariants(workloadOf(b)) })
	return first
}

// RaiseLimits returns a question's parameters with the values of the upper limits whose results answer it. Unless the
// question chooses them, they are the smallest listed ones that have formulas.
func (f *Fleet) RaiseLimits(q answer.Question) map[string]string {
	if q.SweptLimits != nil {
		return variant.WithValues(q.Params, q.SweptLimits)
	}

	listed := lists.Keep(f.ListLimitChoices(q), func(c LimitChoice) bool { return c.IsListed })
	if len(listed) == 0 {
		return q.Params
	}
	best := max(0, slices.IndexFunc(listed, func(c LimitChoice) bool { return c.hasFormulas }))
	return variant.WithValues(q.Params, listed[best].Values)
}
