package measuring

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Adviser says whether a run would help a question. It advises one only if that can start now, and would leave no
// doubt. So it does not for a size that a running sweep is going to test, or that is too large for the card.
type Adviser struct {
	Source *recommend.Source
	// Options are those with which the question was answered.
	Options models.Options
}

// listCurable returns the doubts that end with a run of their size.
func listCurable() []warning.Code {
	return []warning.Code{
		warning.Untested, warning.BeyondSweep, warning.Extrapolated, warning.Unreliable, warning.Missed,
		warning.Draft, warning.StandIn, warning.NotCovered, warning.SmallerNeedsMore,
	}
}

// Advise returns the advice for a job that has an answer, or nil. A trusted answer gets it only on request.
func (a Adviser) Advise(j answer.Job, r answer.Recommendation) *answer.Measuring {
	isLoose := j.Advise && r.Trusted && (r.IsWorthARun() || r.IsOfLargerLimit())
	isCurable := !r.Trusted && mayBeCured(j.Question, r)
	if !isLoose && !isCurable {
		return nil
	}

	// Where a GPU is not covered, the job may have changed since its size was tested.
	if _, wouldHelp := a.plan(j, len(r.NotCoveredGPUs) > 0); !wouldHelp {
		return nil
	}

	advice := &answer.Measuring{Command: jobspec.MeasureCommand(j.Question)}
	if isLoose && !r.IsOfLargerLimit() {
		advice.Saving = r.EstimateSavingOfRun()
	}
	return advice
}

// AddToRefusal returns a job's refusal with the way to measure it, if a run would give an answer.
func (a Adviser) AddToRefusal(j answer.Job, refusal error) error {
	if !answer.IsRefusal(refusal, answer.OutsideDomain, answer.NotCovered, answer.UnknownDriver) {
		return refusal
	}
	plan, wouldHelp := a.plan(j, false)
	if !wouldHelp {
		return refusal
	}

	// The estimate tells whether the size can fit, and has the doubts about the job itself.
	if answer.IsRefusal(refusal, answer.OutsideDomain) {
		q := j.Question
		q.Extrapolate = true
		estimate, err := a.Source.Recommend(q, a.Options)
		if err != nil || !mayBeCured(q, estimate) {
			return refusal
		}
	}

	way := answer.WayToMeasure(jobspec.MeasureCommand(j.Question))
	way.IsEstimate = plan.Origin != proto.OriginMeasured
	return answer.WithWaysOut(refusal, way)
}

// mayBeCured reports whether an answer has no doubt but those that a run ends, and may fit its card.
func mayBeCured(q answer.Question, r answer.Recommendation) bool {
	doubts := r.WarningList().Doubts()
	needsOtherTorch := q.Torch != "" && doubts.Has(warning.StandIn)
	needsMoreThanRun := func(gpu proto.UncoveredGPU) bool {
		lackRuns := []proto.UncoveredReason{proto.UncoveredDriver, proto.UncoveredTorch, proto.UncoveredJobChanged}
		return !slices.Contains(lackRuns, gpu.Reason)
	}
	if len(doubts.Without(listCurable()...)) > 0 || needsOtherTorch {
		return false
	}

	need := cmp.Or(r.Predicted, r.Boundary)
	if !q.LimitsProcess() {
		need += r.Outside
	}
	mayFit := r.CardTotal == 0 || need <= r.CardTotal
	return mayFit && !slices.ContainsFunc(r.NotCoveredGPUs, needsMoreThanRun)
}

// plan returns a job's plan, and whether to advise it. mayRunAgain says that a tested cell may have to run once more.
func (a Adviser) plan(j answer.Job, mayRunAgain bool) (_ Plan, wouldHelp bool) {
	s := a.Source
	if j.Lengths != nil || s.IsBuiltIn || s.Agents == nil {
		return Plan{}, false
	}
	agents := s.Agents()
	plan, err := NewPlan(s.Fleet, j.Question, agents)
	if err != nil {
		return Plan{}, false
	}

	// Nothing shows that the agents could run a function or a built-in workload that was never swept.
	_, isCommand := plan.Cells[0].Workload.Command()
	isKnown := isCommand || len(s.Tables(plan.Origin, j.Workload)) > 0

	states := lists.Map(plan.Cells, func(cell proto.Cell) state { return a.findState(plan.Origin, cell, agents) })
	lacksRun := mayRunAgain || slices.Contains(states, untested)
	lacksAgent := slices.ContainsFunc(plan.LeftOut, func(driver string) bool {
		cell := plan.Cells[0]
		cell.Driver = driver
		return a.findState(plan.Origin, cell, agents) != tested
	})
	isInVain := lacksAgent || slices.Contains(states, awaited) || slices.Contains(states, failed)
	return plan, isKnown && lacksRun && !isInVain
}

// state is where a planned cell stands.
type state int

const (
	untested state = iota
	tested
	// awaited means that a running sweep is going to test its size.
	awaited
	// failed means that it has crashed, or that it or a smaller size has filled the card.
	failed
)

func (a Adviser) findState(origin proto.Origin, cell proto.Cell, agents []proto.AgentInfo) state {
	at := slices.IndexFunc(agents, func(agent proto.AgentInfo) bool {
		return agent.Stack.Pool(agent.Origin) == proto.PoolOf(origin, cell.GPU, cell.Driver)
	})
	if at >= 0 {
		if version, hasJob := a.Source.FindVersionOn(agents[at], cell.Workload); hasJob {
			cell.Workload = version
		}
	}

	group := proto.Group{
		Workload: cell.Workload, GPU: cell.GPU, Driver: cell.Driver, ChunkSize: cell.ChunkSize, Env: cell.ProgramEnv(),
	}
	known := a.Source.OpenOwn(a.Source.TableOf(origin, group), facts.Settings{Env: cell.Env, Kind: cell.QuotaKind})
	size := facts.Size{SeqLen: cell.SeqLen, Batch: cell.Batch}
	isTested := func(f *facts.Fact) bool {
		return f.IsTested() && !f.IsBound() && f.Cell.QuotaKind == cell.QuotaKind && known.HasTorch(f)
	}
	awaitsFirstResult := known.IsInWork && !known.IsSettled()
	awaitsTestRuns := known.IsBeingTested() && known.Summary.Domain.Contains(size.SeqLen, size.Batch)

	switch {
	case slices.ContainsFunc(known.RanAt(size), isTested):
		return tested
	case models.DescribeFailure(known, size).Message != "":
		return failed
	case awaitsFirstResult, awaitsTestRuns, known.FindTestingSweep(size) != "":
		return awaited
	}
	return untested
}
