package facts

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/cache"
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
}

// Job is a table as one question sees it. It is safe for concurrent use.
type Job struct {
	*Table
	Settings
	// Summary is the table's, without what other versions of torch have held outside the allocator.
	Summary Summary
	// Results are the cells with a result that have the job's variables and kind of quota. Measured is the same or, if
	// there are none, those for another kind.
	Results, Measured *Set
	// HasOwnTorch says that the job's torch has results with its variables.
	HasOwnTorch bool

	// env identifies the job's variables, and own has the table's cells with those.
	env      string
	own      *Set
	others   []otherRuns
	searches *cache.Cache[searchKey, *keptSearch]

	// These are worked out when they are first needed.
	higher  func() []Higher
	vouched func() Vouched
	holes   func() []Hole
	noise   func() proto.Bytes
}

// Open returns a table for one question, with the runs of the job's spot checks.
func (r Reader) Open(t *Table, s Settings) *Job {
	j := r.OpenOwn(t, s)
	if cells := r.listSpotChecked(t); len(cells) > 0 {
		return j.with(otherRuns{spotChecked: cells})
	}
	return j
}

// OpenOwn is Open without any runs from outside the table. A fit uses it, so that it depends on its own cells alone.
func (r Reader) OpenOwn(t *Table, s Settings) *Job {
	env := KeyOf(s.Env)
	j := &Job{Table: t, Settings: s, Summary: t.Summary, env: env, own: t.byEnv[env], searches: &r.Index.searches}
	j.Results = t.results[settingsKey{env, s.Kind}]
	j.Measured = j.Results
	for _, kind := range proto.QuotaKinds() {
		j.Measured = cmp.Or(j.Measured, t.results[settingsKey{env, kind}])
	}
	j.HasOwnTorch = j.own.Overview().Any(func(t *Traits) bool { return t.HasResult && j.UsesTorch(t.Torch) })
	if j.HasOwnTorch && t.hasSeveralTorches {
		j.Summary.Outside = cmp.Or(t.Cells.Overview().Keep(j.MatchesTorch).Outside(), t.Summary.Outside)
	}
	j.higher = sync.OnceValue(j.findHigher)
	j.vouched = sync.OnceValue(j.findVouched)
	j.holes = sync.OnceValue(j.findHoles)
	j.noise = sync.OnceValue(j.findNoise)
	return j
}

// Fits returns the stored formulas of the groups with the job's variables, in the order of their keys.
func (j *Job) Fits() []*Fit { return j.fits[j.env] }

// runsUnder returns the job's torch, which may be a shortened version.
func (j *Job) runsUnder() string { return cmp.Or(j.Torch, j.Summary.Torch()) }

// UsesTorch reports whether the job runs under a version of torch.
func (j *Job) UsesTorch(version string) bool { return answer.IsVersion(version, j.runsUnder()) }

// HasSettings reports whether a cell has the job's variables.
func (j *Job) HasSettings(f *Fact) bool { return f.env == j.env }

// HasTorch reports whether a cell speaks for the job's torch. All do if that version has no results. One that was only
// predicted names none, so it speaks for no version once several have results.
func (j *Job) HasTorch(f *Fact) bool { return j.MatchesTorch(f.Traits) }

// MatchesTorch is HasTorch for all cells with some traits.
func (j *Job) MatchesTorch(t *Traits) bool {
	isOfUnknownTorch := t.Torch == "" && t.HasResult && j.hasSeveralTorches
	return j.speaksForTorch(t.Torch) && !(j.HasOwnTorch && isOfUnknownTorch)
}

func (j *Job) speaksForTorch(version string) bool {
	return !j.HasOwnTorch || version == "" || j.UsesTorch(version)
}

// Owns reports whether a cell has the job's variables and torch.
func (j *Job) Owns(f *Fact) bool { return j.HasSettings(f) && j.HasTorch(f) }

// LimitsProcess reports whether the job's quota counts the memory outside the allocator too.
func (j *Job) LimitsProcess() bool { return j.Kind != proto.QuotaAllocator }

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

// At returns the cells of one size. If the question names a torch, it leaves out the other versions where that one has
// a boundary, or has run on both sides.
func (j *Job) At(size Size) AtSize {
	own := j.own.At(size)
	isRead := j.chooseCells(size, own)
	isTraced := func(t *Traits) bool { return t.hasTrace && isRead(t) }
	return AtSize{
		OwnHere:    lists.Keep(own, func(f *Fact) bool { return isRead(f.Traits) }),
		AllHere:    j.Cells.OverviewOf(size.Domain()).Keep(isRead),
		TracedHere: j.Cells.Select(Filter{Domain: size.Domain(), Test: isTraced}),
	}
}

