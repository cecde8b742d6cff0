package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// refitPatience is how long the rollout report of a miss waits for the fit that follows it. Some groups get none.
const refitPatience = 2 * time.Minute

// followFor is how long that report then follows the answers, which move again with check runs and further misses.
const followFor = time.Hour

func (t *reportTerm) describeFleet(view registry.View, online []proto.AgentInfo) jobstatus.Fleet {
	return jobstatus.Fleet{Survey: t.surveyOf(view), Policies: &t.policies, Online: online, Now: t.now()}
}

// followSizes stores what came of the sweeps of reported sizes, ends the suspicions that are over, and starts the next
// sweep. The spot check after a miss starts like all spot checks.
func (t *reportTerm) followSizes(ctx context.Context) error {
	view := t.registry.View()
	open := lists.Keep(view.ListReportSweeps(), func(s *registry.Sweep) bool {
		mayHaveMoved := view.AppliedIndex != t.followed && t.now().Sub(s.Submitted) < followFor
		needsAnswers := s.Reported.Missed && (!s.Reported.Compared || mayHaveMoved)
		return s.Reported.Ended == 0 || needsAnswers
	})
	t.followed = view.AppliedIndex
	if len(view.Suspicions)+len(open) == 0 {
		return nil
	}
	fleet := t.describeFleet(view, t.dispatch.Online())
	statuses := jobstatus.List(fleet)
	inquiries := jobstatus.ListInquiries(fleet)
	var update registry.UpdateSuspicions
	for _, inquiry := range inquiries {
		if inquiry.Stage == jobstatus.Over {
			update.Forget = append(update.Forget, inquiry.ID)
		}
	}
	for _, sweep := range open {
		if err := t.cancelIfOrphaned(ctx, view, sweep); err != nil {
			return err
		}
		// This comes before the size is closed, so that a new leader cannot forget it.
		if jobstatus.IsCatchUpDue(view, sweep, statuses) {
			if err := t.catchUpAfter(ctx, sweep); err != nil {
				return err
			}
		}
		if size, hasChanged := t.advanceSize(ctx, view, sweep, statuses); hasChanged {
			update.Sizes = append(update.Sizes, registry.SetReportedSize{Sweep: sweep.ID, Size: size})
		}
	}
	if err := t.updateSuspicions(ctx, update); err != nil {
		return err
	}
	due, isDue := jobstatus.FindDue(view, inquiries, statuses)
	if !isDue {
		return nil
	}
	sweep := t.planSweep(ctx, view, due, true)
	return t.startReportSweep(ctx, sweep)
}

// cancelIfOrphaned ends a further recording of a version that no GPU has any more. The audit does that for new cells.
func (t *reportTerm) cancelIfOrphaned(ctx context.Context, view registry.View, sweep *registry.Sweep) error {
	record := view.ReportedRecord(sweep)
	if sweep.Missing(record) == 0 || view.HasVersionOf(record) {
		return nil
	}
	_, err := t.Cancel(ctx, sweep.ID)
	return err
}

// advanceSize notes the end of a sweep. After a miss it also notes the new answers, once the spot check and the fit
// have ended. If the whole job has changed, the rollout report of its new version says more.
func (t *reportTerm) advanceSize(
	ctx context.Context, view registry.View, sweep *registry.Sweep, statuses []jobstatus.Status,
) (size registry.ReportedSize, hasChanged bool) {
	if sweep.Reported.Ended == 0 {
		return jobstatus.FindEnd(view, sweep)
	}
	record := view.ReportedRecord(sweep)
	size = *sweep.Reported
	size.Compared = true
	if !view.HasVersionOf(record) || len(record.Runs) == 0 {
		size.Answers = nil
		return size, !sweep.Reported.Compared
	}
	last := record.Runs[len(record.Runs)-1]
	fit := cmp.Or(view.Coefficients[registry.GroupOf(record)], &registry.CoefficientSet{})
	awaitsFit := fit.LastFitted() < last.Index && t.now().Sub(last.AppliedTime) < refitPatience
	if awaitsFit || jobstatus.IsBusy(statuses, sweep.Origin, record.Cell) {
		return size, false
	}
	size.Answers = slices.Clone(size.Answers)
	for i, change := range size.Answers {
		after, err := t.answerAt(ctx, view, sweep.Origin, record.Cell, change)
		if err != nil {
			return size, false
		}
		size.Answers[i].After = after
	}
	return size, !sweep.Reported.Compared || !slices.Equal(size.Answers, sweep.Reported.Answers)
}

// planSweep returns the sweep of an inquiry's size, with what the fleet answers until it has run.
func (t *reportTerm) planSweep(
	ctx context.Context, view registry.View, i jobstatus.Inquiry, isAutomatic bool,
) registry.AddSweep {
	ctx, cancel := context.WithTimeout(ctx, questionTime)
	defer cancel()
	answers := i.Size.ListCompared()
	for at, change := range answers {
		answers[at].Before, _ = t.answerAt(ctx, view, i.Origin, i.Size.Cell, change) // the run matters more
	}
	limit := cmp.Or(answers[0].Before.Cap, i.Answer, i.Cap) // a job may have asked to extrapolate
	if i.Kind == registry.SuspectLargerTensors {            // the jobs have used up the margin
		limit = cmp.Or(answers[0].Before.Boundary, i.Boundary)
	}
	answers = lists.Keep(answers, func(change registry.AnswerChange) bool { return change.Before.Cap > 0 })
	return i.Size.Sweep(view, registry.ReportedSize{Limit: limit, Automatic: isAutomatic, Answers: answers})
}

