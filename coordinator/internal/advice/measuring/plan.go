// Package measuring turns a question for a quota into the cells that would answer it, and says when it is worth running
// them. It writes a matrix of one cell for each driver, so a question may have exactly what a matrix may. The advice
// and the submission come from the same plan, so the fleet never advises a run that it would refuse.
//
// It starts nothing. Start reading at NewPlan, then Adviser.
package measuring

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// Plan is the cells that measure a question.
type Plan struct {
	Origin proto.Origin
	// Cells has one for each driver. Like those of a matrix file, they name no version of the job and no torch.
	Cells []proto.Cell
	// LeftOut are the drivers of the question for which no agent takes work.
	LeftOut []string
}

// NewPlan returns the plan for a question. agents are those that the fleet knows. Every error is a *answer.Refusal.
func NewPlan(f *parts.Fleet, q answer.Question, agents []proto.AgentInfo) (Plan, error) {
	if err := q.Validate(); err != nil {
		return Plan{}, err
	}
	online := lists.Keep(agents, jobchange.TakesCells)
	origin, err := chooseOrigin(f, q, online)
	if err != nil {
		return Plan{}, err
	}
	q.Origin = origin
	q.Params = f.SpellAsSwept(q.Workload, q.Params)
	online = lists.Keep(online, func(a proto.AgentInfo) bool { return a.Origin == origin })

	swept, err := findSweptJob(f, q)
	if err != nil {
		return Plan{}, err
	}
	if swept != nil {
		q.GPU = cmp.Or(q.GPU, swept.Group.GPU)
	}
	online, err = keepModel(online, q.GPU)
	if err != nil {
		return Plan{}, err
	}

	names, err := answer.SplitDrivers(cmp.Or(q.Driver, answer.AllDrivers))
	if err != nil {
		return Plan{}, err
	}
	return planDrivers(q, swept, online, listDrivers(f, names, online))
}

// planDrivers takes the agents of one origin and GPU model. swept may be nil.
func planDrivers(q answer.Question, swept *facts.Table, online []proto.AgentInfo, drivers []string) (Plan, error) {
	plan := Plan{Origin: q.Origin}
	isCommand := isCommandOf(online, q.Workload)
	for _, driver := range drivers {
		able := lists.Keep(online, func(a proto.AgentInfo) bool { return a.Stack.Driver == driver })
		lacksJob := isCommand && !hasCommand(able, q.Workload) && hasCommand(online, q.Workload)
		if len(able) == 0 || lacksJob {
			plan.LeftOut = append(plan.LeftOut, driver)
			continue
		}

		cell, err := makeCell(q, swept, able, isCommand)
		if err != nil {
			return Plan{}, answer.Refusef(answer.BadQuestion, "this cannot be measured: %v", err)
		}
		plan.Cells = append(plan.Cells, cell)
	}

	if len(plan.Cells) == 0 {
		return Plan{}, refuse("no agent that could run %s has driver %.80s on the %s; fleetctl agents list shows them",
			q.Workload, strings.Join(plan.LeftOut, " or "), online[0].Stack.GPU)
	}
	return plan, nil
}

func refuse(format string, args ...any) error {
	return answer.Refusef(answer.NotCovered, "this cannot be measured: "+format, args...)
}

// chooseOrigin returns the origin of the results that the question gets. If there are none that agents could add to, it
// returns that of the agents.
func chooseOrigin(f *parts.Fleet, q answer.Question, online []proto.AgentInfo) (proto.Origin, error) {
	if q.Origin == proto.OriginImported {
		return "", answer.Refusef(answer.BadQuestion, "imported results cannot be measured: leave out the origin")
	}
	if len(online) == 0 {
		return "", refuse("no agent takes work; fleetctl agents list shows why")
	}

	// The names sort as answers prefer them.
	offered := lists.Distinct(online, func(a proto.AgentInfo) proto.Origin { return a.Origin })
	origin := f.WithOrigin(q).Origin
	hasResults := origin != proto.OriginImported && len(f.Tables(origin, q.Workload)) > 0
	if q.Origin == "" && !hasResults {
		return offered[0], nil
	}
	if !slices.Contains(offered, origin) {
		refusal := refuse("no agent with the origin %s takes work", origin)
		way := answer.WayOut{Advice: "for those that do, ask with", Parameter: "origin", Value: string(offered[0])}
		return "", answer.WithWaysOut(refusal, way)
	}
	return origin, nil
}