// chooseCells returns the test for the cells of At. own are those of the size with the job's variables.
func (j *Job) chooseCells(size Size, own []*Fact) func(*Traits) bool {
	isRead := func(t *Traits) bool { return t.isListed }
	if j.Torch == "" {
		return isRead
	}
	if j.HasOwnTorch && j.hasSeveralTorches && j.Vouched().Between.Contains(size.SeqLen, size.Batch) {
		isRead = both(isRead, j.MatchesTorch)
	}
	isOwn := func(t *Traits) bool { return answer.IsVersion(t.TestedUnder(j.Torch), j.Torch) }
	// A cell that was only predicted names no torch, and stands for the named one if that has other results.
	mayBeOwn := func(t *Traits) bool { return isOwn(t) || (j.HasOwnTorch && t.Torch == "") }
	for _, test := range []func(*Traits) bool{both(isRead, isOwn), both(isRead, mayBeOwn)} {
		hasResult := func(f *Fact) bool { return f.Result != nil && f.Cell.QuotaKind == j.Kind && test(f.Traits) }
		if slices.ContainsFunc(own, hasResult) {
			return test
		}
	}
	return isRead
}

// RanAt returns the cells of a size with the job's variables in which a run was made.
func (j *Job) RanAt(size Size) []*Fact {
	return slices.Collect(j.own.Select(Filter{Domain: size.Domain(), Test: hasRun}))
}

// References returns the results that a memory model is compared with, the best first. The first are caps with the
// job's variables or else the default ones. The others are for when those have nothing to compare.
func (j *Job) References() [4]*Set {
	env := j.env
	defaults := j.results[settingsKey{KeyOf(j.Group.Env), proto.QuotaAllocator}]
	return [...]*Set{
		cmp.Or(j.results[settingsKey{env, proto.QuotaAllocator}], defaults, j.Measured),
		defaults,
		j.results[settingsKey{env, proto.QuotaDevice}],
		j.results[settingsKey{env, proto.QuotaProcess}],
	}
}

// Checks returns the job's finished check runs under any kind of quota, the smallest size first.
func (j *Job) Checks() []*Fact {
	isCheck := func(t *Traits) bool { return t.isCheck && j.MatchesTorch(t) }
	return slices.Collect(j.own.Select(Filter{Domain: Everywhere(), Test: isCheck}))
}

// OldestRun returns the raft index of the earliest run that the job's predictions may rest on, or 0.
func (j *Job) OldestRun() uint64 {
	cells := j.Cells.Overview()
	if j.HasOwnTorch || j.hasSeveralTorches {
		cells = cells.Keep(j.MatchesTorch)
	}
	return cells.OldestRun()
}

// Varies reports whether the tensors of one of the job's own cells have differed from run to run.
func (j *Job) Varies() bool { return j.own.Overview().Any(func(t *Traits) bool { return t.varies }) }

// IsMisfit reports whether a size is confirmed not to fit the card with the job's settings.
func (j *Job) IsMisfit(size Size) bool {
	return j.own.Find(Filter{Domain: size.Domain(), Test: j.isMisfit}) != nil
}

func (j *Job) isMisfit(t *Traits) bool { return t.isTooLarge && j.MatchesTorch(t) }

// HasRun reports whether a run with the job's variables and torch has finished in a cell.
func (j *Job) HasRun(f *Fact) bool { return f.Traits.hasFinishedRun() && j.Owns(f) }

// ListReportedSizes returns the sizes of a table that have run only because of jobs' reports.
func (r Reader) ListReportedSizes(t *Table) (sizes []Size) {
	for _, sweep := range r.View.ListReportSweeps() {
		cell := r.View.ReportedRecord(sweep).Cell
		size := Size{SeqLen: cell.SeqLen, Batch: cell.Batch}
		if r.isOnlyReported(t, size) && !slices.Contains(sizes, size) {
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
func (r Reader) FindPredicted(key registry.Key) (f *Fact, mostQuota proto.Bytes) {
	record := r.View.Records.Get(key)
	if record == nil {
		return nil, 0
	}
	return Read(record), record.Search.Max
}
