package registry

import (
	"cmp"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// Key identifies a cell's record: the same cell measured and simulated are two
// records that never meet.
type Key struct {
	Origin proto.Origin `json:"origin"`
	Cell   proto.CellID `json:"cell"`
}

// Sweep is one submission of a matrix.
type Sweep struct {
	ID     proto.MatrixID `json:"id"`
	Name   string         `json:"name"`
	Origin proto.Origin   `json:"origin"`
	Search proto.Search   `json:"search"`
	// Source is the matrix file as it was submitted and Set its overrides, one
	// KEY=VALUE each: for people, who would not know the cells from the file
	// alone.
	Source string   `json:"source"`
	Set    []string `json:"set,omitempty"`
	// Cells are in canonical order (proto.Cell.Compare).
	Cells     []proto.CellID `json:"cells"`
	Cancelled bool           `json:"cancelled,omitempty"`
	// Checks are the sweep's check runs, in the order in which they were asked for.
	Checks []proto.CellID `json:"checks,omitempty"`
	// CancelledIndex is the raft index of the entry that cancelled it, else 0.
	CancelledIndex uint64 `json:"cancelled_index,omitempty"`
	// Submission is when and by what request the sweep was made.
	Submission
	// Team owns the matrix. Only a submitted sweep has one, and only in a fleet with tokens.
	Team string `json:"team,omitempty"`
	// Rollout is what the sweep has to do with a new stack; nil for nothing.
	Rollout *proto.Rollout `json:"rollout,omitempty"`
	// OpensOnlyChanges says that it opens no rollout as its job's first sweep, nor on an unchanged stack unless an
	// amount must change. Sweeps from before release 0.12.0 lack it, and so keep their state.
	OpensOnlyChanges bool `json:"opens_only_changes,omitempty"`
	// ComparesSizes says that its job is not trusted if it allocates the same at all sizes. Sweeps from before release
	// 0.14.0 lack it, and so keep their trust.
	ComparesSizes bool `json:"compares_sizes,omitempty"`
	// IgnoreEnv is the matrix's list of variables without an effect on memory. The fleet's own sweeps have none; see
	// View.FindIgnoring.
	IgnoreEnv []string `json:"ignore_env,omitempty"`
	// UpperLimits are those of the matrix. The fleet's own sweeps have none.
	UpperLimits []proto.UpperLimit `json:"upper_limits,omitempty"`
	// CatchUp is nil unless the fleet has chosen its cells, and Dismissed unless an operator has dismissed its matrix.
	CatchUp   *CatchUp   `json:"catch_up,omitempty"`
	Dismissed *Dismissal `json:"dismissed,omitempty"`
	// Retracted are the cells that an operator has taken back from it, sorted by id. Other sweeps may still have them.
	Retracted []proto.CellID `json:"retracted_cells,omitempty"`
}

// Run is what the registry keeps of one accepted result. The texts of its evidence
// (exception, tail of the output) are not kept; Why says what they came to.
// Seconds is the time that the run occupied the card.
type Run struct {
	Task        proto.TaskID    `json:"task"`
	Kind        proto.TaskKind  `json:"kind"`
	Quota       proto.Bytes     `json:"quota_bytes,omitempty"`
	Outcome     proto.Outcome   `json:"outcome"`
	Why         string          `json:"why,omitempty"`
	Agent       proto.AgentID   `json:"agent"`
	Stack       proto.Stack     `json:"stack"`
	Card        proto.Card      `json:"card"`
	Meters      proto.Meters    `json:"meters"`
	Seconds     float64         `json:"seconds"`
	Trace       *proto.TraceRef `json:"trace,omitempty"`
	AppliedTime time.Time       `json:"applied_time"`
	Index       uint64          `json:"index"`
	// Copy names the files and packages that it ran; see View.Jobs. Allocations is that of proto.Evidence.
	Copy        proto.CopyID `json:"copy,omitempty"`
	Allocations string       `json:"allocations,omitempty"`
	Habits      proto.Habits `json:"habits,omitzero"`
	Steps       *proto.Steps `json:"steps,omitempty"`
	// Repeats is how many more times than once the agent started the job for this result. Seconds covers them all.
	Repeats      int    `json:"repeats,omitempty"`
	FreshBecause string `json:"fresh_because,omitempty"`
}

// OpenTask is a task that was issued and has no accepted result yet.
type OpenTask struct {
	Task   proto.Task `json:"task"`
	Issued time.Time  `json:"issued"` // the log entry's time
}

// Record is all that is known of one cell of one origin.
type Record struct {
	Key    Key              `json:"key"`
	Cell   proto.Cell       `json:"cell"`
	Search proto.Search     `json:"search"`
	Sweeps []proto.MatrixID `json:"sweeps"`
	// Check is set where the record began as a check run.
	Check *proto.Check `json:"check,omitempty"`
	// TestsSince is the raft index of the oldest run behind the cap that it tested, or 0 if that is not known.
	TestsSince uint64 `json:"tests_since_index,omitempty"`
	// Kept is set where the record has outlived its sweeps; see IsKept.
	Kept bool `json:"kept,omitempty"`
	// Recheck is set while the cell belongs to a spot check alone.
	Recheck *Recheck `json:"recheck,omitempty"`
	// RecordsItself is set in the cells of a changed job. They are not predicted from other cells, since the change may
	// affect just one.
	RecordsItself bool `json:"records_itself,omitempty"`
	// Alike are the copies of the job that spot checks have found to allocate alike in this cell.
	Alike []proto.CopyID `json:"alike,omitempty"`
	// Variation is set if the cell has been measured again, and its earlier runs differed from each other.
	Variation *Variation `json:"variation,omitempty"`
	// Carried are the runs of other measurements of the cell that still count; see CountedRuns.
	Carried []CountedRun `json:"carried,omitempty"`
	// Runs are accepted results in log order. NextRun numbers tasks, from 1.
	Runs    []Run      `json:"runs,omitempty"`
	Open    []OpenTask `json:"open,omitempty"`
	NextRun int        `json:"next_run"`
	// RunsBefore is how many of Runs were made before the record was last
	// reopened by a new sweep: they stay evidence, but a limit on repeats
	// counts from here, or a failed cell would be given up again at once.
	RunsBefore int `json:"runs_before,omitempty"`
	// Prediction is read off by replay, of this cell's recording or of what
	// stands in for it; nil until then.
	Prediction *proto.Prediction `json:"prediction,omitempty"`
	// BorrowedAt is the raft index at which it was predicted from the runs of other cells, or 0.
	BorrowedAt uint64 `json:"borrowed_index,omitempty"`
	// Settled is set once and stays, unless a new sweep reopens the record
	// (see AddSweep); nil while the cell is in work.
	Settled *Settlement `json:"settled,omitempty"`
	// Earlier are the finished measurements that later sweeps replaced, oldest first; see AddSweep.Remeasure.
	Earlier []*Record `json:"earlier,omitempty"`
	// Replaced is set in those: the raft index of the sweep that replaced them. It is 0 in a discarded
	// measurement, which belongs to no sweep and stays only until the cell has settled again.
	Replaced uint64 `json:"replaced_index,omitempty"`
	// Wrong is set in a discarded measurement that must never be in force again, such as one from a GPU that differs.
	Wrong bool `json:"wrong,omitempty"`
	// Lateness is what came without a matching open task.
	Lateness
	// LastIndex is the raft index of the last entry that changed what a plan
	// reads here. Late alone does not move it: doubled deliveries must not
	// make a plan stale.
	LastIndex uint64 `json:"last_index"`
}

// Settlement is the final word on a cell.
type Settlement struct {
	State    proto.CellState `json:"state"` // certified | predicted | bisected | adaptive | failed | cancelled
	Reason   string          `json:"reason,omitempty"`
	Boundary proto.Boundary  `json:"boundary"`
	Index    uint64          `json:"index"`
	// Revision counts the settlements of this cell from 1.
	Revision int `json:"revision,omitempty"`
	// Resumes is set if a rerun failed and an earlier result came back: the Index at which that first settled.
	Resumes uint64 `json:"resumes_index,omitempty" doc:"if a rerun failed and this result came back, the raft index at which it first settled"`
}

// GroupKey identifies a set of coefficients.
type GroupKey struct {
	Origin    proto.Origin    `json:"origin"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	// Group is the canonical JSON of the proto.Group.
	Group string `json:"group"`
}

// CoefficientSet is one committed fit of one group.
type CoefficientSet struct {
	Key    GroupKey             `json:"key"`
	Models []proto.Coefficients `json:"models"`
	// Evidence are the tasks whose recordings went in, sorted.
	Evidence []proto.TaskID `json:"evidence"`
	// Revision counts commits of this key from 1; Index is the raft index.
	Revision int       `json:"revision"`
	Index    uint64    `json:"index"`
	Fitted   time.Time `json:"fitted"`
	// Refitted is the raft index of the last fit that gave the same terms, and replaced only the evidence. It may be 0.
	Refitted uint64 `json:"refitted_index,omitempty"`
	// Asked is the raft index of the job's first sweep. It is 0 for an import, and if 0.7.0 or earlier fitted the job.
	Asked uint64 `json:"asked_index,omitempty"`
	// Team owns an import.
	Team string `json:"team,omitempty"`
	// Retracted is the raft index at which the set was withdrawn, or 0.
	Retracted uint64 `json:"retracted_index,omitempty"`
	// Why and OnlyTorch are those of the Revision that this was made from. A stored fit has neither.
	Why       string `json:"-"`
	OnlyTorch string `json:"-"`
}

// Items returns the set's formulas as answers show them, with their revision, margins and checks.
func (s *CoefficientSet) Items() []proto.Coefficients {
	items := make([]proto.Coefficients, len(s.Models))
	for i, c := range s.Models {
		model := c.LimitModel()
		c.Revision, c.Margins, c.Checked = s.Revision, model.Margins, cmp.Or(c.Checked, model.Checked)
		items[i] = c
	}
	return items
}

// Member is a coordinator of the cluster: its raft id and its API's base URL,
// so that followers can send writers to the leader.
type Member struct {
	ID  string `json:"id"`
	API string `json:"api"`
	// CommandVersion is the newest command version that the member's build
	// applies. A version is proposed only when every voter has announced it.
	CommandVersion int `json:"command_version,omitempty"`
}

// View is a consistent read of the whole registry at one log position. All that
// it reaches is shared and must not be changed.
type View struct {
	AppliedIndex uint64
	AppliedTime  time.Time
	Sweeps       map[proto.MatrixID]*Sweep
	Records      Records
	// Coefficients are the newest set of each key; History the sets before
	// it, oldest first; see SetCoefficients.KeepAll.
	Coefficients map[GroupKey]*CoefficientSet
	History      map[GroupKey][]*CoefficientSet
	// NoFormulas are the inputs of each group whose last fit gave no cap or reserve; see NoFormula.
	NoFormulas map[GroupKey]string
	// Served are the revisions that are not fits, oldest first.
	Served map[GroupKey][]*Revision
	// Settlements are those of before a cell was reopened, oldest first, at
	// most HistoryLimit.
	Settlements map[Key][]*Settlement
	// Programs are the newest of each family.
	Programs map[FamilyKey]*Program
	// KnownEdges are the sizes that have located the jumps of each family; see KnownEdgesOf.
	KnownEdges map[FamilyKey][]jumpmap.Size
	Members    map[string]Member
	// Late counts results for cells or tasks that the registry never knew.
	Late int
	// Restored is the position at which a backup replaced all that was there
	// before; 0 when that never happened.
	Restored uint64
	Restores Restores
	// Removed is the position at which a sweep, a result or a formula was last taken out, or 0.
	Removed   uint64
	Inventory Inventory
	Jobs      Jobs
	// Suspicions are what jobs have reported of trouble, for a day after the last report.
	Suspicions map[SuspicionID]*Suspicion
	// LastBackup is when the newest backup was taken, or zero. Backups do not hold it.
	LastBackup time.Time
	// FleetID tells this fleet's backups and its mark in the trace store from those of others. A restore takes it from
	// the backup. It is empty until the leader has chosen one.
	FleetID string
}
