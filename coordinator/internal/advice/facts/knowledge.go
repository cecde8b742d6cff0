package facts

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Settings are what a question says about a job, beyond its table.
type Settings struct {
	// Env has all of its variables, also those for the allocator.
	Env  map[string]string
	Kind proto.QuotaKind
	// Torch may be a shortened version. If it is empty, the job runs under that of the newest run.
	Torch string
	// BorrowsNoCells says that the cells of other versions never stand in once Torch has results of its own.
	BorrowsNoCells bool
	// AskedLimits are the values that the question names for the job's upper limits. They may be below the table's.
	AskedLimits map[string]int
}

// Knowledge is what is known of one job: a table as one question sees it. It is safe for concurrent use.
type Knowledge struct {
	*Table
	Settings
	// Summary is the table's, without what other versions of torch have held outside the allocator.
	Summary Summary
	// Results are the cells with a result that have the job's variables and kind of quota. Measured is the same or, if
	// there are none, those for another kind.
	Results, Measured *Set
	// HasOwnTorch says that the job's torch has results with its variables.
	HasOwnTorch bool
	// MeasuredTorch is the version that predictions and estimates are for: the job's, or else one that stands in.
	MeasuredTorch string

	// reader is for what lies outside the table: sweeps and memory models.
	reader Reader
	// env identifies the job's variables, and own has the table's cells with those.
	env    string
	own    *Set
	others []otherRuns

	// These are worked out when they are first needed.
	higher  func() []Higher
	vouched func() Vouched
	holes   func() []Hole
	noise   func() proto.Bytes
	models  func() []proto.Digest

	limitChecks func() []LimitCheck
}

// Open returns a table for one question, with the runs of the job's spot checks.
func (r Reader) Open(t *Table, s Settings) *Knowledge {
	k := r.OpenOwn(t, s)
	if cells := r.listSpotChecked(t); len(cells) > 0 {
		return k.with(otherRuns{spotChecked: cells})
	}
	return k
}

// OpenOwn is Open without any runs from outside the table. A fit uses it, so that it depends on its own cells alone.
func (r Reader) OpenOwn(t *Table, s Settings) *Knowledge {
	env := KeyOf(s.Env)
	k := &Knowledge{Table: t, Settings: s, Summary: t.Summary, env: env, own: t.byEnv[env], reader: r}
	k.Results = t.results[settingsKey{env, s.Kind}]
	k.Measured = k.Results
	for _, kind := range proto.QuotaKinds() {
		k.Measured = cmp.Or(k.Measured, t.results[settingsKey{env, kind}])
	}
	k.HasOwnTorch = k.own.Overview().Any(func(t *Traits) bool { return t.HasResult && k.UsesTorch(t.Torch) })
	k.MeasuredTorch = k.findMeasuredTorch()
	if k.HasOwnTorch && t.hasSeveralTorches {
		k.Summary.Outside = cmp.Or(t.Cells.Overview().Keep(k.MatchesTorch).Outside(), t.Summary.Outside)
	}
	k.higher = sync.OnceValue(k.findHigher)
	k.vouched = sync.OnceValue(k.findVouched)
	k.holes = sync.OnceValue(k.findHoles)
	k.noise = sync.OnceValue(k.findNoise)
	k.models = sync.OnceValue(k.ListModelDigests)
	k.limitChecks = sync.OnceValue(k.findLimitChecks)
	return k
}

func (k *Knowledge) findMeasuredTorch() string {
	if k.HasOwnTorch {
		return k.FullTorch(k.Torch)
	}
	// The job's torch may be that of a new sweep's first runs, on which no prediction rests yet. A cell that was only
	// predicted names none.
	var oldest string
	for _, torch := range k.Torches() {
		oldest = cmp.Or(torch, oldest)
	}
	return cmp.Or(k.Measured.Summary().Torch(), oldest, k.Summary.Torch())
}

// Fits returns the stored formulas of the groups with the job's variables, in the order of their keys.
func (k *Knowledge) Fits() []*Fit { return k.fits[k.env] }

// runsUnder returns the job's torch, which may be a shortened version.
func (k *Knowledge) runsUnder() string { return cmp.Or(k.Torch, k.Summary.Torch()) }

// UsesTorch reports whether the job runs under a version of torch.
func (k *Knowledge) UsesTorch(version string) bool { return answer.IsVersion(version, k.runsUnder()) }

// HasSettings reports whether a cell has the job's variables.
func (k *Knowledge) HasSettings(f *Fact) bool { return f.env == k.env }

// HasTorch reports whether a cell speaks for the job's torch. All do if that version has no results. One that was only
// predicted names none, so it speaks for no version once several have results.
func (k *Knowledge) HasTorch(f *Fact) bool { return k.MatchesTorch(f.Traits) }

// MatchesTorch is HasTorch for all cells with some traits.
func (k *Knowledge) MatchesTorch(t *Traits) bool {
	isOfUnknownTorch := t.Torch == "" && t.HasResult && k.hasSeveralTorches
	return k.speaksForTorch(t.Torch) && !(k.HasOwnTorch && isOfUnknownTorch)
}

