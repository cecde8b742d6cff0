package registry

import "slices"

// features is the history of the stored formats, oldest first. An entry of a released format never changes.
// CONTRIBUTING.md says how to add one, and the functions that are too long for a line are in feature_find.go and
// feature_edit.go, or beside their feature.
var features = []feature{
	// Release 0.3.0
	{
		name: "forward times", format: 2,
		inCommand: func(c Command) bool { return c.evidence().Meters.ForwardSeconds != 0 },
		drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.Meters.ForwardSeconds = 0 },
		inRun:     func(r *Run) bool { return r.Meters.ForwardSeconds != 0 },
	},

	// Release 0.4.0
	{
		name: "cells that name a torch", format: 3,
		inCommand: hasTorchCells,
		inRecord:  func(r *Record) bool { return r.Cell.Torch != "" },
	},
	{
		name: FeatureFormulas, format: 3,
		inCommand: hasFormulas,
	},
	{
		name: "keeping all fits", format: 3,
		request:   requestKeepAll,
		inCommand: func(c Command) bool { return c.SetCoefficients != nil && c.SetCoefficients.KeepAll },
		drop:      func(c *Command) { edit(&c.SetCoefficients).KeepAll = false },
	},

	// Release 0.5.0
	{
		name: "sweeps that want check runs", format: 4,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.Search.Checks != 0 },
		drop:      func(c *Command) { edit(&c.AddSweep).Search.Checks = 0 },
		inSweep:   func(s *Sweep) bool { return s.Search.Checks != 0 },
	},
	{
		name: "check runs", format: 4,
		inCommand: func(c Command) bool { return c.SetCoefficients != nil && len(c.SetCoefficients.Checks) > 0 },
		drop:      func(c *Command) { edit(&c.SetCoefficients).Checks = nil },
		inSweep:   func(s *Sweep) bool { return len(s.Checks) > 0 },
	},

	// Release 0.6.0
	{
		name: "the inventory", format: 5,
		inCommand: func(c Command) bool { return c.UpdateInventory != nil },
		inView:    func(v View) bool { return v.Inventory.Index > 0 || len(v.Inventory.GPUs) > 0 },
	},
	{
		name: "acknowledged rollouts", format: 5,
		inCommand: func(c Command) bool { return c.Acknowledge != nil || c.rollout().Acknowledged != nil },
		inSweep:   func(s *Sweep) bool { return s.rollout().Acknowledged != nil },
	},
	{
		name: "retractions", format: 5,
		inCommand: func(c Command) bool { return c.Retract != nil },
		inView:    func(v View) bool { return v.Removed > 0 },
	},
	{
		name: "times of backups", format: 5,
		inCommand: func(c Command) bool { return c.NoteBackup != nil },
		inView:    func(v View) bool { return !v.LastBackup.IsZero() },
	},
	{
		name: "names of submitters", format: 5,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.By != "" },
		drop:      func(c *Command) { edit(&c.AddSweep).By = "" },
		inSweep:   func(s *Sweep) bool { return s.By != "" },
	},
	{
		name: "measuring again", format: 5,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.Remeasure },
		inSweep:   func(s *Sweep) bool { return s.Remeasured },
		inRecord:  func(r *Record) bool { return len(r.Earlier) > 0 },
	},

	// Release 0.7.0
	{
		name: FeatureBaselines, format: 6,
		inCommand: hasBaselines,
		drop:      dropBaselines,
		inRun:     func(r *Run) bool { return r.Meters.BaselineContext != 0 },
		inGPU:     (*GPU).hasBaselines,
	},
	{
		name: FeatureKeptResults, format: 6,
		inCommand: keepsResults,
		drop:      dropKeepResults,
		inView:    View.hasResumedSettlements,
		inRecord:  func(r *Record) bool { return r.Kept || r.Wrong || isResumed(r.Settled) },
	},
	{
		name: FeatureRevisions, format: 6,
		inCommand: func(c Command) bool { return c.AddRevisions != nil },
		inView:    func(v View) bool { return len(v.Served) > 0 },
	},
	{
		name: FeatureRestores, format: 6,
		inView: func(v View) bool { return v.Restores.Floor > 0 },
	},
	{
		name: FeatureLapses, format: 6,
		inCommand: func(c Command) bool { return c.Acknowledge != nil && c.Acknowledge.Lapse },
	},
	{name: FeatureConfirmedBackups, format: 6}, // it changes only who proposes NoteBackup

	// Release 0.8.0
	{
		name: FeatureJobFiles, format: 7,
		inCommand: func(c Command) bool { return c.UpdateJobs != nil || wantsSpotChecks(c.rollout()) },
		inView:    func(v View) bool { return v.Jobs.Index > 0 },
		inSweep:   func(s *Sweep) bool { return wantsSpotChecks(s.rollout()) },
	},
	{
		name: "runs that say what ran", format: 7,
		inCommand: saysWhatRan,
		drop:      dropWhatRan,
		inRun:     func(r *Run) bool { return r.Copy != "" || r.Allocations != "" },
	},
	{
		name: "rollouts of a changed job", format: 7,
		inCommand: func(c Command) bool { return c.rollout().Job != nil },
		drop:      dropChangedJob,
		inSweep:   func(s *Sweep) bool { return s.rollout().Job != nil },
	},
	{
		name: "merging equal results", format: 7,
		request:   requestMergeEqual,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.MergeEqual },
		drop:      func(c *Command) { edit(&c.AddSweep).MergeEqual = false },
	},
	{
		name: "one series of fits", format: 7,
		request:   requestOneSeries,
		inCommand: func(c Command) bool { return c.SetCoefficients != nil && c.SetCoefficients.OneSeries },
		drop:      func(c *Command) { edit(&c.SetCoefficients).OneSeries = false },
		inView:    View.hasSeriesOfFits,
	},
	{
		name: FeatureRevisionsByName, format: 7,
		inCommand: hasRevisionsByName,
		drop:      dropRevisionsByName,
		inView:    View.hasRevisionsByName,
	},
	{
		name: FeatureGPUStandings, format: 7,
		inCommand: hasStandings,
		drop:      dropStandings,
		inGPU:     (*GPU).hasStanding,
	},

	// Release 0.9.0
	{
		name: FeatureSpotChecks, format: 8,
		inCommand: hasSpotChecks,
		inView:    func(v View) bool { return len(v.Jobs.SpotChecks) > 0 },
		inRecord:  func(r *Record) bool { return r.Recheck != nil || len(r.Alike) > 0 },
	},
	{
		name: FeatureWatchedCopies, format: 8,
		inCommand: hasWatchedCopies,
		inView:    func(v View) bool { return hasValue(v.Jobs.Known, (*Job).hasWatchedCopies) },
	},
	{
		name: FeatureAgentCopies, format: 8,
		inCommand: hasAgentCopies,
		drop:      dropAgentCopies,
		inView:    View.hasAgentCopies,
	},
	{
		name: FeatureOwnRecordings, format: 8,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.RecordAll },
		drop:      func(c *Command) { edit(&c.AddSweep).RecordAll = false },
		inRecord:  func(r *Record) bool { return r.RecordsItself },
	},
	{
		name: FeatureSuspicions, format: 8,
		inCommand: func(c Command) bool { return c.UpdateSuspicions != nil },
		inView:    func(v View) bool { return len(v.Suspicions) > 0 },
	},

	// Release 0.10.0
	{
		name: FeatureNoFormula, format: 9,
		inCommand: func(c Command) bool { return c.NoteNoFormula != nil },
		inView:    func(v View) bool { return len(v.NoFormulas) > 0 },
	},
	{
		name: FeatureReportedSizes, format: 9,
		inCommand: hasReportedSizes,
		inSweep:   (*Sweep).IsForReport,
	},
	{
		name: "variation of earlier peaks", format: 9,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.KeepVariation },
		drop:      func(c *Command) { edit(&c.AddSweep).KeepVariation = false },
		inRecord:  func(r *Record) bool { return r.Variation != nil },
	},
	{
		name: FeatureHigherRuns, format: 9,
		inCommand: hasHigherRuns,
	},

	// Release 0.11.0
	{
		name: "carried runs", format: 10,
		request:   func(c *Command, _ View) { c.CarryRuns = c.MayLoseRuns() },
		inCommand: func(c Command) bool { return c.CarryRuns },
		drop:      func(c *Command) { c.CarryRuns = false },
		inRecord:  func(r *Record) bool { return len(r.Carried) > 0 },
	},
	{
		name: FeatureCutPieces, format: 10,
		inCommand: cutsPieces,
		inView:    View.cutsPieces,
	},
	{
		name: FeatureSeveralProcesses, format: 10,
		inCommand: suspectsSeveralProcesses,
		drop:      dropSeveralProcesses,
		inView:    func(v View) bool { return hasValue(v.Suspicions, (*Suspicion).isOfSeveralProcesses) },
	},

	// Release 0.12.0
	{
		name: "sweeps of several jobs, parameters of commands and large sizes", format: 11,
		inCommand: hasWiderCells,
		inView:    View.hasWiderCells,
	},
	{
		name: "rollouts that open only for changes", format: 11,
		request:   requestOpensOnlyChanges,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.OpensOnlyChanges },
		drop:      func(c *Command) { edit(&c.AddSweep).OpensOnlyChanges = false },
		inSweep:   func(s *Sweep) bool { return s.OpensOnlyChanges },
	},
	{
		name: "sparing the check runs of another torch", format: 11,
		request:   requestSparesOtherTorch,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.SparesOtherTorch },
		drop:      func(c *Command) { edit(&c.AddSweep).SparesOtherTorch = false },
	},
	{
		name: "sweeps that catch up", format: 11,
		inCommand: func(c Command) bool { return c.AddSweep != nil && c.AddSweep.CatchUp != nil },
		drop:      func(c *Command) { edit(&c.AddSweep).CatchUp = nil },
		inSweep:   func(s *Sweep) bool { return s.CatchUp != nil },
	},
	{
		name: "dismissals", format: 11,
		inCommand: func(c Command) bool { return c.Dismiss != nil },
		inSweep:   func(s *Sweep) bool { return s.Dismissed != nil },
	},
	{
		name: FeatureGrownRuns, format: 11,
		inCommand: func(c Command) bool { return c.inventory().RunsCompared || hasGrownRuns(c.inventory().Increases) },
		drop:      dropGrownRuns,
		inView:    func(v View) bool { return v.Inventory.RunsCompared || hasGrownRuns(v.Inventory.Increases) },
	},
	{
		name: FeatureGrowthSweeps, format: 11,
		inCommand: func(c Command) bool { return followsGrowth(c.rollout()) },
		inSweep:   func(s *Sweep) bool { return followsGrowth(s.rollout()) },
	},
	{
		name: FeatureTakeBack, format: 11,
		inCommand: func(c Command) bool { return c.Retract != nil && (c.Retract.WithLaterRuns || c.Retract.Of != "") },
		drop:      dropTakeBack,
		inSweep:   func(s *Sweep) bool { return len(s.Retracted) > 0 },
	},
	{
		name: FeatureDiscardedChecks, format: 11,
		inCommand: func(c Command) bool { return c.Retract != nil && len(c.Retract.Checks) > 0 },
	},
	{
		name: "what a check run tests", format: 11,
		inCommand: saysWhatChecksTest,
		drop:      dropWhatChecksTest,
		inRecord:  func(r *Record) bool { return r.TestsSince != 0 || (r.Check != nil && r.Check.Estimated) },
	},
	{
		name: "when a prediction was borrowed", format: 11,
		inCommand: func(c Command) bool { return c.SetPrediction != nil && c.SetPrediction.BorrowedAt != 0 },
		drop:      func(c *Command) { edit(&c.SetPrediction).BorrowedAt = 0 },
		inRecord:  func(r *Record) bool { return r.BorrowedAt != 0 },
	},
	{
		name: "methods of counting weights", format: 11,
		inCommand: func(c Command) bool { return c.evidence().Meters.WeightsMethod != 0 },
		drop:      dropWeights,
		inRun:     func(r *Run) bool { return r.Meters.WeightsMethod != 0 },
	},
	{
		name: FeatureJumps, format: 11,
		inCommand: func(c Command) bool { return c.SetProgram != nil && !c.SetProgram.Jumps.IsZero() },
		inView:    func(v View) bool { return v.hasJumps() || len(v.KnownEdges) > 0 },
	},
	{
		name: FeatureStrandedCells, format: 11,
		inCommand: hasStrandedCells,
	},
	{
		name: FeatureStoppedAgents, format: 11,
		inCommand: func(c Command) bool { return c.hasSighting(func(s Sighting) bool { return s.Stopped }) },
		drop:      dropStoppedAgents,
		inGPU:     func(g *GPU) bool { return g.Stopped },
	},
	{
		name: "noise of checked cells", format: 11,
		inCommand: startsNoisyChecks,
		drop:      dropNoise,
		inGPU:     func(g *GPU) bool { return g.Check.isNoisy() || g.Previous.isNoisy() },
	},

	// Release 0.13.0
	{
		name: "carried spread", format: 12,
		request:   func(c *Command, _ View) { c.CarrySpread = c.MayLoseRuns() },
		inCommand: func(c Command) bool { return c.CarrySpread },
		drop:      func(c *Command) { c.CarrySpread = false },
		inRecord:  carriesPassedQuota,
	},

	// Release 0.14.0
	{
		name: FeatureHabits, format: 13,
		inCommand: func(c Command) bool { return !c.evidence().Habits.IsZero() },
		drop:      dropHabits,
		inRun:     func(r *Run) bool { return !r.Habits.IsZero() },
	},
	{
		name: "sweeps that compare their sizes", format: 13,
		request:   requestComparesSizes,
		inCommand: comparesSizes,
		drop:      dropComparesSizes,
		inSweep:   func(s *Sweep) bool { return s.ComparesSizes },
	},
	{
		name: "taking back unfinished reported sizes", format: 13,
		inCommand: func(c Command) bool { return c.Retract != nil && c.Retract.WithUnfinished },
		drop:      func(c *Command) { edit(&c.Retract).WithUnfinished = false },
	},

	// Release 0.15.0
	{
		name: "matrices with workload.ignore_env", format: 14,
		inCommand: ignoresVariables,
		inSweep:   func(s *Sweep) bool { return len(s.IgnoreEnv) > 0 },
	},
	{
		name: FeatureSteps, format: 14,
		inCommand: func(c Command) bool { return c.evidence().Steps != nil },
		drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.Steps = nil },
		inRun:     func(r *Run) bool { return r.Steps != nil },
	},
	{
		name: "results that are out of date for lack of steps", format: 14,
		inCommand: func(c Command) bool { return slices.ContainsFunc(c.inventory().Increases, isForSteps) },
		inView:    func(v View) bool { return slices.ContainsFunc(v.Inventory.Increases, isForSteps) },
	},
	{
		name: "withheld credentials", format: 14,
		inCommand: func(c Command) bool { return slices.ContainsFunc(c.evidence().Habits.Withheld, isCredential) },
		drop:      dropCredentials,
		inRun:     func(r *Run) bool { return slices.ContainsFunc(r.Habits.Withheld, isCredential) },
	},
	{
		name: "teams", format: 14,
		inCommand: hasTeam,
		drop:      dropTeam,
		inSweep:   func(s *Sweep) bool { return s.Team != "" },
		inView:    View.hasImportWithTeam,
	},
	{
		name: FeatureFleetID, format: 14,
		inCommand: func(c Command) bool { return c.NameFleet != nil },
		inView:    func(v View) bool { return v.FleetID != "" },
	},
	ownSettingsFeature,
	fftPlansFeature,
	leapsFeature,
}
