package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// followSpotChecks stores what the spot checks have found, starts those that are due, and clears away those that have
// ended. Their runs are planned like those of any sweep.
func (t *jobTerm) followSpotChecks(ctx context.Context, online []proto.AgentInfo) error {
	if err := t.clearSpotChecks(ctx); err != nil {
		return err
	}
	agents := indexAgents(online)
	takesWork := func(id proto.AgentID) bool { return agents[id].ID != "" && statustext.TakesWork(agents[id]) }
	for _, listed := range t.registry.View().Jobs.ListSpotChecks((*registry.SpotCheck).IsRunning) {
		view := t.registry.View()
		check := view.Jobs.SpotChecks[listed.Sweep]
		if !check.IsRunning() { // a difference on another stack has ended it
			continue
		}
		if err := t.storeProgress(ctx, jobchange.Advance(view, check, takesWork, t.now().UTC())); err != nil {
			return err
		}
	}
	return t.startSpotChecks(ctx, online)
}

// storeProgress commits an update, unless it is empty. One that is refused is made again at the next audit.
func (t *jobTerm) storeProgress(ctx context.Context, update registry.UpdateJobs) error {
	if len(update.SpotChecks)+len(update.Rechecks)+len(update.Confirm) == 0 {
		return nil
	}
	reply, err := t.updateJobs(ctx, update)
	for _, check := range update.SpotChecks {
		if reply.Accepted {
			t.log.Info("a spot check has ended", "workload", check.Workload.Name, "sweep", check.Sweep,
				"outcome", check.Outcome, "why", check.Why)
		}
	}
	return err
}

// startSpotChecks starts one check after another, since each may make others unnecessary.
func (t *jobTerm) startSpotChecks(ctx context.Context, online []proto.AgentInfo) error {
	for {
		view := t.registry.View()
		statuses := jobstatus.List(jobstatus.Fleet{
			Survey: t.surveyOf(view), Policies: &t.policies, Online: online, Now: t.now(),
		})
		at := slices.IndexFunc(statuses, func(s jobstatus.Status) bool { return s.Due != nil })
		if at < 0 {
			return t.versionIncomparable(ctx, view, statuses)
		}
		started, err := t.startSpotCheck(ctx, view, statuses[at], *statuses[at].Due)
		if !started {
			return err
		}
	}
}

func (t *jobTerm) startSpotCheck(
	ctx context.Context, view registry.View, s jobstatus.Status, order jobchange.Order,
) (started bool, err error) {
	update := jobchange.Start(view, s.Deployment, order, t.now().UTC())
	log := t.log.With("workload", s.Workload.Name, "sweep", update.Sweep.ID, "cells", len(order.Targets))
	reply, err := t.updateJobs(ctx, update)
	if errors.Is(err, registry.ErrTooLarge) { // sweeps must go on
		log.Error("cannot start a spot check", "error", err)
		return false, nil
	}
	if reply.Accepted {
		hosts := statustext.ListNames(s.Hosts())
		log.Info("starting a spot check", "reason", order.Reason, "changed", s.Changed, "hosts", hosts)
	}
	return reply.Accepted, err
}

// versionIncomparable gives a version to each copy that no stack has results for, once it has lasted for a while.
func (t *jobTerm) versionIncomparable(ctx context.Context, view registry.View, statuses []jobstatus.Status) error {
	for _, s := range statuses {
		if !s.NeedsVersion {
			continue
		}
		isCheckedElsewhere := slices.ContainsFunc(statuses, func(other jobstatus.Status) bool {
			isSameCopy := other.JobID() == s.JobID() && other.State.Copy == s.State.Copy
			isChecked := other.Activity != jobstatus.Idle || other.Obstacle == jobstatus.Crashes
			return isSameCopy && isChecked && len(other.Unchecked) > 0
		})
		if isCheckedElsewhere || t.now().Sub(view.Jobs.Agents[s.GPUs[0].ID].Updated) < abandonAfter {
			continue
		}
		if _, err := t.updateJobs(ctx, jobchange.Adopt(view, s.Origin, s.InstalledJob, t.now().UTC())); err != nil {
			return err
		}
	}
	return nil
}

