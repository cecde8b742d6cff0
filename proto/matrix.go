package proto

import (
	"slices"
	"time"
)

// MatrixID identifies a submission of a matrix: [a-z0-9-].
type MatrixID string

// MatrixRef names a sweep in documents.
type MatrixRef struct {
	Name string   `json:"name"`
	ID   MatrixID `json:"id"`
}

// Counts says where the cells of a sweep stand. The numbers add up to Total.
type Counts struct {
	Total     int `json:"total"`
	Pending   int `json:"pending"`
	Running   int `json:"running"`
	Certified int `json:"certified"`
	Predicted int `json:"predicted"`
	Bisected  int `json:"bisected"`
	Adaptive  int `json:"adaptive"`
	Failed    int `json:"failed"`
	Cancelled int `json:"cancelled"`
}

// Settled is how many cells will not change any more.
func (c Counts) Settled() int {
	return c.Certified + c.Predicted + c.Bisected + c.Adaptive + c.Failed + c.Cancelled
}

// OpenCells are the cells of one stack that a run was asked for and has not come
// back: an agent is at work, or none is there.
type OpenCells struct {
	GPU    string `json:"gpu"`
	Driver string `json:"driver"`
	Cells  int    `json:"cells"`
	// Since is when the oldest of these runs was asked for, in the log's time.
	Since time.Time `json:"since"`
}

// RunProgress is how far a sweep is in runs. Cells are a poor measure: all of them
// advance side by side, and most settle near the end.
type RunProgress struct {
	Done int `json:"done"`
	// Left is an estimate. It grows when a prediction turns out wrong.
	Left int `json:"left"`
	// SecondsLeft is an estimate too; 0 until some runs are done.
	SecondsLeft float64 `json:"seconds_left,omitempty"`
}

// RunCount is how many times agents have started the job for a sweep. No run is in two of the counts.
type RunCount struct {
	Cells      int `json:"cells" doc:"The recordings and tests of the sweep's cells."`
	Anchors    int `json:"anchors" doc:"The runs that tested a finished cell again, as an anchor."`
	OtherSizes int `json:"other_sizes" doc:"The test runs at other sizes."`
	Repeats    int `json:"repeats" doc:"The further runs that agents made to check one of those."`
}

// Total returns the number of all runs.
func (c RunCount) Total() int { return c.Cells + c.Anchors + c.OtherSizes + c.Repeats }

// ExtraRuns says why a sweep records sizes that it would usually predict from a few others.
type ExtraRuns struct {
	Cells      string `json:"cells" doc:"The cells that this is about, in words."`
	Reason     string `json:"reason" doc:"Why no memory model predicts them."`
	Recordings int    `json:"recordings" doc:"How many of their sizes have been recorded."`
	Left       int    `json:"left" doc:"The most recordings that are still to come."`
}

// Report is the status document of a sweep: what `fleetctl dev --submit --json`
// and `matrix status --json` print, and what the API answers.
type Report struct {
	Matrix       MatrixRef      `json:"matrix"`
	State        string         `json:"state"` // running | settled | cancelled
	Origin       Origin         `json:"origin"`
	Counts       Counts         `json:"counts"`
	Cells        []CellReport   `json:"cells"`
	Coefficients []Coefficients `json:"coefficients"`
	// Omitted is zero unless the report is brief; see Brief.
	Omitted OmittedCells `json:"omitted,omitzero" doc:"With brief=true, the cells that cells leaves out."`
	// Missing lists the sweep's groups that lack a formula; the coordinator that answers fills it in.
	Missing []MissingFormula `json:"missing,omitempty"`
	// Rollout is nil for a sweep that has to do with no new stack.
	Rollout *Rollout `json:"rollout,omitempty"`
	// Copies is empty for simulated agents, and for those before 0.8.0.
	Copies []JobCopy `json:"copies,omitempty" doc:"The files and packages of the job that the sweep's runs ran."`
	// Open is what a running sweep has asked agents for, one entry a stack.
	Open []OpenCells `json:"open,omitempty"`
	// Submitted is when the sweep was, in the log's time, and Waits what keeps a
	// running one from going on; the coordinator that answers fills them in.
	Submitted time.Time `json:"submitted,omitzero"`
	Waits     []Wait    `json:"waits,omitempty"`
	// By is the name of the submitter's token, and PolicyGPU the one GPU model that the sweep's rollout policy is
	// limited to, if any. The coordinator that answers fills them in.
	By        string `json:"by,omitempty" doc:"The name of the submitter's token."`
	PolicyGPU string `json:"policy_gpu,omitempty" doc:"The one GPU model that the sweep's rollout policy covers; absent if it covers all."`
	// Runs is absent unless the sweep is running.
	Runs     RunProgress `json:"runs,omitzero"`
	RunCount RunCount    `json:"run_count,omitzero" doc:"The runs that the sweep has taken so far."`
	// FreshBecause is that of the Evidence of the sweep's newest run that has one.
	FreshBecause string `json:"fresh_because,omitempty" doc:"Why each run of the job starts a new interpreter."`
	// ExtraRuns is filled in by the coordinator that answers.
	ExtraRuns []ExtraRuns `json:"extra_runs,omitempty" doc:"Why the sweep needs more recordings than usual."`
	// Backlog and Comparison are filled in by the coordinator that answers.
	Backlog    Backlog              `json:"backlog,omitzero" doc:"What the sweep waits for the leader to compute."`
	Comparison []SettingsComparison `json:"comparison,omitempty" doc:"The settings of a finished sweep, by GPU model."`
	// Checks counts the check runs, which follow the cells and are not among them.
	Checks CheckProgress `json:"checks,omitzero"`
	Jumps  []Jump        `json:"jumps,omitempty" doc:"Where the job's memory jumps, between the sweep's sizes."`
	// CrashedChecks are sorted by their sizes.
	CrashedChecks []CrashedCheck `json:"crashed_checks,omitempty" doc:"The test runs at other sizes that crashed."`
	Habits        Habits         `json:"habits,omitzero" doc:"What makes the sweep's runs differ from real ones."`
	// AppliedIndex is the log position that this answer was read at, Role the
	// answering node's ("leader" or "follower").
	AppliedIndex uint64 `json:"applied_index"`
	Role         string `json:"role,omitempty"`
}

// IsFitting reports whether a sweep's cells have settled, but its formulas are not finished yet. People are told that a
// sweep has finished only after that.
func (r Report) IsFitting() bool {
	isAwaited := func(m MissingFormula) bool { return m.Reason == MissingFitting }
	return r.State == "settled" && (r.Checks.Left > 0 || slices.ContainsFunc(r.Missing, isAwaited))
}
