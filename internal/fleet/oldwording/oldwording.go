// Package oldwording is the only code that reads our own sentences. Releases up to 0.11.0 sent or stored some causes
// only in words, and it turns those into today's codes.
//
// Never reword anything here. Where a constant is still written, that is because released clients, older coordinators
// or stored files look for it. Everywhere else a message may change freely, which a test in internal/test/lint holds.
package oldwording

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// The sentences of the API's errors that released clients look for.
const (
	Busy    = "this coordinator is busy with other requests: try another one, or retry in a few seconds"
	TooSlow = "the answer takes more than a minute to compute: ask for single lengths and batches, or try again " +
		"when the machine is less busy"
	CatchingUp = "this coordinator has just started and is catching up with the raft log; " +
		"ask another one, or see fleetctl cluster status if this lasts"
	// UnknownParameter and UnknownPath begin their messages.
	UnknownParameter = "unknown query parameter"
	UnknownPath      = "no such path"
	NothingOutdated  = "no result is known to be out of date: name a matrix file to measure its cells again, or look " +
		"for a change with fleetctl agents check --all"
)

// ProblemCause returns the cause of an error of the API, or "" if it has none.
func ProblemCause(message string) proto.ProblemCause {
	switch {
	case message == Busy:
		return proto.ProblemBusy
	case message == CatchingUp:
		return proto.ProblemCatchingUp
	case message == TooSlow:
		return proto.ProblemTooSlow
	case strings.HasPrefix(message, UnknownParameter):
		return proto.ProblemUnknownParameter
	case strings.HasPrefix(message, UnknownPath):
		return proto.ProblemUnknownPath
	case strings.Contains(message, NothingOutdated):
		return proto.ProblemNothingOutdated
	}
	return ""
}

// SetAside is the reason that an agent announces while its GPU is set aside. Older agents repeat the leader's words.
const SetAside = "its GPU differs from the others of its model, so it runs no cells; see fleetctl agents list"

var (
	storeReason     = lazyregexp.New(`waits to be delivered: store the trace: `)
	queueReason     = lazyregexp.New(`waits to be delivered: report the result: |^take a task: `)
	otherJobsReason = lazyregexp.New(`^(process \d|processes |another process |graphics programs )`)
	refusedKey      = lazyregexp.New(`access key|secret key|session token|credentials|rights`)
)

// StopCause returns why an agent takes no work: its own code, or else what its reason says.
func StopCause(a proto.AgentInfo) proto.StopCause {
	switch {
	case a.Cause != "":
		return a.Cause
	case a.Reason == SetAside:
		return proto.StopSetAside
	case a.State == proto.AgentWaiting && otherJobsReason().MatchString(a.Reason):
		return proto.StopOtherJobs
	case storeReason().MatchString(a.Reason):
		return proto.StopStore
	case queueReason().MatchString(a.Reason):
		return proto.StopQueue
	}
	return proto.StopFault
}

// Failure returns how a service has failed: the code if there is one, or else what the error's text says.
func Failure(code proto.Failure, text string) proto.Failure {
	switch {
	case code != "":
		return code
	case strings.Contains(text, "trace store is full"):
		return proto.FailureFull
	case strings.Contains(text, "clock differs"):
		return proto.FailureClock
	case strings.Contains(text, "connection refused"):
		return proto.FailureNotRunning
	case refusedKey().MatchString(text):
		return proto.FailureKey
	}
	return proto.FailureOther
}

// WaitsForStore reports whether the trace store is the cause of a wait.
func WaitsForStore(w proto.Wait) bool {
	return w.Cause == proto.StopStore || (w.Cause == "" && strings.HasPrefix(w.Message, "the trace store"))
}

// The titles of the sections of a rollout's report that released versions of fleetctl leave out of their screen.
const (
	SectionNotCovered = "GPUs that are not covered"
	SectionHosts      = "Hosts and dates"
)

// IsNotCoveredSection reports whether a title is SectionNotCovered.
func IsNotCoveredSection(title string) bool { return title == SectionNotCovered }

// IsHostsSection reports whether a title is SectionHosts.
func IsHostsSection(title string) bool { return title == SectionHosts }
