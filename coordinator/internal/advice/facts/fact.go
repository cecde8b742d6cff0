// Package facts is the only reader of runs. It turns the registry's records into what they show about sizes, so that
// no other advice package has to know whether a cell is settled, cancelled, being measured again or part of a spot
// check. Every run counts until the registry retires it; see registry.Record.CountedRuns.
//
// It also reads all else that the later steps need of the registry: formulas, memory models, sweeps, and the versions
// of a job that agents have. They get those as plain values.
//
// A Fact is one cell. A Table has the facts of one version of a job on one GPU model and driver, and an Index keeps the
// tables up to date. Knowledge is a table as one question sees it, with its allocator settings, kind of quota and
// torch.
//
// A question reads the cells of its own size and settings one by one, and no others. It searches a Set for those around
// them, and takes what the rest have in common from an Overview.
//
// Start reading at Knowledge, then its methods NeedAt and Vouched. To use something new about runs, add it to Fact,
// and to Traits if a question has to know it of many cells.
package facts

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Size is a length and a batch size.
type Size = formulaset.Size

// Tolerance is by how much two readings of the same amount may differ and still agree.
const Tolerance = registry.Tolerance

// Fact is what is known of one cell. While the cell is measured again, it has the previous result and the runs of both
// measurements. It never changes.
type Fact struct {
	Size
	Cell  *proto.Cell
	ID    proto.CellID
	State proto.CellState
	// Torch is the version that its runs had. It is empty if the cell was only predicted, and names none.
	Torch string
	// Result is nil until the cell has a boundary. Prediction and Recording are nil if it has none.
	Result     *Result
	Prediction *proto.Prediction
	Recording  *Recording
	// Check is set if the cell began as a check run, and has finished.
	Check *CheckRun
	// Measurement describes the GPU that it ran on. It is nil if it has not run.
	Measurement *cover.Measurement
	Traits      *Traits

	record *registry.Record
	runs   []registry.CountedRun
	habits proto.Habits
	// excess is the most by which one of the runs exceeds what the result comes from.
	excess proto.Bytes
	// spread is by how much the runs of either measurement differ, or 0. randomSpread is the part that is noise.
	spread, randomSpread proto.Bytes
	filing
}

// filing is what a table needs to find a fact.
type filing struct {
	// env identifies the cell's variables, and envText sorts them.
	env, envText string
	// overview is that of the cell alone. Like visits, it is nil unless the cell is in an Index.
	overview Overview
	visits   *atomic.Int64
}

func (f *Fact) settingsKey() settingsKey { return settingsKey{f.env, f.Cell.QuotaKind} }

// Result is the boundary that a cell has settled on.
type Result struct {
	proto.Boundary
	// Index is the raft index at which it settled, and Reason what was remarked then.
	Index  uint64
	Reason string
}

// Recording is a cell's first run that passed without a cap.
type Recording struct {
	proto.Meters
	// Trace is empty if none was stored.
	Trace proto.Digest
	Torch string
	Index uint64
	Time  time.Time
}

// CheckRun is a run at a size outside the matrix, which tested the fleet's answer for that size.
type CheckRun struct {
	proto.Check
	// IsTest says that it showed whether the answer was enough, and HasMissed that it was not.
	IsTest, HasMissed bool
}

// Read returns what a record shows.
func Read(newest *registry.Record) *Fact {
	r := newest.InForce()
	// A measurement that had finished stays in force when a sweep asks for more runs of it. InForce would go back to
	// the one before it, and cannot change, since old logs depend on it.
	if wasReopened := newest.RunsBefore > 0; wasReopened {
		r = newest
	}
	f := &Fact{
		Size:        Size{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch},
		Cell:        &r.Cell,
		ID:          r.Key.Cell,
		State:       r.State(),
		Torch:       r.Group().Torch,
		Prediction:  r.Prediction,
		Measurement: Measure(r),
		record:      r,
		runs:        newest.CountedRuns(),
		habits:      readHabits(newest, r),
		filing:      filing{env: KeyOf(r.Cell.Env), envText: proto.EnvString(r.Cell.Env)},
	}
	if s := r.Settled; s != nil && s.Boundary.Boundary > 0 {
		f.Result = &Result{Boundary: s.Boundary, Index: s.Index, Reason: s.Reason}
	}
	if run := r.Recording(); run != nil {
		f.Recording = &Recording{Meters: run.Meters, Torch: run.Stack.Torch, Index: run.Index, Time: run.AppliedTime}
		if run.Trace != nil {
			f.Recording.Trace = run.Trace.Digest
		}
	}
	if r.Check != nil && r.Settled != nil {
		f.Check = &CheckRun{Check: *r.Check, IsTest: r.Tested(), HasMissed: r.Missed()}
	}
	f.excess = f.findExcessOf(f).Bytes
	f.spread = max(findSpread(r), findSpread(newest), findSpreadOfAbandoned(r, f.runs))
	f.randomSpread = f.findRandomSpread()
	f.Traits = f.readTraits()
	return f
}

// Group returns the one that the cell is fitted with.
func (f *Fact) Group() proto.Group { return f.record.Group() }

// OldestRun returns the raft index of the cell's earliest run or borrowed prediction, or 0 if it has none.
func (f *Fact) OldestRun() uint64 { return f.record.MeasuredSince() }

// Boundary returns that of the cell's result, or 0.
func (f *Fact) Boundary() proto.Bytes {
	if f.Result == nil {
		return 0
	}
	return f.Result.Boundary.Boundary
}

