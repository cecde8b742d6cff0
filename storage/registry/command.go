package registry

import (
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// Command is one entry of the replicated log: exactly one operation
// is set. Commands are data; times, ids and fits are computed before they are
// proposed and travel as they are.
type Command struct {
	Version         int              `json:"v"`
	AddSweep        *AddSweep        `json:"add_sweep,omitempty"`
	CancelSweep     *CancelSweep     `json:"cancel_sweep,omitempty"`
	Issue           *Issue           `json:"issue,omitempty"`
	TakeResult      *TakeResult      `json:"take_result,omitempty"`
	SetPrediction   *SetPrediction   `json:"set_prediction,omitempty"`
	SetProgram      *SetProgram      `json:"set_program,omitempty"`
	Settle          *Settle          `json:"settle,omitempty"`
	SetCoefficients *SetCoefficients `json:"set_coefficients,omitempty"`
	SetMember       *SetMember       `json:"set_member,omitempty"`
	SetVerdict      *SetVerdict      `json:"set_verdict,omitempty"`
	Acknowledge     *Acknowledge     `json:"acknowledge,omitempty"`
	UpdateInventory *UpdateInventory `json:"update_inventory,omitempty"`
	Retract         *Retract         `json:"retract,omitempty"`
	NoteBackup      *NoteBackup      `json:"note_backup,omitempty"`
	AddRevisions    *AddRevisions    `json:"add_revisions,omitempty"`
	UpdateJobs      *UpdateJobs      `json:"update_jobs,omitempty"`

	UpdateSuspicions *UpdateSuspicions `json:"update_suspicions,omitempty"`
	NoteNoFormula    *NoFormula        `json:"note_no_formula,omitempty"`
	Dismiss          *Dismiss          `json:"dismiss,omitempty"`
	NameFleet        *NameFleet        `json:"name_fleet,omitempty"`
	SetSettling      *SetSettling      `json:"set_settling,omitempty"`

	// CarryRuns asks for the rules of version 10: the runs of a measurement that the operation replaces or discards go
	// on counting, and a rerun replaces a result with "too large" only if that is confirmed.
	CarryRuns bool `json:"carry_runs,omitempty"`
	// CarrySpread asks for a rule of version 12: those runs include the two that show how much the job has varied.
	CarrySpread bool `json:"carry_spread,omitempty"`
	// KeepLate asks for a rule of version 14: a measurement that comes back in force still has its late results.
	KeepLate bool `json:"keep_late,omitempty"`
}

// CommandVersion is the first version of commands. Every build applies it.
const CommandVersion = 1

// AddSweep adds a submission and the records of cells not known yet. The same
// id again changes nothing; the same id with other cells is refused.
//
// A cell that is known joins the sweep: its search is widened to what any of
// its sweeps asks for. A settled record is reopened, keeping its runs, when it
// was cancelled, when it failed (submitting again is how failed cells are
// retried), or when the new sweep asks for more than those before (a stricter
// certification, prediction instead of bisection, a wider range of quotas).
type AddSweep struct {
	ID     proto.MatrixID `json:"id"`
	Name   string         `json:"name"`
	Origin proto.Origin   `json:"origin"`
	Search proto.Search   `json:"search"`
	// Source is the matrix file, Set its overrides; cells are what the two
	// came to.
	Source string       `json:"source"`
	Set    []string     `json:"set,omitempty"`
	Cells  []proto.Cell `json:"cells"`
	// Packed takes the place of Cells in a large sweep. View.Prepare sees to that.
	Packed *PackedCells `json:"packed,omitempty"`
	// Rollout holds the policy or the trigger of the sweep; see Sweep.
	Rollout *proto.Rollout `json:"rollout,omitempty"`
	// Request is the key of a client's request, empty for none. The same again
	// is the sweep that it has made, whatever ID it comes under; see Submission.
	Request string `json:"request,omitempty"`
	// By is the name of the submitter's token, if there is one.
	By string `json:"by,omitempty"`
	// Team is that of the Sweep. The command is refused if the matrix has another.
	Team string `json:"team,omitempty"`
	// Remeasure runs finished cells again from the start. Earlier sweeps keep the results that they had.
	Remeasure bool `json:"remeasure,omitempty"`
	// MergeEqual stores a long row of equal results of a cell only once, so that nightly sweeps do not fill the
	// registry. The newest HistoryLimit stay whole.
	MergeEqual bool `json:"merge_equal,omitempty"`
	// KeepVariation leaves the cells of Remeasure the range of their earlier peaks.
	KeepVariation bool `json:"keep_variation,omitempty"`
	// RecordAll gives each cell that has no result a recording of its own.
	RecordAll bool `json:"record_all,omitempty"`
	// Reported is set for the sweep of a size at which jobs have reported trouble.
	Reported *ReportedSize `json:"reported,omitempty"`
	// CatchUp, OpensOnlyChanges, ComparesSizes and IgnoreEnv are those of the Sweep.
	CatchUp          *CatchUp `json:"catch_up,omitempty"`
	OpensOnlyChanges bool     `json:"opens_only_changes,omitempty"`
	ComparesSizes    bool     `json:"compares_sizes,omitempty"`
	IgnoreEnv        []string `json:"ignore_env,omitempty"`
	// UpperLimits are those of the Sweep too.
	UpperLimits []proto.UpperLimit `json:"upper_limits,omitempty"`
	// SparesOtherTorch keeps Remeasure from restarting check runs that name another torch than the cells do, or none.
	SparesOtherTorch bool `json:"spares_other_torch,omitempty"`
}

// CancelSweep stops a sweep: cells that no other live sweep wants are settled
// as cancelled and their open tasks closed, and so are its check runs. A sweep that has finished both is refused,
// unless it is a standing order: that ends, and its results stay.
type CancelSweep struct {
	ID proto.MatrixID `json:"id"`
}

// Issue opens tasks. Seen is the applied index of the view that the plan was
// made from; a request whose record changed since (Record's own LastIndex) is
// refused by being left out of the reply, and the plan is made again.
type Issue struct {
	Seen     uint64         `json:"seen"`
	Requests []IssueRequest `json:"requests"`
}

// IssueRequest asks for one run of a cell.
type IssueRequest struct {
	Key            Key            `json:"key"`
	Kind           proto.TaskKind `json:"kind"`
	Quota          proto.Bytes    `json:"quota_bytes,omitempty"`
	TimeoutSeconds int            `json:"timeout_seconds"`
	// Expect is what a prediction says of a probe.
	Expect proto.Expectation `json:"expect,omitempty"`
	// ExpectPeak is proto.Task.ExpectPeak.
	ExpectPeak proto.Bytes `json:"expect_peak_allocated_bytes,omitempty"`
	// Repeat asks for one more recording of a cell that has settled with a
	// result; its settlement stays. Without it the cell must be in work.
	Repeat bool `json:"repeat,omitempty"`
}

// TakeResult offers an agent's result; the registry takes the first one under
// the current fence and counts every other as late.
type TakeResult struct {
	Result proto.Result `json:"result"`
}

// SetPrediction stores what replay said of a cell: from a recording, or from a
// program. The same source again changes nothing.
type SetPrediction struct {
	Key        Key              `json:"key"`
	Prediction proto.Prediction `json:"prediction"`
	// BorrowedAt is that of the Record.
	BorrowedAt uint64 `json:"borrowed_index,omitempty"`
}

// SetProgram stores what a family's recordings came to. The first word on the
// same recordings holds; what may still be added to it is that it is stale,
// which needs the family's program to be the one named.
type SetProgram struct {
	Family FamilyKey `json:"family"`
	// Inputs are the recordings; their order does not matter.
	Inputs   []proto.Digest  `json:"inputs"`
	Program  proto.Digest    `json:"program,omitempty"`
	Refused  string          `json:"refused,omitempty"`
	NeedMore bool            `json:"need_more,omitempty"`
	Domains  []ProgramDomain `json:"domains,omitempty"`
	Tested   string          `json:"tested,omitempty"`
	Stale    string          `json:"stale,omitempty"`
	// Jumps needs FeatureJumps, and so does the program that has them.
	Jumps jumpmap.Map `json:"jumps,omitzero"`
	// Edges are those of Jumps. The leader finds them, so that a later release may do that in another way.
	Edges []jumpmap.Size `json:"edges,omitempty"`
}

// Settle ends a cell's search. A settled cell is never settled again.
type Settle struct {
	Key        Key        `json:"key"`
	Settlement Settlement `json:"settlement"`
	// Runs is how many runs the plan had seen; a different number refuses.
	Runs int `json:"runs"`
	// Seen is the applied index of the view that the plan was made from; a
	// record that changed since (a new sweep may have widened its search)
	// refuses. Zero is not checked.
	Seen uint64 `json:"seen,omitempty"`
	// KeepResults gives a cell whose rerun failed its earlier result back, and releases the kept recordings
	// that the cell no longer uses.
	KeepResults bool `json:"keep_results,omitempty"`
}

// SetCoefficients commits a fit. The same models from the same evidence again
// change nothing.
type SetCoefficients struct {
	Key      GroupKey             `json:"key"`
	Models   []proto.Coefficients `json:"models"`
	Evidence []proto.TaskID       `json:"evidence"`
	// KeepAll keeps every earlier revision, so that a pinned one never goes away.
	// Without it the oldest are dropped beyond HistoryLimit, as older builds do.
	KeepAll bool `json:"keep_all,omitempty"`
	// Checks are the runs that test this fit. They are committed with it, so a new leader finds both or neither.
	Checks []AddCheck `json:"checks,omitempty"`
	// OneSeries asks for the rules of version 7. A fit with the same terms keeps its revision. Any other gets a
	// number above those of all groups that differ only in the workload's parameters.
	OneSeries bool `json:"one_series,omitempty"`
	// Team owns an import. The command is refused if its workload has another.
	Team string `json:"team,omitempty"`
}

// SetMember makes a coordinator's API address known to all; a member without one
// is forgotten, since it has left the cluster.
type SetMember struct {
	Member Member `json:"member"`
}

// Reply is what Apply returns for a command.
type Reply struct {
	// Index is the raft index of the entry.
	Index uint64 `json:"index"`
	// Issued are the tasks that Issue opened, fence and id filled in.
	Issued []proto.Task `json:"issued,omitempty"`
	// Accepted is whether the command changed what it is about. Refused says
	// why not, in a sentence; it is empty when nothing is wrong and there was
	// only nothing to do (the same command again).
	Accepted bool   `json:"accepted"`
	Refused  string `json:"refused,omitempty"`
	// Sweep is the sweep that AddSweep is about: its ID, or what the same request
	// made before.
	Sweep proto.MatrixID `json:"sweep,omitempty"`
	// New, Known and Settled count the cells of AddSweep as they stand after
	// it: new to the registry, known and in work, known and settled.
	New     int `json:"new,omitempty"`
	Known   int `json:"known,omitempty"`
	Settled int `json:"settled,omitempty"`
	// Closed are the open tasks that CancelSweep closed.
	Closed []proto.Task `json:"closed,omitempty"`
}
