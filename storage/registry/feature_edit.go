package registry

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// These functions request a feature in a command, or drop it, in the order of the table in features.go.

// requestKeepAll waits until KeepAll makes a difference, so that the log stays in an older format until then.
func requestKeepAll(c *Command, v View) {
	if c.SetCoefficients != nil && len(v.History[c.SetCoefficients.Key]) >= HistoryLimit {
		edit(&c.SetCoefficients).KeepAll = true
	}
}

func dropBaselines(c *Command) {
	if c.TakeResult != nil {
		edit(&c.TakeResult).Result.Evidence.Meters.BaselineContext = 0
		return
	}
	u := edit(&c.UpdateInventory)
	editEach(&u.Runs, func(add *AddRun) { add.Run.BaselineContext = 0 })
	editEach(&u.Seen, func(s *Sighting) { *s = s.withoutBaseline() })
}

func (s Sighting) withoutBaseline() Sighting {
	s.Baseline = proto.Baseline{}
	s.Stale = false
	s.Inherited = false
	s.From = proto.Stack{}
	s.Differed = proto.GPUDifference{}
	return s
}

func dropKeepResults(c *Command) {
	if c.Settle != nil {
		edit(&c.Settle).KeepResults = false
		return
	}
	retract := edit(&c.Retract)
	retract.KeepResults = false
	retract.Lost = false
}

func dropWhatRan(c *Command) {
	evidence := &edit(&c.TakeResult).Result.Evidence
	evidence.Manifest = nil
	evidence.Copy = ""
	evidence.Allocations = ""
}

func dropChangedJob(c *Command) {
	rollout := edit(&edit(&c.AddSweep).Rollout)
	rollout.Job = nil
	if rollout.Trigger != nil {
		edit(&rollout.Trigger).Kind = proto.TriggerNewStack
	}
}

func requestMergeEqual(c *Command, _ View) {
	if c.AddSweep != nil {
		add := edit(&c.AddSweep)
		add.MergeEqual = add.Remeasure
	}
}

func requestOneSeries(c *Command, _ View) {
	if c.SetCoefficients != nil && c.SetCoefficients.Key.Origin != proto.OriginImported {
		edit(&c.SetCoefficients).OneSeries = true
	}
}

func dropRevisionsByName(c *Command) {
	add := edit(&c.AddRevisions)
	add.OneSeries = false
	add.Revisions = slices.DeleteFunc(slices.Clone(add.Revisions), Revision.isByName)
}

func dropStandings(c *Command) {
	u := edit(&c.UpdateInventory)
	u.Standings = nil
	editEach(&u.Seen, func(s *Sighting) { *s = s.withoutStanding() })
}

func (s Sighting) withoutStanding() Sighting {
	s.Announced = false
	s.FirstSeen = time.Time{}
	s.Standing = ""
	s.WasNormal = false
	return s
}

func dropAgentCopies(c *Command) {
	editEach(&edit(&c.UpdateJobs).Agents, func(a *AgentJobs) { a.Copies = nil })
}

func dropSeveralProcesses(c *Command) {
	u := edit(&c.UpdateSuspicions)
	u.Put = slices.DeleteFunc(slices.Clone(u.Put), Suspicion.isOfSeveralProcesses)
}

func requestOpensOnlyChanges(c *Command, _ View) {
	if c.AddSweep != nil {
		edit(&c.AddSweep).OpensOnlyChanges = true
	}
}

func requestSparesOtherTorch(c *Command, _ View) {
	if c.AddSweep != nil {
		add := edit(&c.AddSweep)
		add.SparesOtherTorch = add.Remeasure
	}
}

func dropGrownRuns(c *Command) {
	u := edit(&c.UpdateInventory)
	u.RunsCompared = false
	editEach(&u.Increases, func(i *Increase) { i.Run = GrownRun{} })
}

func dropTakeBack(c *Command) {
	retract := edit(&c.Retract)
	retract.WithLaterRuns = false
	retract.Of = ""
}

func dropWhatChecksTest(c *Command) {
	editEach(&edit(&c.SetCoefficients).Checks, func(add *AddCheck) {
		add.TestsSince = 0
		add.Check.Estimated = false
	})
}

func dropWeights(c *Command) {
	meters := &edit(&c.TakeResult).Result.Evidence.Meters
	meters.WeightsMethod = 0
	meters.Weights = nil // or it would be compared with counts of the old method
}

func dropStoppedAgents(c *Command) {
	editEach(&edit(&c.UpdateInventory).Seen, func(s *Sighting) { s.Stopped = false })
}

func dropNoise(c *Command) {
	editEach(&edit(&c.UpdateInventory).Start, func(start *StartCheck) {
		editEach(&start.Cells, func(cell *CheckedCell) { cell.Noise = 0 })
	})
}
