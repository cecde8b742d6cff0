package registry

// OldestPeerFormat is the newest format of release 0.15.0, the oldest that may run beside this build. Nothing is
// written in an older format, though all of them are read.
const OldestPeerFormat = 14

// oldestPeerRelease names that release in messages.
const oldestPeerRelease = "0.15.0"

// features has what was added to the stored formats after OldestPeerFormat, oldest first. CONTRIBUTING.md says how to
// add an entry. Functions that are too long for a line stand beside their feature.
var features = []feature{
	{
		name: FeatureSettling, format: 15,
		inCommand: func(c Command) bool { return hasSettling(c.evidence().Steps) },
		drop:      dropSettling,
		inRun:     func(r *Run) bool { return hasSettling(r.Steps) },
	},
	{
		name: "judgements of stored training", format: 15,
		inCommand: func(c Command) bool { return c.SetSettling != nil },
	},
	{
		name: "a job's use of the allocator's settings", format: 15,
		inCommand: func(c Command) bool { return c.evidence().Meters.SettingsUse != "" },
		drop:      dropSettingsUse,
		inRun:     func(r *Run) bool { return r.Meters.SettingsUse != "" },
	},
	{
		name: "a job's loops", format: 15,
		inCommand: func(c Command) bool { return hasLoops(c.evidence().Steps) },
		drop:      dropLoops,
		inRun:     func(r *Run) bool { return hasLoops(r.Steps) },
	},
	{name: FeatureJoinedChecks, format: 15, inCommand: hasJoinedChecks, drop: dropJoins},
	{
		name: "healing of unfinished cells", format: 15,
		inCommand: func(c Command) bool { return c.Retract != nil && len(c.Retract.Unfinished) > 0 },
	},
	{
		name: "upper limits", format: 15,
		inCommand: hasUpperLimits,
		inSweep:   func(s *Sweep) bool { return len(s.UpperLimits) > 0 },
	},
	{name: "packed cells", format: 15, request: requestPackedCells, inCommand: hasPackedCells, drop: unpackCells},
	{
		name: "sizes that are measured on request", format: 15,
		inCommand: hasAskedSize,
		inSweep:   func(s *Sweep) bool { return s.HasTrigger(TriggerQuestion) },
	},
}