func (k *Knowledge) speaksForTorch(version string) bool {
	return !k.HasOwnTorch || version == "" || k.UsesTorch(version)
}

// Owns reports whether a cell has the job's variables and torch.
func (k *Knowledge) Owns(f *Fact) bool { return k.HasSettings(f) && k.HasTorch(f) }

// LimitsProcess reports whether the job's quota counts the memory outside the allocator too.
func (k *Knowledge) LimitsProcess() bool { return k.Kind != proto.QuotaAllocator }

// UnderQuotaKind converts an amount inside the allocator to the job's kind of quota, given what the job holds outside
// the allocator. 0 stays 0.
func (k *Knowledge) UnderQuotaKind(need proto.Bytes, outside Outside) proto.Bytes {
	if k.LimitsProcess() && need > 0 {
		return need + outside.Most
	}
	return need
}

// AtSize is the cells of one size that a question reads, with any kind of quota.
type AtSize struct {
	// OwnHere are those with the job's variables. AllHere sums them up with those that have other allocator settings.
	OwnHere []*Fact
	AllHere Overview
	// TracedHere iterates over those of AllHere whose recording has a stored trace.
	TracedHere iter.Seq[*Fact]
}

// ListCells returns OwnHere, TracedHere and examples of the others.
func (a AtSize) ListCells() []*Fact {
	return sortFacts(slices.AppendSeq(slices.Concat(a.OwnHere, a.AllHere.Examples()), a.TracedHere))
}

// At returns the cells of one size. It leaves out the other versions of torch where the job's own has run on both
// sides, and where one that the question names has a boundary.
func (k *Knowledge) At(size Size) AtSize {
	own := k.own.At(size)
	isRead := k.chooseCells(size, own)
	isTraced := func(t *Traits) bool { return t.hasTrace && isRead(t) }
	return AtSize{
		OwnHere:    lists.Keep(own, func(f *Fact) bool { return isRead(f.Traits) }),
		AllHere:    k.Cells.OverviewOf(size.Domain()).Keep(isRead),
		TracedHere: k.Cells.Select(Filter{Domain: size.Domain(), Test: isTraced}),
	}
}

// chooseCells returns the test for the cells of At. own are those of the size with the job's variables.
func (k *Knowledge) chooseCells(size Size, own []*Fact) func(*Traits) bool {
	isInForce := k.chooseInForce(own)
	isRead := func(t *Traits) bool { return t.isListed && isInForce(t) }
	hasOwnResult := slices.ContainsFunc(own, func(f *Fact) bool { return f.Result != nil && k.HasTorch(f) })
	if k.Torch == "" && hasOwnResult { // so that the highest version counts
		return isRead
	}
	if k.HasOwnTorch && k.hasOtherTorch() && !k.mayBorrowCellsAt(size) {
		isRead = both(isRead, k.MatchesTorch)
	}
	if k.Torch == "" {
		return isRead
	}
	isOwn := func(t *Traits) bool { return answer.IsVersion(t.TestedUnder(k.Torch), k.Torch) }
	// A cell that was only predicted names no torch, and stands for the named one if that has other results.
	mayBeOwn := func(t *Traits) bool { return isOwn(t) || (k.HasOwnTorch && t.Torch == "") }
	for _, test := range []func(*Traits) bool{both(isRead, isOwn), both(isRead, mayBeOwn)} {
		hasResult := func(f *Fact) bool { return f.Result != nil && f.Cell.QuotaKind == k.Kind && test(f.Traits) }
		if slices.ContainsFunc(own, hasResult) {
			return test
		}
	}
	return isRead
}

func (k *Knowledge) hasOtherTorch() bool { return k.hasSeveralTorches || k.HasRecordedOtherTorch() }

func (k *Knowledge) mayBorrowCellsAt(size Size) bool {
	return !k.BorrowsNoCells && !k.Vouched().Between.Contains(size.SeqLen, size.Batch)
}

// chooseInForce returns the test for the cells of a size whose boundaries count. Two kinds give way once the job's
// torch has a better result there. A mixed cell's boundary says nothing of the torch that recorded it. And a memory
// model may have predicted a cell before it knew the job's jumps. own are those with the job's variables.
func (k *Knowledge) chooseInForce(own []*Fact) func(*Traits) bool {
	unmixed := lists.Keep(own, func(f *Fact) bool {
		isResult := f.Result != nil && f.Cell.QuotaKind == k.Kind
		return isResult && k.UsesTorch(f.Torch) && !f.Traits.IsMixed()
	})
	isRecorded := slices.ContainsFunc(unmixed, func(f *Fact) bool { return f.Recording != nil && !f.IsCoarse() })
	return func(t *Traits) bool {
		if t.isOnlyModelled {
			return !isRecorded || !k.MatchesTorch(t)
		}
		isOwnMixed := k.UsesTorch(t.Torch) && t.IsMixed()
		return !isOwnMixed || len(unmixed) == 0
	}
}

