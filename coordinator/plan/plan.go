package plan

import (
	"iter"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Actions are what Next wants done. All lists are in canonical order, so that
// the same view always gives the same actions.
type Actions struct {
	// Issue are runs to ask for.
	Issue []registry.IssueRequest
	// Predict are recordings and programs to replay, off the leader's loop.
	Predict []Replay
	// Build are programs to make from recordings, likewise.
	Build []Build
	// Settle are cells whose search has ended.
	Settle []registry.Settle
	// Fit are groups in which a sweep has finished its cells, and whose results are
	// not yet in the committed coefficients.
	Fit []Fit
	// Discard are check runs to delete, because they tested results that are out of date.
	Discard []registry.Key
}

// Agenda is Actions for a caller that has room for a few jobs at a time: the replays,
// builds and fits that it does not come to cost nothing. They can be read until the
// Planner is asked again.
type Agenda struct {
	Issue   []registry.IssueRequest
	Settle  []registry.Settle
	Predict iter.Seq[Replay]
	Build   iter.Seq[Build]
	Fit     iter.Seq[Fit]
	Discard []registry.Key
	// NeedsTraces: there is something in Predict or Build.
	NeedsTraces bool
	// Examined is how many cells and points the Planner looked at to say this.
	Examined int
	// planner is the one that made it, for BySweep.
	planner *Planner
}

// Empty reports whether there is nothing to do.
func (a Actions) Empty() bool {
	return len(a.Issue)+len(a.Predict)+len(a.Build)+len(a.Settle)+len(a.Fit)+len(a.Discard) == 0
}

// Replay asks for the sweep over quotas of a recording, a program or a probe's
// trace (Lesson), under the cell's own settings.
type Replay struct {
	Key  registry.Key
	Cell proto.Cell
	// Trace is the recording and Recorded the allocator's environment that it
	// was made under; both are empty when Program is replayed.
	Trace    proto.TraceRef
	Recorded map[string]string
	Program  proto.Digest
	// Torch is the version that made Trace.
	Torch string
	// Check is a program that says what the recording should hold; empty for
	// none. Where it does not, the program is stale.
	Check proto.Digest
	// Overhead is the recording's process peak less its reserved peak: what a
	// device or process quota pays beside the allocator. Step is the grid.
	Overhead proto.Bytes
	Step     proto.Bytes
	// Varies: two runs of the cell were seen to free its blocks in different
	// order. Against is the trace of a probe that may be another such; empty for
	// none.
	Varies  bool
	Against proto.Digest
	// Missed: a probe spoke against what was predicted of the cell before it was
	// recorded, and its trace, if it left one, taught nothing. Then another order of frees than Check has is
	// the cell's, whose runs differ, and none of the program's faults.
	Missed bool
	// Lesson is set when Trace is that of a probe under a quota: what that shows
	// is to be added to what was predicted.
	Lesson Lesson
}

// Build asks for the program behind a family's recordings.
type Build struct {
	Family    registry.FamilyKey
	ChunkSize int
	Inputs    []Input
	// Estimate allows a model that is not exact; see allocator.FitFamily.
	Estimate bool
	// FindsJumps gives each side of a jump a model of its own. A workload that is known to have none does without.
	FindsJumps bool
	// Also, if set, is a second family that gets the same model: that of batch 1.
	Also registry.FamilyKey
}

// Input is one recording that a program is made from; Env are the allocator's
// settings that it was made under.
type Input struct {
	Trace         proto.TraceRef
	SeqLen, Batch int
	Env           map[string]string
	// Cell is the one that it was recorded for.
	Cell registry.Key
}

// Fit asks for the coefficients of a group.
type Fit struct {
	Key   registry.GroupKey
	Group proto.Group
	// Records are all of the group that have a recording or a boundary, by length,
	// batch and cell. Related are the recorded cells under any allocator settings.
	Records, Related []*registry.Record
	// Checks are the group's finished check runs, and Failed its other cells that ran out of memory and have no boundary.
	Checks, Failed []*registry.Record
	// Sweep pays for new check runs; it is nil if no sweep of the group wants any. Sizes is how many
	// lengths and batch sizes it brought to the group.
	Sweep *registry.Sweep
	Sizes int
	// Largest has the longest length and the largest batch size of all sweeps that want check runs, and MostChecks is
	// the largest number that any of them allows.
	Largest    formulaset.Size
	MostChecks int
	// Recordings names the records' recordings. Inputs is a digest of all that the formulas for cap and
	// reserve depend on; it is empty if the boundaries are too few for a formula.
	Recordings, Inputs string
	// Programs are the usable memory models among those inputs.
	Programs []proto.Digest
	// IsOutdated says that some results of its job are older than an increase, with any allocator settings.
	IsOutdated bool
}

// Next says what to do in this view. It looks at nothing else, and the same
// view always gives the same actions in the same order. It changes nothing that
// the view reaches. A caller that asks often keeps a Planner instead.
func Next(v registry.View) Actions { return new(Planner).Next(v) }

// add puts one cell's runs and settlement into the lists; seen is the view's applied index.
func (a *Agenda) add(rec *registry.Record, s step, seen uint64) {
	for _, w := range s.wants {
		r := registry.IssueRequest{Key: rec.Key, Kind: w.kind, Quota: w.quota, TimeoutSeconds: TimeoutSeconds(rec.Cell)}
		r.Repeat = s.repeats
		if s.expects {
			r.Expect, r.ExpectPeak = expectation(rec, w.quota)
		}
		a.Issue = append(a.Issue, r)
	}
	if s.settle != nil {
		a.Settle = append(a.Settle, registry.Settle{Key: rec.Key, Settlement: *s.settle, Runs: len(rec.Runs), Seen: seen,
			KeepResults: rec.InForce() != rec || len(rec.Sweeps) > 1 && s.settle.State == proto.CellFailed})
	}
}

const (
	// baseTimeout is generous: ESMFold at length 768 takes 10 s on an H200,
	// and a run that flushes near its boundary several times that.
	baseTimeout = 600
	// baseLength is up to where baseTimeout holds; beyond, the pair
	// representation makes the work grow with the cube of the length.
	baseLength = 1024
	maxTimeout = 4 * 3600
)

// TimeoutSeconds is how long one run of the cell may take: 600 s up to a
// length of 1024 at batch 1, then growing with batch x length cubed, at most
// four hours.
func TimeoutSeconds(c proto.Cell) int {
	length := float64(c.SeqLen) / baseLength
	work := float64(c.Batch) * length * length * length
	return int(min(max(1, work)*baseTimeout, maxTimeout))
}
