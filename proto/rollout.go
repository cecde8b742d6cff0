package proto

import (
	"slices"
	"time"
)

// Rollout is what a sweep has to do with a new stack: what its matrix file asks
// for, what made the coordinator submit it, and what came of comparing it.
type Rollout struct {
	// Policy is the rollout section of the matrix file; a sweep that has one
	// is the matrix's standing order for stacks to come.
	Policy *RolloutPolicy `json:"policy,omitempty"`
	// Ended is whether the standing order was cancelled after its own cells had
	// settled; their results stay.
	Ended bool `json:"ended,omitempty"`
	// ReplacedBy is the later submission of the same name whose policy took this one's place. It is not stored:
	// answers fill it in, and set Ended with it.
	ReplacedBy MatrixID `json:"replaced_by,omitempty" doc:"The later sweep whose policy took the place of this one."`
	// Trigger is nil for a sweep that a person submitted.
	Trigger *RolloutTrigger `json:"trigger,omitempty"`
	// Job is nil unless the sweep is the first of a new version of its job.
	Job *JobChange `json:"job,omitempty" doc:"Set in the first sweep of a new version of the job."`
	// Verdict is nil until the sweep has settled and was compared.
	Verdict *SweepVerdict `json:"verdict,omitempty"`
	// Acknowledged is nil until an operator has closed the rollout.
	Acknowledged *Acknowledgement `json:"acknowledged,omitempty" doc:"Absent until an operator has acknowledged the rollout."`
}

// HasTrigger reports whether a sweep was started for one of some reasons. The rollout may be nil.
func (r *Rollout) HasTrigger(kinds ...TriggerKind) bool {
	return r != nil && r.Trigger != nil && slices.Contains(kinds, r.Trigger.Kind)
}

// JobChange says how a sweep's job differs from the version that was swept before.
type JobChange struct {
	From    Workload `json:"from" doc:"The version before."`
	Changed string   `json:"changed" doc:"The files and packages that differ, or the command line."`
}

// Acknowledgement records that an operator has dealt with a rollout.
type Acknowledgement struct {
	// By is the name of the operator's token, if the fleet has tokens.
	By string `json:"by,omitempty" doc:"The name of the operator's token."`
	// At is the time of the log entry.
	At time.Time `json:"at" doc:"When the rollout was acknowledged."`
	// Seen has the sweep's rollouts as they stood then. One that gets worse opens again.
	Seen []Severity `json:"seen,omitempty" doc:"What each rollout of the sweep asked for when it was acknowledged."`
}

// Severity is how much the report on a rollout to one GPU model and driver asks of an operator.
type Severity struct {
	GPU       string    `json:"gpu"`
	Driver    string    `json:"driver"`
	Action    string    `json:"action" doc:"none, change or unknown."`
	Lost      int       `json:"lost,omitempty" doc:"How many cells no longer run."`
	Changes   int       `json:"changes,omitempty" doc:"How many caps, reserves and formulas must change."`
	Bytes     Bytes     `json:"new_bytes,omitempty" doc:"The sum of the new caps and reserves."`
	Different []AgentID `json:"different,omitempty" doc:"The GPUs that differ from the others."`
}

// RolloutPolicy is the rollout section of a matrix file.
type RolloutPolicy struct {
	// MaxPerDay is how many sweeps the coordinator may submit by itself for
	// this matrix on one GPU model within 24 hours.
	MaxPerDay int `json:"max_per_day"`
	// Margin is the difference that does not matter, Confidence the rate at
	// which verdicts should hold.
	Margin     Bytes   `json:"margin_bytes" doc:"Differences up to this size count as the same."`
	Confidence float64 `json:"confidence"`
	// Repeats is how many more recordings a cell gets of which a comparison
	// says that it needs more; 0 is none.
	Repeats int `json:"repeats,omitempty" doc:"How many more recordings a cell gets if a comparison needs more."`
	// SpotCheckSeconds is the time between spot checks of a job whose files have not changed; 0 is never.
	SpotCheckSeconds int `json:"spot_check_seconds,omitempty" doc:"The time between spot checks of an unchanged job."`
}

// TriggerKind says why a sweep was submitted by no person, or beside a matrix.
type TriggerKind string

const (
	// TriggerNewStack: an agent announced a stack that a standing order had
	// not covered.
	TriggerNewStack TriggerKind = "new-stack"
	// TriggerNewJob: the job's command line, files or packages have changed.
	TriggerNewJob TriggerKind = "new-job"
	// TriggerGrowth: a run has shown that the job needs more than it used to, although no watched file has changed.
	TriggerGrowth TriggerKind = "growth"
	// TriggerSpotCheck: the cells of a job are recorded again, to see whether their results still hold.
	TriggerSpotCheck TriggerKind = "spot-check"
	// TriggerRepeat: a comparison needs more recordings of some cells.
	TriggerRepeat TriggerKind = "repeat"
)

// RolloutTrigger is what made a sweep.
type RolloutTrigger struct {
	Kind TriggerKind `json:"kind"`
	// Of is the standing order, or the sweep whose cells are repeated.
	Of MatrixID `json:"of"`
	// Stack is the new stack and Agent the first one that announced it.
	Stack *Stack  `json:"stack,omitempty"`
	Agent AgentID `json:"agent,omitempty"`
	// Repeats is how many recordings of each cell a repeat asks for.
	Repeats int `json:"repeats,omitempty"`
	// NewTorch says that the stack's torch or CUDA is new, and not its driver.
	NewTorch bool `json:"new_torch,omitempty"`
	// Growth is the raft index at which the job was seen to have grown.
	Growth uint64 `json:"growth_index,omitempty" doc:"The raft index at which the job was seen to have grown."`
}

// VerdictWord is what a comparison says; the set is closed.
type VerdictWord string

const (
	VerdictSame     VerdictWord = "same"      // any difference is within the margin
	VerdictChanged  VerdictWord = "changed"   // a difference is beyond doubt and beyond the margin
	VerdictNeedMore VerdictWord = "need more" // the recordings do not tell
	// VerdictNotCompared is said of a cell or group, never of a sweep: its boundary stayed,
	// and no recording shows what the process holds outside the allocator.
	VerdictNotCompared VerdictWord = "not compared"
)

// SweepVerdict is the short form of a comparison with the sweep that this one
// replaces. The whole of it is made again from the two sweeps when asked for.
type SweepVerdict struct {
	Base    MatrixID    `json:"base"`
	From    Stack       `json:"from"`
	To      Stack       `json:"to"`
	Verdict VerdictWord `json:"verdict"`
	// Summary is one line: "changed: context +40 MiB".
	Summary string `json:"summary"`
	// Same, Changed and NeedMore count the cells that both have.
	Same       int     `json:"same"`
	Changed    int     `json:"changed"`
	NeedMore   int     `json:"need_more"`
	Margin     Bytes   `json:"margin_bytes"`
	Confidence float64 `json:"confidence"`
}

// Recording is what one uncapped run of a cell showed; 0 = not known. The amounts
// are those of Meters.
type Recording struct {
	PeakAllocated  Bytes  `json:"peak_allocated_bytes,omitempty"`
	PeakReserved   Bytes  `json:"peak_reserved_bytes,omitempty"`
	ProcessPeak    Bytes  `json:"process_peak_bytes,omitempty"`
	Context        Bytes  `json:"context_bytes,omitempty"`
	Weights        Bytes  `json:"weights_bytes,omitempty"`
	LoadedReserved Bytes  `json:"loaded_reserved_bytes,omitempty"`
	CUDA           string `json:"cuda,omitempty"`
	Torch          string `json:"torch,omitempty"`
}