// HasExcess reports whether one of the cell's runs exceeds what its result comes from. That raises the needs of the
// other allocator settings too.
func (f *Fact) HasExcess() bool { return f.excess > 0 }

// IsTested reports whether real runs under caps have found the cell's boundary.
func (f *Fact) IsTested() bool {
	tested := []proto.CellState{proto.CellCertified, proto.CellBisected, proto.CellAdaptive}
	return f.Result != nil && slices.Contains(tested, f.State)
}

// IsSwept reports whether a matrix or a job's report asked for the cell, which is then more than a check run.
func (f *Fact) IsSwept() bool { return !f.record.IsCheck() }

// IsBound reports whether the cell's boundary says only what it needs at most.
func (f *Fact) IsBound() bool { return f.record.IsBound() }

// IsCoarse reports whether the cell was searched in steps that are larger than the allocator's own.
func (f *Fact) IsCoarse() bool { return f.record.IsCoarse() }

// IsWholeProcess reports whether the cell's amounts count the memory outside the allocator too.
func (f *Fact) IsWholeProcess() bool { return f.Cell.QuotaKind != proto.QuotaAllocator }

// IsSuperseded reports whether one of some cells has the same size, and was tested in finer steps.
func (f *Fact) IsSuperseded(among []*Fact) bool {
	return slices.ContainsFunc(among, func(fine *Fact) bool { return fine.record.Supersedes(f.record) })
}

// LeastNeed returns a quota of the cell's own kind that its measurement shows it to need, or 0.
func (f *Fact) LeastNeed() proto.Bytes { return f.record.LeastNeed() }

// FilledCard returns the memory of the card that the cell is confirmed not to fit, or 0.
func (f *Fact) FilledCard() proto.Bytes {
	if run := f.record.FilledCard(); run != nil {
		return run.Card.Total
	}
	return 0
}

// IsTooLarge reports whether the cell ran out of memory without a cap.
func (f *Fact) IsTooLarge() bool { return f.record.FilledCard() != nil }

// Predicted returns the cell's prediction. It is zero if there is none, or if real runs have replaced it.
func (f *Fact) Predicted() proto.Prediction {
	settled := f.record.Settled
	// To cancel a cell changes nothing that its recording has shown.
	wasCancelled := f.State == proto.CellCancelled && f.Recording != nil
	switch {
	case settled != nil && settled.State != proto.CellPredicted && !wasCancelled:
		return proto.Prediction{}
	case f.Prediction != nil && f.Prediction.Refused == "":
		return *f.Prediction
	case settled != nil:
		return proto.Prediction{Boundary: settled.Boundary}
	}
	return proto.Prediction{}
}

// PredictedFrom says what the cell's prediction was made from.
func (f *Fact) PredictedFrom() proto.PredictedFrom { return f.record.PredictedFrom() }

// Traces returns those of all the measurement's recordings, each once.
func (f *Fact) Traces() (traces []proto.Digest) {
	for _, run := range f.record.Runs {
		if isRecording(&run) && run.Trace != nil && !slices.Contains(traces, run.Trace.Digest) {
			traces = append(traces, run.Trace.Digest)
		}
	}
	return traces
}

// TestedUnder is that of the cell's traits.
func (f *Fact) TestedUnder(named string) string { return f.Traits.TestedUnder(named) }

func isProbe(run *registry.Run, quota proto.Bytes, verdict proto.Verdict) bool {
	return run.Kind == proto.TaskProbe && run.Quota == quota && run.Outcome.Verdict() == verdict
}

// SavedWorkspaces returns by how much the cell's boundary is lower because its job falls back to smaller workspaces.
func (f *Fact) SavedWorkspaces() proto.Bytes {
	p := f.Prediction
	if p == nil || !f.HasAdapted() {
		return 0
	}
	usual := p.Boundary.Boundary
	if p.Lesson != nil {
		usual = p.Lesson.Said.Boundary
	}
	// The first test runs were made at the first prediction, which a second lesson does not name.
	for _, run := range f.record.Runs {
		usual = max(usual, run.Quota)
	}
	return usual - f.Boundary()
}

// Cite describes the cell as an answer's evidence.
func (f *Fact) Cite(now time.Time) answer.Evidence {
	r := f.record
	e := answer.Evidence{What: "cell", Cell: f.Cell.String(), ID: f.ID, State: f.State}
	switch {
	case r.Settled != nil:
		e.Bytes = r.Settled.Boundary.Boundary
		e.Index = r.Settled.Index
		e.Detail = r.Settled.Reason
		e.Passes = f.countProbes(e.Bytes, proto.VerdictPass)
		e.Fails = f.countProbes(e.Bytes-f.Cell.Step, proto.VerdictFail)
	case f.Prediction != nil:
		e.Bytes = f.Prediction.Boundary.Boundary
		e.Index = r.LastIndex
	}
	if f.Recording != nil {
		e.Trace = f.Recording.Trace
	}
	if len(r.Runs) > 0 {
		e.AgeSeconds = Age(r.Runs[len(r.Runs)-1].AppliedTime, now)
	}
	return e
}

func (f *Fact) countProbes(quota proto.Bytes, verdict proto.Verdict) (count int) {
	for i := range f.record.Runs {
		if isProbe(&f.record.Runs[i], quota, verdict) {
			count++
		}
	}
	return count
}

// Age returns the seconds from one time to now. It is 0 if either is not known, or if the first lies in the future.
func Age(at, now time.Time) float64 {
	if at.IsZero() || now.IsZero() {
		return 0
	}
	return max(0, now.Sub(at).Seconds())
}
