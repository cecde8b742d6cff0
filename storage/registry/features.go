package registry

import "slices"

// OldestPeerFormat is the newest format of release 0.14.0, the oldest that may run beside this build. Nothing is
// written in an older format, though all of them are read.
const OldestPeerFormat = 13

// oldestPeerRelease names that release in messages.
const oldestPeerRelease = "0.14.0"

// features has what was added to the stored formats after OldestPeerFormat, oldest first. CONTRIBUTING.md says how to
// add an entry. Functions that are too long for a line stand beside their feature.
var features = []feature{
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
	{
		name: "allocator settings of a job's own", format: 14,
		inCommand: func(c Command) bool { return c.evidence().Meters.OwnSettings != "" },
		drop:      dropOwnSettings,
		inRun:     func(r *Run) bool { return r.Meters.OwnSettings != "" },
	},
	{
		name: "plans of cuFFT", format: 14,
		inCommand: func(c Command) bool { return hasFFTPlans(c.evidence().Meters) },
		drop:      dropFFTPlans,
		inRun:     func(r *Run) bool { return hasFFTPlans(r.Meters) },
	},
	{
		name: FeatureLeaps, format: 14,
		inCommand: setsLargestWorkspace,
		drop:      func(c *Command) { edit(&c.SetPrediction).Prediction.LargestWorkspace = 0 },
		inRecord:  func(r *Record) bool { return r.Prediction != nil && r.Prediction.LargestWorkspace > 0 },
	},
	{
		name: "counts of repeated runs", format: 14,
		inCommand: func(c Command) bool { return c.evidence().Runs != 0 },
		drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.Runs = 0 },
		inRun:     func(r *Run) bool { return r.Repeats != 0 },
	},
	{
		name: "reasons for fresh runs", format: 14,
		inCommand: func(c Command) bool { return c.evidence().FreshBecause != "" },
		drop:      func(c *Command) { edit(&c.TakeResult).Result.Evidence.FreshBecause = "" },
		inRun:     func(r *Run) bool { return r.FreshBecause != "" },
	},
	{
		name: "late results of a measurement that comes back", format: 14,
		request:   func(c *Command, _ View) { c.KeepLate = c.MayLoseRuns() },
		inCommand: func(c Command) bool { return c.KeepLate },
		drop:      func(c *Command) { c.KeepLate = false },
	},
}
