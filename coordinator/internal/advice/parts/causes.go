package parts

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostNamedWorkloads is how many of the fleet's workloads a refusal lists.
const mostNamedWorkloads = 12

// NameCause returns a better refusal than that of Match, if there is one. Match sees only the results of one origin,
// which need not be the user's choice, and it takes a job's variables and chunk size together.
func (f *Fleet) NameCause(q answer.Question, refusal error) error {
	if !answer.IsRefusal(refusal, answer.NotCovered) {
		return refusal
	}
	why := ""
	if len(f.Tables(q.Origin, q.Workload)) == 0 {
		why = f.describeOtherOrigins(q)
	} else {
		why = f.describeUnsweptVariables(q)
	}
	if why == "" {
		return refusal
	}
	return answer.Refusef(answer.NotCovered, "%s", why)
}

// describeOtherOrigins is for a workload without results of the question's origin. It says that the workload's first
// sweep is of another origin, or which workloads the fleet has instead. It is empty if other origins add nothing.
func (f *Fleet) describeOtherOrigins(q answer.Question) string {
	workloads := f.ListWorkloads()
	if origins := workloads[q.Workload]; len(origins) > 0 {
		hasResult := func(origin proto.Origin) bool {
			return slices.ContainsFunc(f.Tables(origin, q.Workload), (*facts.Table).IsSettled)
		}
		if slices.ContainsFunc(origins, hasResult) {
			return ""
		}
		origin := slices.Min(origins)
		isInWork := slices.ContainsFunc(f.Tables(origin, q.Workload), func(t *facts.Table) bool { return t.IsInWork })
		return wording.NoResult(origin, q.Workload, isInWork)
	}
	var names []string
	hasOtherOrigin := false
	for _, name := range slices.Sorted(maps.Keys(workloads)) {
		if !slices.Contains(workloads[name], q.Origin) {
			name += fmt.Sprintf(" (%s)", slices.Min(workloads[name]))
			hasOtherOrigin = true
		}
		names = append(names, name)
	}
	if !hasOtherOrigin {
		return ""
	}
	return fmt.Sprintf("the fleet has not swept workload %s; submit a matrix for it, or name one that it has: %s",
		q.Workload, lists.JoinFirst(names, mostNamedWorkloads))
}

// describeUnsweptVariables blames the job's variables if the fleet would have results without them, or returns "".
func (f *Fleet) describeUnsweptVariables(q answer.Question) string {
	variables := proto.Cell{Env: q.Env}.ProgramEnv()
	if len(variables) == 0 {
		return ""
	}
	q.Env = maps.Clone(q.Env)
	maps.DeleteFunc(q.Env, func(name, _ string) bool {
		_, isVariable := variables[name]
		return isVariable
	})
	if _, err := f.Match(q); answer.IsRefusal(err, answer.NotCovered) {
		return ""
	}
	return fmt.Sprintf("no %s sweep has run workload %s with %s; add that to a matrix's env, "+
		"or leave out the variables that do not change its memory", q.Origin, q.Workload, proto.EnvString(variables))
}
