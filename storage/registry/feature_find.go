package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// These functions find a feature in a command or a view, in the order of the table in features.go.

// evidence returns that of the command's result, or the zero value.
func (c Command) evidence() proto.Evidence {
	if c.TakeResult == nil {
		return proto.Evidence{}
	}
	return c.TakeResult.Result.Evidence
}

// rollout returns that of the command's sweep, or the zero value.
func (c Command) rollout() proto.Rollout {
	if c.AddSweep == nil || c.AddSweep.Rollout == nil {
		return proto.Rollout{}
	}
	return *c.AddSweep.Rollout
}

// inventory returns the command's update of the inventory, or the zero value.
func (c Command) inventory() UpdateInventory { return *cmp.Or(c.UpdateInventory, &UpdateInventory{}) }

// jobs returns the command's update of the jobs, or the zero value.
func (c Command) jobs() UpdateJobs { return *cmp.Or(c.UpdateJobs, &UpdateJobs{}) }

func (c Command) hasSighting(test func(Sighting) bool) bool {
	return slices.ContainsFunc(c.inventory().Seen, test)
}

func hasTorchCells(c Command) bool {
	namesTorch := func(cell proto.Cell) bool { return cell.Torch != "" }
	return c.AddSweep != nil && slices.ContainsFunc(c.AddSweep.Cells, namesTorch)
}

func hasFormulas(c Command) bool {
	isFormula := func(m proto.Coefficients) bool { return m.Revision != 0 || len(m.Margins) > 0 || m.Checked != nil }
	return c.SetCoefficients != nil && slices.ContainsFunc(c.SetCoefficients.Models, isFormula)
}

func hasBaselines(c Command) bool {
	hasContext := func(add AddRun) bool { return add.Run.BaselineContext != 0 }
	inInventory := c.hasSighting(Sighting.hasBaseline) || slices.ContainsFunc(c.inventory().Runs, hasContext)
	return inInventory || c.evidence().Meters.BaselineContext != 0
}

func (s Sighting) hasBaseline() bool { return s != s.withoutBaseline() }

func (g *GPU) hasBaselines() bool {
	return g.hasBaseline() || g.Check.baselineContext() > 0 || g.Previous.baselineContext() > 0
}

func keepsResults(c Command) bool {
	if c.Retract != nil {
		return c.Retract.KeepResults || c.Retract.Lost
	}
	return c.Settle != nil && c.Settle.KeepResults
}

func isResumed(s *Settlement) bool { return s != nil && s.Resumes > 0 }

func (v View) hasResumedSettlements() bool {
	for key, settlements := range v.Settlements {
		if slices.ContainsFunc(settlements, isResumed) && v.Records.Get(key) != nil {
			return true
		}
	}
	return false
}

func wantsSpotChecks(r proto.Rollout) bool { return r.Policy != nil && r.Policy.SpotCheckSeconds != 0 }

func saysWhatRan(c Command) bool {
	evidence := c.evidence()
	return evidence.Manifest != nil || evidence.Copy != "" || evidence.Allocations != ""
}

func (v View) hasSeriesOfFits() bool {
	isOfSeries := func(set *CoefficientSet) bool { return set.Asked > 0 || set.Refitted > 0 }
	return slices.ContainsFunc(v.GroupKeys(), func(key GroupKey) bool {
		return slices.ContainsFunc(v.Revisions(key), isOfSeries)
	})
}

func (r Revision) isByName() bool { return r.Key.IsForAllVersions() }

func hasRevisionsByName(c Command) bool {
	add := c.AddRevisions
	return add != nil && (add.OneSeries || slices.ContainsFunc(add.Revisions, Revision.isByName))
}

func (v View) hasRevisionsByName() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(v.Served)), GroupKey.IsForAllVersions)
}

func hasStandings(c Command) bool {
	return c.inventory().Standings != nil || c.hasSighting(Sighting.hasStanding)
}

func (s Sighting) hasStanding() bool { return s != s.withoutStanding() }

func hasSpotChecks(c Command) bool {
	u := c.jobs()
	items := len(u.SpotChecks) + len(u.ForgetSpotChecks) + len(u.Rechecks) + len(u.Confirm)
	return items > 0 || u.Sweep != nil
}

func hasWatchedCopies(c Command) bool { return slices.ContainsFunc(c.jobs().Put, Job.hasWatchedCopies) }

