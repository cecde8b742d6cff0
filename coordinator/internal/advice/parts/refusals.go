package parts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// The refusals for a question that matches no results, or those of several jobs.

func (f *Fleet) refuseWorkload(q answer.Question) error {
	others := lists.Keep(f.AllTables(q.Origin), (*facts.Table).CanAnswer)
	if len(others) == 0 {
		return f.RefuseOrigin(q, answer.NotCovered, "no %s sweep has run: submit a matrix first", q.Origin)
	}
	names := listSettled(others, func(t *facts.Table) string { return t.Group.Workload.Name })
	return f.RefuseOrigin(q, answer.NotCovered, "no %s sweep covers workload %s; workloads covered: %s",
		q.Origin, q.Workload, names)
}

func refuseParam(q answer.Question, name string, others []*facts.Table) error {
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
		"no %s sweep covers workload %s with %s=%s; values of %s covered: %s. Add it to a matrix",
		q.Origin, q.Workload, name, q.Params[name], name, values)
}

func (f *Fleet) refuseDriver(q answer.Question, others []*facts.Table) error {
	return f.RefuseOrigin(q, answer.UnknownDriver, "driver %s is not known to any %s sweep of %s; drivers covered: %s",
		q.Driver, q.Origin, q.Workload, listSettled(others, driverOf))
}

func (f *Fleet) refuseGPU(q answer.Question, others []*facts.Table) error {
	refusal := f.RefuseOrigin(q, answer.NotCovered, "no %s sweep covers GPU %q; GPUs covered: %s",
		q.Origin, q.GPU, listSettled(others, gpuOf))
	card, isKnown := cards.Lookup(q.GPU)
	if !isKnown {
		return refusal
	}
	return answer.WithWaysOut(refusal, answer.WayOut{
		Advice:    "for an estimate, name one of those and give",
		Parameter: "card_memory", Value: card.NameWithForm(q.GPU), IsEstimate: true,
	})
}

func (f *Fleet) refuseSettings(q answer.Question, others []*facts.Table) error {
	asked := describeSettings(q.ChunkSize, proto.Cell{Env: q.Env}.ProgramEnv())
	covered := listSettled(others, func(t *facts.Table) string {
		return describeSettings(t.Group.ChunkSize, t.Group.Env)
	})
	return f.RefuseOrigin(q, answer.NotCovered, "no %s sweep covers %s; covered: %s", q.Origin, asked, covered)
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
	refusal := answer.Refusef(answer.Ambiguous, "several GPU models are known (%s), and a quota is for one model",
		strings.Join(models, "; "))
	return answer.WithWaysOut(refusal, answer.WayOut{Advice: "name one with", Parameter: "gpu"})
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

// RefuseOrigin is answer.Refusef for a question that lacks results of its origin. Each other origin that has some for
// the workload is a way out.
func (f *Fleet) RefuseOrigin(q answer.Question, code answer.Code, format string, args ...any) error {
	var ways []answer.WayOut
	for _, origin := range Origins() {
		swept := lists.Keep(f.Tables(origin, q.Workload), func(t *facts.Table) bool {
			isAsked := q.Driver == "" || driverOf(t) == q.Driver
			return t.IsSettled() && hasDriver(t) && isAsked
		})
		if origin != q.Origin && len(swept) > 0 {
			ways = append(ways, answer.WayOut{
				Finding: fmt.Sprintf("%s has drivers %s", origin, listSettled(swept, driverOf)),
				Advice:  "ask with", Parameter: "origin", Value: string(origin),
				IsEstimate: origin != proto.OriginMeasured,
			})
		}
	}
	return answer.WithWaysOut(answer.Refusef(code, format, args...), ways...)
}