// answerAt returns what a job like a cell's gets at some size. It is zero if the fleet refuses to answer.
func (t *reportTerm) answerAt(
	ctx context.Context, view registry.View, origin proto.Origin, like proto.Cell, size registry.AnswerChange,
) (registry.Answer, error) {
	a, err := t.answer(ctx, view, questionAbout(origin, like, size.SeqLen, size.Batch))
	if _, isRefusal := errors.AsType[*answer.Refusal](err); isRefusal {
		err = ctx.Err()
	}
	return registry.Answer{Boundary: a.Boundary, Cap: a.AllocatorCap, Reserve: a.Reserve, Card: a.CardTotal}, err
}

func questionAbout(origin proto.Origin, like proto.Cell, seqLen, batch int) answer.Question {
	subject := answer.Subject{Workload: like.Workload.Name, Params: like.Workload.WithoutVersion().Params,
		GPU: like.GPU, Driver: like.Driver, ChunkSize: like.ChunkSize, Env: like.Env}
	return answer.Question{Subject: subject, SeqLen: seqLen, Batch: batch, Kind: proto.QuotaAllocator, Origin: origin}
}

func (c *Coordinator) startReportSweep(ctx context.Context, sweep registry.AddSweep) error {
	if _, err := c.add(ctx, sweep, false); err != nil {
		return fmt.Errorf("measure a reported size: %w", err)
	}
	cell := sweep.Cells[0]
	c.log.Info("measuring a reported size", "workload", cell.Workload.Name, "cell", cell.String(), "sweep", sweep.ID)
	return nil
}

// measureUsedSize starts the sweep of the most used size whose quota a run would lower, if a policy allows that now.
func (t *reportTerm) measureUsedSize(ctx context.Context) error {
	if len(t.uses) == 0 {
		return nil
	}

	view := t.registry.View()
	due, isDue := jobstatus.FindDueUse(t.describeFleet(view, t.dispatch.Online()), t.uses.List())
	if !isDue {
		return nil
	}

	// The reports may be hours old, and a later fit or sweep may have tightened the answer.
	delete(t.uses, due.ID)
	cell := due.Size.Cell
	now, err := t.answer(ctx, view, questionAbout(due.Origin, cell, cell.SeqLen, cell.Batch))
	if err != nil || !now.IsWorthARun() {
		return ctx.Err()
	}
	return t.startReportSweep(ctx, t.planSweep(ctx, view, due, true))
}

// listWaitingSizes returns the reported sizes that could be measured now, whatever their policies say. Reports of both
// kinds may be about one size, which is listed once.
func (t *reportTerm) listWaitingSizes(ctx context.Context, view registry.View) []jobstatus.Inquiry {
	if len(view.Suspicions) == 0 {
		return nil
	}
	online, err := t.queue.Agents(ctx)
	if err != nil {
		online = t.dispatch.Online()
	}
	waiting := lists.Keep(jobstatus.ListInquiries(t.describeFleet(view, online)), jobstatus.Inquiry.CanStart)
	sameSize := lists.Group(waiting, func(i jobstatus.Inquiry) registry.Key {
		return registry.Key{Origin: i.Origin, Cell: i.Size.Cell.ID()}
	})
	return lists.Map(sameSize, func(same []jobstatus.Inquiry) jobstatus.Inquiry { return same[0] })
}

// measureWaitingSize starts the sweep of one reported size for an operator, and refuses if none is waiting.
// The refusal says leftToOthers, unless that is empty.
func (c *Coordinator) measureWaitingSize(
	ctx context.Context, r SubmitRequest, leftToOthers string,
) (SubmitReply, error) {
	t := c.newReportTerm()
	view := c.registry.View()
	waiting := c.listWaitingSizesFor(ctx, r)
	if len(waiting) == 0 {
		why := cmp.Or(leftToOthers, NothingOutdated)
		refusal := &RefusedError{Why: why, Cause: proto.ProblemNothingOutdated, LeftToOthers: leftToOthers != ""}
		return SubmitReply{}, refusal
	}
	sweep := t.planSweep(ctx, view, waiting[0], false)
	sweep.Request = r.Request
	sweep.By = r.By
	reply, err := c.add(ctx, sweep, false)
	reply.Last = len(waiting) == 1
	return c.describeStart(reply), err
}

// measureWaitingSizesOf starts the sweeps of some jobs' reported sizes, since an operator has them measured again.
func (c *Coordinator) measureWaitingSizesOf(ctx context.Context, origin proto.Origin, jobs jobchange.Versions) error {
	t := c.newReportTerm()
	view := c.registry.View()
	for _, i := range t.listWaitingSizes(ctx, view) {
		if i.Origin != origin || !jobs.Has(i.Cell.Workload) {
			continue
		}
		if err := c.startReportSweep(ctx, t.planSweep(ctx, view, i, false)); err != nil {
			return err
		}
	}
	return nil
}

// keepReportedSizes gives each new version of a job, and each new driver, the sizes at which it has missed before.
func (t *jobTerm) keepReportedSizes(ctx context.Context, online []proto.AgentInfo) error {
	for {
		view := t.registry.View()
		if len(view.ListReportSweeps()) == 0 {
			return nil
		}
		fleet := jobstatus.Fleet{Survey: t.surveyOf(view), Policies: &t.policies, Online: online, Now: t.now()}
		size, isLeftBehind := jobstatus.FindLeftBehind(fleet, jobstatus.List(fleet))
		if !isLeftBehind {
			return nil
		}
		if err := t.startReportSweep(ctx, size.Sweep(view, registry.ReportedSize{})); err != nil {
			return err
		}
	}
}