func (j Job) hasWatchedCopies() bool {
	return slices.ContainsFunc(j.Copies, func(c Copy) bool { return c.Pending || c.WatchedSince > 0 })
}

func hasAgentCopies(c Command) bool {
	return slices.ContainsFunc(c.jobs().Agents, func(a AgentJobs) bool { return a.Copies != nil })
}

func (v View) hasAgentCopies() bool {
	return hasValue(v.Jobs.Agents, func(a *AgentJobs) bool { return len(a.Copies) > 0 })
}

func hasReportedSizes(c Command) bool {
	if c.UpdateSuspicions != nil {
		return len(c.UpdateSuspicions.Sizes) > 0
	}
	return c.AddSweep != nil && c.AddSweep.Reported != nil
}

func hasHigherRuns(c Command) bool {
	return slices.ContainsFunc(c.jobs().Confirm, func(confirmed Confirmation) bool { return len(confirmed.Runs) > 0 })
}

func cutsPieces(c Command) bool {
	return c.AddRevisions != nil && slices.ContainsFunc(c.AddRevisions.Revisions, Revision.cutsPieces)
}

func (v View) cutsPieces() bool {
	return hasValue(v.Served, func(all []*Revision) bool { return slices.ContainsFunc(all, (*Revision).cutsPieces) })
}

func (r Revision) cutsPieces() bool {
	return slices.ContainsFunc(r.Pieces, func(p Piece) bool { return p.Domain != nil })
}

// isOfSeveralProcesses reports whether an older leader would take the suspicion for a cap that was hit.
func (s Suspicion) isOfSeveralProcesses() bool { return s.Kind == SuspectSeveralProcesses }

func suspectsSeveralProcesses(c Command) bool {
	return c.UpdateSuspicions != nil && slices.ContainsFunc(c.UpdateSuspicions.Put, Suspicion.isOfSeveralProcesses)
}

// isWiderCell reports whether builds up to 0.11.0 would get a cell wrong, in a sweep that begins with first. They take
// a sweep for one job, drop a command's parameters, and overflow at the largest sizes.
func isWiderCell(c, first proto.Cell) bool {
	hasCommandParams := c.Workload.DescribeCommandParams() != ""
	return c.IsLarge() || hasCommandParams || c.Workload.CompareVariants(first.Workload) != 0
}

// hasWiderCells leaves out a sweep without a source, such as that of a reported size. It only follows one that has a
// source, and the older builds made it too.
func hasWiderCells(c Command) bool {
	add := c.AddSweep
	if add == nil || add.Source == "" {
		return false
	}
	return slices.ContainsFunc(add.Cells, func(cell proto.Cell) bool { return isWiderCell(cell, add.Cells[0]) })
}

func (v View) hasWiderCells() bool {
	for _, s := range v.Sweeps {
		if s.Source == "" {
			continue
		}
		var first *Record
		for _, id := range s.Cells {
			r := v.Records.Get(Key{Origin: s.Origin, Cell: id})
			first = cmp.Or(first, r)
			if r != nil && isWiderCell(r.Cell, first.Cell) {
				return true
			}
		}
	}
	return false
}

func hasGrownRuns(increases Increases) bool { return slices.ContainsFunc(increases, Increase.HasRun) }

func followsGrowth(r proto.Rollout) bool { return r.Trigger != nil && r.Trigger.Growth != 0 }

func saysWhatChecksTest(c Command) bool {
	says := func(add AddCheck) bool { return add.TestsSince != 0 || add.Check.Estimated }
	return c.SetCoefficients != nil && slices.ContainsFunc(c.SetCoefficients.Checks, says)
}

func hasStrandedCells(c Command) bool {
	isStranded := func(a Abandon) bool { return a.Gone != "" }
	return len(c.jobs().Resume) > 0 || slices.ContainsFunc(c.jobs().Abandon, isStranded)
}

func hasNoise(cells []CheckedCell) bool {
	return slices.ContainsFunc(cells, func(c CheckedCell) bool { return c.Noise > 0 })
}

func startsNoisyChecks(c Command) bool {
	return slices.ContainsFunc(c.inventory().Start, func(start StartCheck) bool { return hasNoise(start.Cells) })
}

// isNoisy reports whether a cell of the check has noise. The check may be nil.
func (c *GPUCheck) isNoisy() bool { return c != nil && hasNoise(c.Cells) }

func carriesPassedQuota(r *Record) bool {
	return slices.ContainsFunc(r.Carried, func(run CountedRun) bool { return run.PassedQuota })
}
