package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// abandonAfter is how long no agent must have had a cell's version of its job before the cell is given up. It allows
// for a restart, and for a deployment that is under way.
const abandonAfter = 30 * time.Second

// maxAbandoned keeps one command within a raft entry. The next audit takes the rest.
const maxAbandoned = 2_000

// jobTerm follows the jobs' files and packages during one term of leadership, as package jobchange decides. It belongs
// to the goroutine of the leader's loop, and what it remembers only saves work or delays it.
type jobTerm struct {
	*Coordinator
	policies rollout.Policies
	// removed is the View.Removed at which unused jobs were last forgotten.
	removed uint64
	// inWork has the unfinished cells of these records, and suspect those that may have ignored a variable.
	records         registry.Records
	inWork, suspect map[registry.Key]bool
	// stepless has the cells with a recording that does not show its steps, and that may not be out of date yet.
	stepless map[registry.Key]bool
	// repeating has the finished cells that are being recorded again.
	repeating map[registry.Key]bool
	// waiting has the unfinished cells again, and stranded those whose driver or torch is gone.
	waiting, stranded cellsByNeed
	// hadGPU has each GPU model and driver that some GPU is known to have had, and lastRuns says when this leader last
	// saw a record with runs there change.
	hadGPU   map[proto.Pool]bool
	lastRuns map[proto.Pool]time.Time
	// orphanedSince has the time from which no agent has had a version that cells wait for.
	orphanedSince map[poolVersion]time.Time
}

// poolVersion is one version of a job on one GPU model and driver.
type poolVersion struct {
	pool    proto.Pool
	job     proto.JobID
	version string
}

func poolVersionOf(r *registry.Record) poolVersion {
	w := r.Cell.Workload
	return poolVersion{poolOfRecord(r), w.JobID(r.Key.Origin), w.JobVersion()}
}

func (c *Coordinator) newJobTerm() *jobTerm {
	return &jobTerm{
		Coordinator: c,
		inWork:      map[registry.Key]bool{},
		suspect:     map[registry.Key]bool{},
		stepless:    map[registry.Key]bool{},
		repeating:   map[registry.Key]bool{},
		waiting:     cellsByNeed{},
		stranded:    cellsByNeed{},
		hadGPU:      map[proto.Pool]bool{},
		lastRuns:    map[proto.Pool]time.Time{},
	}
}

// audit stores what the agents would run, and acts on it.
func (t *jobTerm) audit(ctx context.Context, online []proto.AgentInfo) error {
	if err := t.forgetUnusedJobs(ctx); err != nil {
		return err
	}
	if err := t.noteAgentsJobs(ctx, online); err != nil {
		return err
	}
	if err := t.keepReportedSizes(ctx, online); err != nil { // before their runs are cleared away with a spot check
		return err
	}
	if err := t.followSpotChecks(ctx, online); err != nil {
		return err
	}
	t.tellJobs(ctx, online)
	t.followRecords()
	byPool := map[proto.Pool][]proto.AgentInfo{}
	for _, a := range online {
		byPool[a.Stack.Pool(a.Origin)] = append(byPool[a.Stack.Pool(a.Origin)], a)
	}
	present := t.notePresentStacks(online)
	if err := t.resumeStranded(ctx, present); err != nil {
		return err
	}
	if err := t.abandonOrphans(ctx, byPool, present); err != nil {
		return err
	}
	if err := t.cancelStrandedRepeats(ctx, present); err != nil {
		return err
	}
	if err := t.closeUnwantedAnchors(ctx); err != nil {
		return err
	}
	if err := t.outdateStepless(ctx, byPool); err != nil {
		return err
	}
	return t.rerunWithVariables(ctx, byPool)
}

func (c *Coordinator) updateJobs(ctx context.Context, update registry.UpdateJobs) (registry.Reply, error) {
	reply, err := c.registry.Propose(ctx, registry.Command{UpdateJobs: &update})
	if err != nil {
		return reply, fmt.Errorf("store what the agents run: %w", err)
	}
	return reply, nil
}

// surveyOf returns the survey of a view. The last one is kept, since most views are asked about more than once.
func (c *Coordinator) surveyOf(v registry.View) *jobchange.Survey {
	survey := c.survey.Load()
	if survey == nil || survey.View().AppliedIndex != v.AppliedIndex {
		survey = jobchange.NewSurvey(v)
		c.survey.Store(survey)
	}
	return survey
}

// putJob stores a job, and reports false if it has changed since it was read.
func (c *Coordinator) putJob(ctx context.Context, job registry.Job) (bool, error) {
	reply, err := c.updateJobs(ctx, registry.UpdateJobs{Put: []registry.Job{job}})
	return reply.Accepted, err
}

func (t *jobTerm) forgetUnusedJobs(ctx context.Context) error {
	view := t.registry.View()
	if view.Removed == t.removed {
		return nil
	}
	if unused := jobchange.FindUnused(view); len(unused) > 0 {
		if _, err := t.updateJobs(ctx, registry.UpdateJobs{Forget: unused}); err != nil {
			return err
		}
	}
	t.removed = view.Removed
	return nil
}

// noteAgentsJobs stores the commands and copies that agents have announced.
func (c *Coordinator) noteAgentsJobs(ctx context.Context, online []proto.AgentInfo) error {
	view := c.registry.View()
	signedOff := lists.Keep(c.queue.SignedOff(), func(a proto.AgentInfo) bool {
		gpu := view.Inventory.GPUs[a.ID]
		return gpu != nil && !gpu.Online
	})
	update := jobchange.Changes(view, slices.Concat(signedOff, online))
	if len(update.Agents)+len(update.ForgetAgents) == 0 {
		return nil
	}
	_, err := c.updateJobs(ctx, update)
	if errors.Is(err, registry.ErrTooLarge) { // sweeps must go on
		c.log.Error("cannot store what the agents run: their commands are too long", "error", err)
		return nil
	}
	return err
}

