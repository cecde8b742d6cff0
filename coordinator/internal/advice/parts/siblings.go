package parts

import (
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// RefuseSiblings refuses a request that got one variant of a workload, while its parameters also match another that
// was first swept together with it. That one may need more, and may lack results only because it is too large or its
// turn has not come. It returns nil if there is none.
func (f *Fleet) RefuseSiblings(origin proto.Origin, chosen proto.Workload, asked map[string]string) error {
	// The values of upper limits need not be named.
	limits := f.UpperLimits(origin, chosen.Name)
	chosen = limits.Strip(chosen)
	asked = limits.Omit(asked)

	matches := func(w proto.Workload) bool { return esmfold.HasParams(w, asked) }
	isChosen := func(t *facts.Table) bool { return limits.Strip(workloadOf(t)).CompareVariants(chosen) == 0 }
	tables := f.Tables(origin, chosen.Name)
	if !slices.ContainsFunc(tables, func(t *facts.Table) bool { return matches(workloadOf(t)) && !isChosen(t) }) {
		return nil
	}
	first := uint64(math.MaxUint64)
	for _, t := range lists.Keep(tables, isChosen) {
		first = min(first, f.FirstAsked(t))
	}
	siblings := lists.Map(lists.Keep(f.ListSweptAt(first), matches), limits.Strip)
	if variant.NamesAmong(siblings).SetsNone(chosen) {
		return nil
	}
	return refuseVariants(chosen.Name, nameVariants(siblings))
}

// nameVariants returns the parameters that select each variant among some workloads.
func nameVariants(workloads []proto.Workload) []string {
	workloads = slices.SortedFunc(slices.Values(workloads), proto.Workload.CompareVariants)
	return slices.Compact(lists.Map(workloads, variant.NamesAmong(workloads).Name))
}

func refuseVariants(workload string, names []string) error {
	const mostNamed = 12
	if len(names) > mostNamed {
		names = append(names[:mostNamed:mostNamed], "and more")
	}
	refusal := answer.Refusef(answer.Ambiguous, "several variants of workload %s are known (%s)",
		workload, strings.Join(names, "; "))
	return answer.WithWaysOut(refusal, answer.WayOut{Advice: "name one with", Parameter: "param"})
}