// IsMixedOfOtherKind reports whether a cell is mixed, and has another kind of quota than the job. Its boundary is not
// converted, since it says nothing of the torch that recorded it. Its recording and its single runs still count.
func (k *Knowledge) IsMixedOfOtherKind(f *Fact) bool {
	return f.Cell.QuotaKind != k.Kind && f.Traits.IsMixed()
}

// IsOfReplacedModel reports whether a cell has not run, and was predicted by another memory model than the job has now.
// Its size still counts as swept, but its boundary raises no answer.
func (k *Knowledge) IsOfReplacedModel(f *Fact) bool {
	return f.Traits.isOnlyModelled && k.HasTorch(f) && k.HasReplacedModel(f.Prediction.Program)
}

// IsOfReplacedRecording reports whether a cell has not run, and was predicted from a recording that its size no longer
// has. That may have been made under another torch, so it says nothing of today's job.
func (k *Knowledge) IsOfReplacedRecording(f *Fact) bool {
	if f.Traits.hasRun || f.PredictedFrom() != proto.FromSettings {
		return false
	}
	isTraced := func(t *Traits) bool { return t.hasTrace }
	for other := range k.Cells.Select(Filter{Domain: f.Size.Domain(), Test: isTraced}) {
		if other.Recording.Trace == f.Prediction.Trace {
			return false
		}
	}
	return true
}

// HasReplacedModel reports whether the job has memory models, and the one with some digest is no longer among them.
func (k *Knowledge) HasReplacedModel(digest proto.Digest) bool {
	if digest == "" {
		return false
	}
	todays := k.models()
	return len(todays) > 0 && !slices.Contains(todays, digest)
}

// RanAt returns the cells of a size with the job's variables in which a run was made.
func (k *Knowledge) RanAt(size Size) []*Fact {
	return slices.Collect(k.own.Select(Filter{Domain: size.Domain(), Test: hasRun}))
}

// References returns the results that a memory model is compared with, the best first. The first are caps with the
// job's variables or else the default ones. The others are for when those have nothing to compare.
func (k *Knowledge) References() [4]*Set {
	env := k.env
	defaults := k.results[settingsKey{KeyOf(k.Group.Env), proto.QuotaAllocator}]
	return [...]*Set{
		cmp.Or(k.results[settingsKey{env, proto.QuotaAllocator}], defaults, k.Measured),
		defaults,
		k.results[settingsKey{env, proto.QuotaDevice}],
		k.results[settingsKey{env, proto.QuotaProcess}],
	}
}

// OldestRun returns the raft index of the earliest run that the job's predictions may rest on, or 0.
func (k *Knowledge) OldestRun() uint64 { return k.Cells.Overview().Keep(k.MatchesTorch).OldestRun() }

// Varies reports whether the tensors of one of the job's own cells have differed from run to run.
func (k *Knowledge) Varies() bool {
	return k.own.Overview().Any(func(t *Traits) bool { return t.varies })
}

// IsMisfit reports whether a size is confirmed not to fit the card with the job's settings.
func (k *Knowledge) IsMisfit(size Size) bool {
	return k.own.Find(Filter{Domain: size.Domain(), Test: k.isMisfit}) != nil
}

func (k *Knowledge) isMisfit(t *Traits) bool { return t.isTooLarge && k.MatchesTorch(t) }

// HasRun reports whether a run with the job's variables and torch has finished in a cell.
func (k *Knowledge) HasRun(f *Fact) bool { return f.Traits.hasFinishedRun() && k.Owns(f) }

// ListReportedSizes returns the sizes that have run only because jobs have reported that they need more there.
func (k *Knowledge) ListReportedSizes() (sizes []Size) {
	r := k.reader
	for _, sweep := range r.View.ListReportSweeps() {
		if !sweep.HasTrigger(registry.TriggerReport) { // the others did not run because they seemed to need more
			continue
		}
		cell := r.View.ReportedRecord(sweep).Cell
		size := Size{SeqLen: cell.SeqLen, Batch: cell.Batch}
		if r.isOnlyReported(k.Table, size) && !slices.Contains(sizes, size) {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

func (r Reader) isOnlyReported(t *Table, size Size) (hasCell bool) {
	for f := range t.Cells.Select(Filter{Domain: size.Domain()}) {
		if f.record.Check != nil || !r.View.IsOnlyReported(f.record) {
			return false
		}
		hasCell = true
	}
	return hasCell
}

// FindPredicted returns a cell that has a prediction, with the largest quota that its matrix allows, or nil.
func (r Reader) FindPredicted(origin proto.Origin, id proto.CellID) (f *Fact, mostQuota proto.Bytes) {
	record := r.View.Records.Get(registry.Key{Origin: origin, Cell: id})
	if record == nil {
		return nil, 0
	}
	return Read(record), record.Search.Max
}