// clearSpotChecks cancels the sweeps of the checks that have ended, and removes them at the next audit. By then their
// tasks have left the queue. Those of a new version stay until its sweep has taken their cells over.
func (t *jobTerm) clearSpotChecks(ctx context.Context) error {
	view := t.registry.View()
	hasEnded := func(c *registry.SpotCheck) bool { return !c.IsRunning() && view.Sweeps[c.Sweep] != nil }
	for _, check := range view.Jobs.ListSpotChecks(hasEnded) {
		clearAway := t.clearSweep
		if check.Outcome == registry.SpotCheckNewVersion && t.awaitsSweep(view, check) {
			clearAway = t.stopIdleSweep
		}
		if err := clearAway(ctx, check); err != nil {
			return fmt.Errorf("clear away the spot check %s: %w", check.Sweep, err)
		}
	}
	forget := jobchange.FindForgettable(view, t.now())
	if len(forget) == 0 {
		return nil
	}
	_, err := t.updateJobs(ctx, registry.UpdateJobs{ForgetSpotChecks: forget})
	return err
}

// awaitsSweep reports whether the version that a check has found is only moments old, or is on some host and has no
// cells yet, as when its policy has reached the daily limit.
func (t *jobTerm) awaitsSweep(view registry.View, check *registry.SpotCheck) bool {
	isUnswept := func(d jobchange.Deployment) bool {
		hasVersion := d.Status == registry.JobKnown && d.Workload.Equal(check.Workload.WithJobVersion(check.Trial))
		return hasVersion && d.Pool() == check.Pool() && len(d.Own) == 0
	}
	return t.now().Sub(check.Ended) < abandonAfter || slices.ContainsFunc(t.surveyOf(view).List(), isUnswept)
}

// stopIdleSweep cancels a check's sweep that has made all its runs, if no other has taken its cells over soon after.
// They never settle, so it would be listed as running until somebody submits the matrix. Its recordings stay for that.
func (t *jobTerm) stopIdleSweep(ctx context.Context, check *registry.SpotCheck) error {
	view := t.registry.View()
	sweep := view.Sweeps[check.Sweep]
	hasTask := func(id proto.CellID) bool { return len(view.RecordOf(sweep, id).Open) > 0 }
	isRecent := t.now().Sub(check.Ended) < abandonAfter
	if sweep.Cancelled || isRecent || slices.ContainsFunc(sweep.Cells, hasTask) {
		return nil
	}
	_, err := t.Cancel(ctx, sweep.ID)
	if hasFinished := errors.As(err, new(*RefusedError)); hasFinished {
		return nil
	}
	return err
}

// clearSweep removes a check's sweep once its higher runs are stored with other cells.
func (t *jobTerm) clearSweep(ctx context.Context, check *registry.SpotCheck) error {
	sweep := t.registry.View().Sweeps[check.Sweep]
	if !sweep.Cancelled {
		_, err := t.Cancel(ctx, sweep.ID)
		if hasFinished := errors.As(err, new(*RefusedError)); !hasFinished {
			return err
		}
	}
	before := t.registry.View()
	handed, mustStay := jobchange.HandOver(before, check)
	if len(handed) > 0 || mustStay {
		return t.storeProgress(ctx, registry.UpdateJobs{Confirm: handed})
	}
	remove := registry.Retract{Seen: before.AppliedIndex, Sweeps: []proto.MatrixID{sweep.ID}}
	if _, err := t.registry.Propose(ctx, registry.Command{Retract: &remove}); err != nil {
		return err
	}
	t.deleteTraces(ctx, before, sweep)
	return nil
}

// deleteTime bounds how long the leader's loop spends on deleting the traces of one spot check.
const deleteTime = 5 * time.Second

// deleteTraces deletes the recordings that went with a spot check's sweep. Nothing else has them, since a trace names
// its cell. They would soon outnumber all others, which keeps the garbage collection from running.
func (t *jobTerm) deleteTraces(ctx context.Context, before registry.View, sweep *registry.Sweep) {
	store := t.upkeep.Store
	if store == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTime)
	defer cancel()
	inUse := upkeep.Referred(t.registry.View())
	for _, id := range sweep.Cells {
		for _, run := range before.RecordOf(sweep, id).Runs {
			if run.Trace == nil || inUse[run.Trace.Digest] {
				continue
			}
			if err := store.DeleteTrace(ctx, run.Trace.Digest); err != nil {
				t.log.Warn("cannot delete a spot check's traces; fleetctl trace gc will", "error", err)
				return
			}
		}
	}
}
