package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// version11 is the version of commands and snapshots with anything that came with release 0.12.0.
const version11 = 11

// AllApplyVersion11 reports whether every coordinator has been upgraded to release 0.12.0 or later.
func AllApplyVersion11(members map[string]Member) bool {
	_, err := gate(version11, members)
	return err == nil
}

// needsVersion11 reports whether a command has anything that version 10 does not know.
func (c Command) needsVersion11() bool {
	switch {
	case c.AddSweep != nil:
		hasNewRules := c.AddSweep.OpensOnlyChanges || c.AddSweep.SparesOtherTorch
		return hasVersion11Trigger(c.AddSweep.Rollout) || hasNewRules || c.AddSweep.CatchUp != nil
	case c.Dismiss != nil:
		return true
	case c.UpdateJobs != nil:
		isStranded := func(a Abandon) bool { return a.Gone != "" }
		return len(c.UpdateJobs.Resume) > 0 || slices.ContainsFunc(c.UpdateJobs.Abandon, isStranded)
	case c.TakeResult != nil:
		return c.TakeResult.Result.Evidence.Meters.WeightsMethod != 0
	case c.SetPrediction != nil:
		return c.SetPrediction.BorrowedAt != 0
	case c.SetProgram != nil:
		return !c.SetProgram.Jumps.IsZero()
	case c.SetCoefficients != nil:
		return slices.ContainsFunc(c.SetCoefficients.Checks, AddCheck.hasVersion11Fields)
	case c.UpdateInventory != nil:
		u := c.UpdateInventory
		return u.RunsCompared || slices.ContainsFunc(u.Increases, Increase.HasRun) || u.hasStoppedAgents()
	case c.Retract != nil:
		return c.Retract.WithLaterRuns || len(c.Retract.Checks) > 0 || c.Retract.Of != ""
	}
	return false
}

func (add AddCheck) hasVersion11Fields() bool { return add.TestsSince != 0 || add.Check.Estimated }

func hasVersion11Trigger(r *proto.Rollout) bool {
	return r != nil && r.Trigger != nil && r.Trigger.Growth != 0
}

// withoutVersion11Fields drops what a command can do without while a coordinator still runs 0.11.0.
func (c Command) withoutVersion11Fields() Command {
	switch {
	case !c.needsVersion11():
	case c.AddSweep != nil:
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.OpensOnlyChanges = false
		c.AddSweep.SparesOtherTorch = false
		c.AddSweep.CatchUp = nil
	case c.TakeResult != nil:
		c.TakeResult = new(*c.TakeResult)
		meters := &c.TakeResult.Result.Evidence.Meters
		meters.WeightsMethod = 0
		meters.Weights = nil // or it would be compared with counts of the old method
	case c.SetPrediction != nil:
		c.SetPrediction = new(*c.SetPrediction)
		c.SetPrediction.BorrowedAt = 0
	case c.SetCoefficients != nil:
		c.SetCoefficients = new(*c.SetCoefficients)
		c.SetCoefficients.Checks = slices.Clone(c.SetCoefficients.Checks)
		for i := range c.SetCoefficients.Checks {
			c.SetCoefficients.Checks[i].TestsSince = 0
			c.SetCoefficients.Checks[i].Check.Estimated = false
		}
	case c.UpdateInventory != nil:
		c.UpdateInventory = new(*c.UpdateInventory)
		c.UpdateInventory.RunsCompared = false
		c.UpdateInventory.Increases = slices.Clone(c.UpdateInventory.Increases)
		for i := range c.UpdateInventory.Increases {
			c.UpdateInventory.Increases[i].Run = GrownRun{}
		}
		c.UpdateInventory.Seen = withoutStopped(c.UpdateInventory.Seen)
	case c.Retract != nil:
		c.Retract = new(*c.Retract)
		c.Retract.WithLaterRuns = false
		c.Retract.Of = ""
	}
	return c
}

func (v View) hasVersion11Fields() bool {
	inv := v.Inventory
	if inv.RunsCompared || slices.ContainsFunc(inv.Increases, Increase.HasRun) || inv.hasStoppedAgents() {
		return true
	}
	if v.hasJumps() || len(v.KnownEdges) > 0 {
		return true
	}
	for _, sweep := range v.Sweeps {
		if sweep.hasVersion11Fields() {
			return true
		}
	}
	for _, r := range v.Records.All() {
		if r.hasVersion11Fields() || slices.ContainsFunc(r.Earlier, (*Record).hasVersion11Fields) {
			return true
		}
	}
	return false
}

func (s *Sweep) hasVersion11Fields() bool {
	hasCatchUpFields := s.CatchUp != nil || s.Dismissed != nil || len(s.Retracted) > 0
	return hasVersion11Trigger(s.Rollout) || s.OpensOnlyChanges || hasCatchUpFields
}

func (r *Record) hasVersion11Fields() bool {
	hasMethod := func(run Run) bool { return run.Meters.WeightsMethod != 0 }
	isEstimated := r.Check != nil && r.Check.Estimated
	hasNewIndex := r.TestsSince != 0 || r.BorrowedAt != 0
	return hasNewIndex || isEstimated || slices.ContainsFunc(r.Runs, hasMethod)
}
