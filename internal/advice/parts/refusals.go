package parts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// The refusals for a question that matches no results, or those of several jobs.

func (f *Fleet) refuseWorkload(q answer.Question) error {
	others := lists.Keep(f.AllTables(q.Origin), (*facts.Table).CanAnswer)
	if len(others) == 0 {
		return answer.Refusef(answer.NotCovered, "no %s sweep has run: submit a matrix first%s",
			q.Origin, f.Elsewhere(q))
	}
	names := listSettled(others, func(t *facts.Table) string { return t.Group.Workload.Name })
	return answer.Refusef(answer.NotCovered, "no %s sweep covers workload %s; workloads covered: %s%s",
		q.Origin, q.Workload, names, f.Elsewhere(q))
}

func refuseParam(q answer.Question, name string, others []*facts.Table) error {
	hint := ""
	if _, err := workloads.Open(q.Workload, q.Params); err == nil {
		hint = ", or use the built-in data (--server none)"
	}
	if text, isCommand := workloadOf(others[0]).Command(); isCommand && !proto.IsReservedParam(name) {
		hasParam := func(t *facts.Table) bool { return workloadOf(t).Params[name] != "" }
		if !slices.ContainsFunc(others, hasParam) {
			return answer.Refusef(answer.NotCovered, "the command %s was swept without the parameter %.80s; %s",
				q.Workload, name, proto.DescribeParamNames(text))
		}
	}
	values := listSettled(others, func(t *facts.Table) string {
		return cmp.Or(workloadOf(t).Params[name], "(not set)")
	})
	return answer.Refusef(answer.NotCovered,
		"no %s sweep covers workload %s with %s=%s; values of %s covered: %s. Add it to a matrix%s",
		q.Origin, q.Workload, name, q.Params[name], name, values, hint)
}

func (f *Fleet) refuseDriver(q answer.Question, others []*facts.Table) error {
	return answer.Refusef(answer.UnknownDriver, "driver %s is not known to any %s sweep of %s; drivers covered: %s%s",
		q.Driver, q.Origin, q.Workload, listSettled(others, driverOf), f.Elsewhere(q))
}

func (f *Fleet) refuseGPU(q answer.Question, others []*facts.Table) error {
	hint := f.Elsewhere(q)
	if card, isKnown := cards.Lookup(q.GPU); isKnown {
		hint += fmt.Sprintf("; for an estimate, name one of those and give card_memory %q", card.NameWithForm(q.GPU))
	}
	return answer.Refusef(answer.NotCovered, "no %s sweep covers GPU %q; GPUs covered: %s%s",
		q.Origin, q.GPU, listSettled(others, gpuOf), hint)
}

func (f *Fleet) refuseSettings(q answer.Question, others []*facts.Table) error {
	asked := describeSettings(q.ChunkSize, proto.Cell{Env: q.Env}.ProgramEnv())
	covered := listSettled(others, func(t *facts.Table) string {
		return describeSettings(t.Group.ChunkSize, t.Group.Env)
	})
	return answer.Refusef(answer.NotCovered, "no %s sweep covers %s; covered: %s%s",
		q.Origin, asked, covered, f.Elsewhere(q))
}

func describeSettings(chunkSize int, env map[string]string) string {
	if len(env) == 0 {
		return fmt.Sprintf("chunk size %d", chunkSize)
	}
	return fmt.Sprintf("chunk size %d with %s", chunkSize, proto.EnvString(env))
}

func refuseSeveralModels(tables []*facts.Table) error {
	models := lists.Distinct(tables, gpuOf)
	if len(models) == 1 {
		return nil
	}
	return answer.Refusef(answer.Ambiguous,
		"several GPU models are known (%s), and a quota is for one model: name one with gpu", strings.Join(models,
			"; "))
}

// refuseSeveralVariants fails unless some tables are versions of one job. An import has no versions, since no agent
// runs it.
func refuseSeveralVariants(tables []*facts.Table, q answer.Question) error {
	variantOf := func(t *facts.Table) string { return variant.Key(workloadOf(t)) }
	if q.Origin == proto.OriginImported {
		variantOf = paramsOf
	}
	if len(tables) == 1 || len(lists.Distinct(tables, variantOf)) == 1 {
		return nil
	}
	if q.Origin == proto.OriginImported {
		return refuseVariants(q.Workload,
			lists.Distinct(tables, func(t *facts.Table) string { return proto.EnvString(workloadOf(t).Params) }))
	}
	return refuseVariants(q.Workload, nameVariants(lists.Map(tables, workloadOf)))
}

// listSettled lists one property, such as the driver, of the tables that have a result or a formula.
func listSettled(tables []*facts.Table, property func(*facts.Table) string) string {
	tables = lists.Keep(tables, (*facts.Table).IsSettled)
	if len(tables) == 0 {
		return "none, as no cell has finished yet"
	}
	return strings.Join(lists.Distinct(tables, property), ", ")
}

// Elsewhere returns the end of a refusal if the workload has results of another origin than the question's, or "".
func (f *Fleet) Elsewhere(q answer.Question) (hint string) {
	for _, origin := range Origins() {
		swept := lists.Keep(f.Tables(origin, q.Workload), func(t *facts.Table) bool {
			isAsked := q.Driver == "" || driverOf(t) == q.Driver
			return t.IsSettled() && hasDriver(t) && isAsked
		})
		if origin != q.Origin && len(swept) > 0 {
			hint += fmt.Sprintf("; %s has drivers %s: ask with origin %s", origin, listSettled(swept, driverOf), origin)
		}
	}
	return hint
}