// keepModel returns the agents of the one GPU model that a name means. An empty name means any.
func keepModel(online []proto.AgentInfo, name string) ([]proto.AgentInfo, error) {
	modelOf := func(a proto.AgentInfo) string { return a.Stack.GPU }
	named := lists.Keep(online, func(a proto.AgentInfo) bool { return name == "" || a.Stack.GPU == name })
	if len(named) == 0 {
		named = lists.Keep(online, func(a proto.AgentInfo) bool { return parts.NamesGPU(name, a.Stack.GPU) })
	}

	switch models := lists.Distinct(named, modelOf); len(models) {
	case 0:
		return nil, refuse("no agent with the GPU %.80q takes work, but only with %s",
			name, strings.Join(lists.Distinct(online, modelOf), ", "))
	case 1:
		return named, nil
	default:
		refusal := answer.Refusef(answer.Ambiguous, "the agents have several GPU models (%s), and a quota is for one",
			strings.Join(models, "; "))
		return nil, answer.WithWaysOut(refusal, answer.WayOut{Advice: "name one with", Parameter: "gpu"})
	}
}

// listDrivers returns the full versions that some names mean for the GPU model of some agents, sorted. The fleet may
// not have stored an agent that has just come.
func listDrivers(f *parts.Fleet, names []string, online []proto.AgentInfo) (drivers []string) {
	installed := lists.Distinct(online, func(a proto.AgentInfo) string { return a.Stack.Driver })
	for _, name := range names {
		found := installed
		if name != answer.AllDrivers {
			found = matrix.MatchDrivers(name, installed)
		}
		if len(found) == 0 || name == answer.AllDrivers {
			known := f.ListDrivers([]string{name}, online[0].Origin, online[0].Stack.GPU)
			found = slices.Concat(found, parts.Versions(known))
		}
		drivers = append(drivers, found...)
	}
	return slices.Compact(slices.Sorted(slices.Values(drivers)))
}

func hasCommand(agents []proto.AgentInfo, name string) bool {
	return slices.ContainsFunc(agents, func(a proto.AgentInfo) bool { return a.Commands[name] != "" })
}

// isCommandOf also holds for a name that can only be a command's, so that the refusal says that no agent has it.
func isCommandOf(agents []proto.AgentInfo, name string) bool {
	return hasCommand(agents, name) || (proto.CheckCommandName(name) == nil && name != matrix.ESMFold2)
}

// makeCell expands the matrix of a question's one cell for some agents, which share their GPU model and driver.
func makeCell(q answer.Question, swept *facts.Table, agents []proto.AgentInfo, isCommand bool) (proto.Cell, error) {
	command := agents[0].Commands[q.Workload]
	workload := map[string]any{"name": q.Workload}
	if isCommand {
		workload = map[string]any{"command": q.Workload}
	}
	if params := completeParams(q.Params, swept, command); len(params) > 0 {
		workload["params"] = params
	}

	// An answer for another kind of quota can be converted from a tested cap.
	kind := q.Kind
	if !slices.ContainsFunc(agents, func(a proto.AgentInfo) bool { return jobchange.CanEnforce(a, kind) }) {
		kind = proto.QuotaAllocator
	}

	stack := agents[0].Stack
	axes := map[string]any{"seq_len": q.SeqLen, "batch": q.Batch, "chunk_size": q.ChunkSize, "driver": stack.Driver}
	if len(q.Env) > 0 {
		axes["env"] = []map[string]string{q.Env}
	}
	source, err := json.Marshal(map[string]any{
		"apiVersion": matrix.APIVersion,
		"name":       "question",
		"workload":   workload,
		"target":     map[string]any{"gpu": stack.GPU},
		"axes":       axes,
		"quota":      map[string]any{"kind": kind},
	})
	if err != nil {
		return proto.Cell{}, fmt.Errorf("write its matrix: %w", err)
	}

	expansion, err := matrix.Expand(source, matrix.Options{New: true, Agents: agents, Installed: []proto.Stack{stack}})
	if problems, isOfMatrix := errors.AsType[matrix.Problems](err); isOfMatrix {
		// Nobody has seen the file, so its lines would say nothing.
		err = errors.New(strings.Join(lists.Map(problems, func(p matrix.Problem) string { return p.Message }), "; "))
	}
	if err != nil {
		return proto.Cell{}, err
	}

	cell := expansion.Cells[0]
	if len(expansion.Cells) > 1 || !maps.Equal(cell.Env, q.Env) {
		return proto.Cell{}, errors.New("a matrix would read its variables as other ones, so sweep them in one")
	}
	return cell, checkPlaceholders(cell, swept)
}
