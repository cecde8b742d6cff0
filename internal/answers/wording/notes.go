package wording

import (
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Remark is a note without a code of its own. It is written where it arises.
func Remark(format string, args ...any) warning.Warning {
	return newf(warning.Remark, format, args...)
}

// Run names one run.
type Run struct {
	SeqLen, Batch int
	// Task is empty and Time is zero if an older release has kept only the run's peaks.
	Task proto.TaskID
	Time time.Time
}

// HighRun is for an answer that one run has raised.
func HighRun(run Run, by proto.Bytes) warning.Warning {
	name := "an earlier run"
	if run.Task != "" {
		name = fmt.Sprintf("run %s of %s", run.Task, run.Time.UTC().Format(time.DateOnly))
	}
	return newf(warning.HighRun, "this includes %s for %s, which took more than expected at length %d and batch %d; "+
		"if the job no longer does that, submit its matrix with --remeasure --again",
		inMiB(by), name, run.SeqLen, run.Batch)
}

// AtMost is for a boundary that is only an upper bound.
func AtMost() warning.Warning {
	return warning.New(warning.AtMost,
		"the search stopped at quota.min or took coarse steps; sweep without them for a lower cap")
}

// OverCard is for a quota that exceeds the card.
func OverCard(card proto.Bytes) warning.Warning {
	return newf(warning.OverCard, "this is more than the card has (%s): the run does not fit on it", card)
}

// PieceOverCard is for a piece of a formula that exceeds the card at some of its sizes.
func PieceOverCard(card proto.Bytes) warning.Warning {
	return newf(warning.OverCard, "at some sizes this gives more than the card has (%s); "+
		"a quota may show that they fit all the same", card.InMiB())
}

// Simulated says how results came about that no real card has measured. It has no message for any others.
func Simulated(origin proto.Origin, driver string) warning.Warning {
	switch {
	case proto.GPUKindOf(driver) == proto.GPUVirtual:
		return warning.New(warning.Simulated,
			"these results are simulated on a virtual GPU, which assumes the size of the CUDA context; "+
				"nothing ran on a real GPU")
	case origin == proto.OriginSimulated:
		return warning.New(warning.Simulated,
			"these results are simulated from recordings, and nothing ran on a real GPU")
	}
	return warning.Warning{}
}

// BuiltIn is for every answer from the built-in measurements.
func BuiltIn(gpu, driver, torch string) warning.Warning {
	return newf(warning.BuiltIn, "these are built-in measurements of one %s, driver %s, torch %s", gpu, driver, torch)
}

// Restored is for some hosts that have not reported since a backup was restored.
func Restored(hosts []string) warning.Warning {
	const mostNamed = 3
	return newf(warning.Restored, "a backup was restored, and nothing has been heard from %s since; a newer driver or "+
		"firmware there may need more: start the agents or, if a host is gone for good, run %s",
		lists.JoinFirst(hosts, mostNamed), statustext.ForgetCommand)
}

// SeveralVersions is for a job whose hosts differ. whoHasWhich says how.
func SeveralVersions(whoHasWhich string) warning.Warning {
	return warning.New(warning.SeveralVersions, whoHasWhich+"; this holds for each")
}

// AgentsStopped is for some hosts whose agents stopped up to so long ago.
func AgentsStopped(hosts []string, longest time.Duration) warning.Warning {
	const mostNamed = 3
	if len(hosts) == 1 {
		return newf(warning.AgentStopped, "the agent of %s is stopped, and has not looked at the job's files for %s",
			hosts[0], describeAge(longest))
	}
	return newf(warning.AgentStopped,
		"the agents of %s are stopped, and have not looked at the job's files for up to %s",
		lists.JoinFirst(hosts, mostNamed), describeAge(longest))
}

func describeAge(age time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case age >= 2*day:
		return lists.Counted(int(age/day), "day")
	case age >= 2*time.Hour:
		return lists.Counted(int(age/time.Hour), "hour")
	}
	return lists.Counted(max(1, int(age/time.Minute)), "minute")
}

// BelowNewest is for a pinned formula that is still enough.
func BelowNewest() warning.Warning {
	return warning.New(warning.BelowNewest,
		"the newest formula is higher at some sizes, but this one covers all that its sizes are known to need")
}

// NoRevision is for a formula that cannot be pinned.
func NoRevision() warning.Warning {
	return warning.New(warning.NoRevision,
		"this formula is up to date, but cannot be pinned: name one driver or all, or ask again later")
}

// CoversSteps is for a size that gets what a larger one needs.
func CoversSteps() warning.Warning {
	return Remark("memory rises in steps that were not located, so the answer covers the next larger run: " +
		"sweep this size for a lower cap")
}

// CoversSwings is for a size of a job whose runs go up and down.
func CoversSwings() warning.Warning {
	return Remark("memory goes up and down with the length, so the answer covers the largest swing that runs have " +
		"shown: sweep this size to find out what it needs")
}