// tellJobs sends agents the copies of jobs that they do not know yet.
func (c *Coordinator) tellJobs(ctx context.Context, online []proto.AgentInfo) {
	orders := jobchange.Orders(c.registry.View(), online)
	for _, pool := range slices.Sorted(maps.Keys(orders)) {
		for _, order := range orders[pool] {
			if err := c.queue.Tell(ctx, pool, order); err != nil {
				c.log.Warn("cannot tell the agents which files to watch, will retry", "error", err)
				return
			}
		}
	}
}

func (t *jobTerm) followRecords() {
	now := t.now()
	records := t.registry.View().Records
	for before, after := range records.Since(t.records) {
		if before != nil {
			delete(t.inWork, before.Key)
			delete(t.suspect, before.Key)
			delete(t.repeating, before.Key)
			delete(t.stepless, before.Key)
			t.waiting.remove(before)
			t.stranded.remove(before)
		}
		if after != nil && after.Recheck == nil && after.FindRecordingWithoutSteps() != nil {
			t.stepless[after.Key] = true
		}
		if after != nil && len(after.Runs) > 0 {
			t.lastRuns[poolOfRecord(after)] = now
		}
		if after != nil && after.Settled != nil && len(after.Open) > 0 {
			t.repeating[after.Key] = true
		}
		switch {
		case after == nil || after.Recheck != nil:
		case after.Settled == nil:
			t.inWork[after.Key] = true
			t.waiting.add(after)
		case after.IsStranded():
			t.stranded.add(after)
		case after.IgnoredVariable() != "" && after.Settled.Resumes == 0 && after.State() != proto.CellCancelled:
			t.suspect[after.Key] = true
		}
	}
	t.records = records
}

// abandonOrphans ends the cells of drivers, torches and versions that all GPUs have left, so that their sweeps do not
// wait for ever.
func (t *jobTerm) abandonOrphans(
	ctx context.Context, agents map[proto.Pool][]proto.AgentInfo, present presentStacks,
) error {
	abandon := t.listOrphansOfStacks(present)
	if len(abandon) == 0 {
		abandon = t.listOrphansOfVersions(agents)
	}
	if len(abandon) == 0 {
		return nil
	}
	abandon = abandon[:min(len(abandon), maxAbandoned)]
	t.log.Warn("cells are cancelled, since no agent has their job, driver or torch any more", "cells", len(abandon),
		"changed", abandon[0].Changed, "gone", abandon[0].Gone)
	_, err := t.updateJobs(ctx, registry.UpdateJobs{Abandon: abandon})
	return err
}

// listOrphansOfVersions waits for a spot check, which may find that the version lives on.
func (t *jobTerm) listOrphansOfVersions(agents map[proto.Pool][]proto.AgentInfo) []registry.Abandon {
	view := t.registry.View()
	if view.Jobs.Index == 0 {
		return nil
	}
	now := t.now()
	since := map[poolVersion]time.Time{}
	successors := map[poolVersion]string{}
	var abandon []registry.Abandon
	for _, key := range slices.SortedFunc(maps.Keys(t.inWork), registry.Key.Compare) {
		record := t.records.Get(key)
		at := poolVersionOf(record)
		if _, known := successors[at]; !known {
			successors[at] = jobchange.FindSuccessor(view, record.Cell.Workload, agents[at.pool])
		}
		if successors[at] == "" {
			continue
		}
		since[at] = now
		if earlier, was := t.orphanedSince[at]; was {
			since[at] = earlier
		}
		if now.Sub(since[at]) >= abandonAfter && !isBeingChecked(view, at) {
			abandon = append(abandon, registry.Abandon{Key: key, Changed: successors[at]})
		}
	}
	t.orphanedSince = since
	return abandon
}

func isBeingChecked(v registry.View, at poolVersion) bool {
	return len(v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool {
		return c.IsRunning() && at == poolVersion{c.Pool(), c.Job, c.Workload.JobVersion()}
	})) > 0
}

// rerunWithVariables has the cells measured again whose variables were not in force, once every agent that might get
// them sets variables in time.
func (t *jobTerm) rerunWithVariables(ctx context.Context, agents map[proto.Pool][]proto.AgentInfo) error {
	view := t.registry.View()
	var rerun []registry.Key
	for _, key := range slices.SortedFunc(maps.Keys(t.suspect), registry.Key.Compare) {
		record := t.records.Get(key)
		inPool := agents[poolVersionOf(record).pool]
		hasOldAgent := slices.ContainsFunc(inPool, func(a proto.AgentInfo) bool { return !a.WatchesJobs })
		canRun := slices.ContainsFunc(inPool, func(a proto.AgentInfo) bool {
			has := jobchange.Installed(view, a, record.Cell.Workload)
			hasVersion := has.Status != registry.JobChanged && has.Workload.Equal(record.Cell.Workload)
			return hasVersion && record.Cell.RunsOn(a.Stack)
		})
		if canRun && !hasOldAgent && len(rerun) < maxRetracted {
			rerun = append(rerun, key)
		}
	}
	if len(rerun) == 0 {
		return nil
	}
	retract := registry.Retract{Seen: view.AppliedIndex, Rerun: rerun, KeepResults: true}
	reply, err := t.registry.Propose(ctx, registry.Command{Retract: &retract})
	if err != nil {
		return fmt.Errorf("measure cells again whose variables were not in force: %w", err)
	}
	t.log.Info("measuring cells again whose variables were ignored", "cells", len(rerun), "refused", reply.Refused)
	return nil
}
