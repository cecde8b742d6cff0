package proto

// StopCause says why an agent takes no work. Later releases may add values.
type StopCause string

// The causes for which agents stop. The trace store and the queue are no fault of theirs.
const (
	StopStore     StopCause = "store"
	StopQueue     StopCause = "queue"
	StopOtherJobs StopCause = "other_jobs"
	StopSetAside  StopCause = "set_aside"
	// StopFault is any other cause, which only the agent's own words describe.
	StopFault StopCause = "fault"
)

// Failure says how the trace store or the queue has failed a request. Later releases may add values.
type Failure string

// The failures that have a remedy of their own, and the rest.
const (
	FailureFull Failure = "full"
	// FailureClock means that the clocks of the machine and the service differ.
	FailureClock Failure = "clock"
	// FailureKey means that the service has turned the machine's key away.
	FailureKey Failure = "key"
	// FailureNotRunning means that the connection was refused.
	FailureNotRunning Failure = "not_running"
	// FailureNoBucket means that the trace store answers, but lacks the bucket.
	FailureNoBucket Failure = "no_bucket"
	// FailureNoFolder means that the trace store's folder is missing or empty.
	FailureNoFolder Failure = "no_folder"
	FailureOther    Failure = "other"
)

// ProblemCause tells apart the errors of the API that share a code, where a client acts on that. Later releases may add
// values.
type ProblemCause string

// The causes of errors.
const (
	// ProblemBusy means that other questions were running.
	ProblemBusy ProblemCause = "busy"
	// ProblemCatchingUp means that the coordinator has not caught up since its start.
	ProblemCatchingUp ProblemCause = "catching_up"
	// ProblemTooSlow means that a question was given up at its time limit.
	ProblemTooSlow          ProblemCause = "too_slow"
	ProblemUnknownParameter ProblemCause = "unknown_parameter"
	ProblemUnknownPath      ProblemCause = "unknown_path"
	// ProblemNothingOutdated means that a request to measure again has no matrix, and that no sweep needs it.
	ProblemNothingOutdated ProblemCause = "nothing_outdated"
	// ProblemOtherTeam means that the token's role is enough, but that the matrix or import belongs to another team.
	ProblemOtherTeam ProblemCause = "other_team"
)
