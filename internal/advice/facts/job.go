package facts

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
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
	// Results are the cells with a result that have the job's variables and kind of quota. Measured is the same or, if
	// there are none, those for another kind.
	Results, Measured *Set
	// HasOwnTorch says that the job's torch has results with its variables.
	HasOwnTorch bool

	learned *learned
	// others are cells of other tables whose runs count for the job too.
	others []*Fact
	// higher returns the sizes whose runs exceed what is expected of them.
	higher func() []Higher
}

// learned is what takes a look at all of a job's facts. Each part is worked out when it is first needed.
type learned struct {
	ownHigher func() []Higher
	ownNeeds  func() []Need
	vouched   func() Vouched
	holes     func() []Hole
	oldestRun func() uint64
}

type jobKey struct {
	settingsKey
	torch string
}

// mostLearned is for how many different settings a table keeps what it has learned.
const mostLearned = 16

// Open returns a table for one question, with the runs of the job's spot checks.
func (r Reader) Open(t *Table, s Settings) *Job {
	return r.OpenOwn(t, s).withOthers(r.listSpotChecked(t))
}

// OpenOwn is Open without any runs from outside the table. A fit uses it, so that it depends on its own cells alone.
func (r Reader) OpenOwn(t *Table, s Settings) *Job {
	env := KeyOf(s.Env)
	j := &Job{Table: t, Settings: s, Results: t.results[settingsKey{env, s.Kind}]}
	for _, kind := range append([]proto.QuotaKind{s.Kind}, proto.QuotaKinds()...) {
		j.Measured = cmp.Or(j.Measured, t.results[settingsKey{env, kind}])
	}
	j.HasOwnTorch = slices.ContainsFunc(t.Stacks, func(at Stack) bool { return at.env == env && j.UsesTorch(at.Torch) })
	key := jobKey{settingsKey{env, s.Kind}, s.Torch}
	j.learned, _ = t.learned.Load(key, cache.Limit{Values: mostLearned}, func() (*learned, int, error) {
		return startLearning(*j), 0, nil
	})
	j.higher = j.learned.ownHigher
	return j
}

// startLearning works on its own copy of a job, because other questions use the result as soon as it is in the cache.
func startLearning(j Job) *learned {
	j.learned = &learned{
		ownHigher: sync.OnceValue(func() []Higher { return j.findHigher(j.Needs()) }),
		ownNeeds:  sync.OnceValue(j.listOwnNeeds),
		vouched:   sync.OnceValue(j.findVouched),
		holes:     sync.OnceValue(j.findHoles),
		oldestRun: sync.OnceValue(j.findOldestRun),
	}
	j.higher = j.learned.ownHigher
	return j.learned
}

// WithRunsOf returns the job with the runs of another table, for which it stands in. It leaves out the cells whose
// results can be compared with its own under another driver, since raises.FindDriverChange covers those.
func (r Reader) WithRunsOf(j *Job, other *Table) *Job {
	isOnlyOtherDriver := other.Group.Workload.Equal(j.Group.Workload)
	isCompared := func(f *Fact) bool {
		hasTwin := slices.ContainsFunc(j.Cells.At(f.Size), func(own *Fact) bool {
			hasSameSearch := own.Cell.QuotaKind == f.Cell.QuotaKind && own.Cell.Step == f.Cell.Step
			return own.Result != nil && hasSameSearch && maps.Equal(own.Cell.Env, f.Cell.Env)
		})
		resultCoversRuns := f.Result != nil && f.findExcessOf(f).Bytes == 0
		return isOnlyOtherDriver && hasTwin && resultCoversRuns
	}
	cells := slices.DeleteFunc(slices.Collect(other.ran.All()), isCompared)
	return j.withOthers(append(cells, r.listSpotChecked(other)...))
}

// listSpotChecked returns the cells that spot checks have run for a table's version of its job, on its GPUs.
func (r Reader) listSpotChecked(t *Table) (cells []*Fact) {
	if len(r.View.Jobs.SpotChecks) == 0 {
		return nil
	}
	for _, record := range jobchange.ListCheckedCells(r.View, t.Group.Workload) {
		c := &record.Cell
		isOnPool := record.Key.Origin == t.Origin && c.GPU == t.Group.GPU && c.Driver == t.Group.Driver
		isOfJob := c.ChunkSize == t.Group.ChunkSize && maps.Equal(c.ProgramEnv(), t.Group.Env)
		if isOnPool && isOfJob && len(record.Runs) > 0 {
			cells = append(cells, Read(record))
		}
	}
	return cells
}

func (j *Job) withOthers(cells []*Fact) *Job {
	if len(cells) == 0 {
		return j
	}
	more := *j
	more.others = slices.Concat(j.others, cells)
	slices.SortStableFunc(more.others, func(a, b *Fact) int { return a.Compare(b.Size) })
	more.higher = sync.OnceValue(func() []Higher { return more.findHigher(more.Needs()) })
	return &more
}

// UsesTorch reports whether the job runs under a version of torch.
func (j *Job) UsesTorch(version string) bool {
	return answer.IsVersion(version, cmp.Or(j.Torch, j.Summary.Torch()))
}

// HasSettings reports whether a cell has the job's variables.
func (j *Job) HasSettings(f *Fact) bool { return maps.Equal(f.Cell.Env, j.Env) }

// HasTorch reports whether a cell speaks for the job's torch. All do if that version has no results. One that was only
// predicted names none, so it speaks for no version once several have results.
func (j *Job) HasTorch(f *Fact) bool {
	isOfUnknownTorch := f.Torch == "" && f.Result != nil && j.hasSeveralTorches
	return j.speaksForTorch(f.Torch) && !(j.HasOwnTorch && isOfUnknownTorch)
}

func (j *Job) speaksForTorch(version string) bool {
	return !j.HasOwnTorch || version == "" || j.UsesTorch(version)
}

// Owns reports whether a cell has the job's variables and torch.
func (j *Job) Owns(f *Fact) bool { return j.HasSettings(f) && j.HasTorch(f) }

// LimitsProcess reports whether the job's quota counts the memory outside the allocator too.
func (j *Job) LimitsProcess() bool { return j.Kind != proto.QuotaAllocator }

// At returns the cells of one size, with any allocator settings and kind of quota. If the question names a torch, it
// leaves out the other versions where that one has a boundary, or has run on both sides.
func (j *Job) At(size Size) []*Fact {
	here := j.Cells.At(size)
	if j.Torch == "" {
		return here
	}
	if j.HasOwnTorch && j.hasSeveralTorches && j.Vouched().Between.Contains(size.SeqLen, size.Batch) {
		here = lists.Keep(here, j.HasTorch)
	}
	isOwn := func(f *Fact) bool { return answer.IsVersion(f.TestedUnder(j.Torch), j.Torch) }
	// A cell that was only predicted names no torch, and stands for the named one if that has other results.
	mayBeOwn := func(f *Fact) bool { return isOwn(f) || (j.HasOwnTorch && f.Torch == "") }
	hasResult := func(f *Fact) bool { return f.Result != nil && j.HasSettings(f) && f.Cell.QuotaKind == j.Kind }
	for _, keep := range []func(*Fact) bool{isOwn, mayBeOwn} {
		if kept := lists.Keep(here, keep); slices.ContainsFunc(kept, hasResult) {
			return kept
		}
	}
	return here
}

// References returns the results that a memory model is compared with, the best first. The first are caps with the
// job's variables or else the default ones. The others are for when those have nothing to compare.
func (j *Job) References() [4]*Set {
	env := KeyOf(j.Env)
	defaults := j.results[settingsKey{KeyOf(j.Group.Env), proto.QuotaAllocator}]
	return [...]*Set{
		cmp.Or(j.results[settingsKey{env, proto.QuotaAllocator}], defaults, j.Measured),
		defaults,
		j.results[settingsKey{env, proto.QuotaDevice}],
		j.results[settingsKey{env, proto.QuotaProcess}],
	}
}

// Checks returns the job's finished check runs under any kind of quota, the smallest size first.
func (j *Job) Checks() []*Fact { return lists.Keep(slices.Collect(j.checks.All()), j.Owns) }

// OldestRun returns the raft index of the earliest run that the job's predictions may rest on, or 0.
func (j *Job) OldestRun() uint64 {
	if !j.hasSeveralTorches {
		return j.Summary.OldestRun
	}
	return j.learned.oldestRun()
}

func (j *Job) findOldestRun() uint64 {
	return Summarize(lists.Keep(slices.Collect(j.Cells.All()), j.HasTorch)...).OldestRun
}

// IsMisfit reports whether a size is confirmed not to fit the card with the job's settings.
func (j *Job) IsMisfit(size Size) bool { return slices.ContainsFunc(j.misfits.At(size), j.Owns) }

// OuterEdge returns the longest length and the largest batch size that were tried, whether or not they fitted.
func (t *Table) OuterEdge() (edge Size) {
	for _, set := range []*Set{t.Cells, t.checks, t.misfits} {
		sizes := set.Summary().Domain
		edge = Size{SeqLen: max(edge.SeqLen, sizes.SeqLen[1]), Batch: max(edge.Batch, sizes.Batch[1])}
	}
	return edge
}

// HasRun reports whether a run with the job's variables and torch has finished in a cell.
func (j *Job) HasRun(f *Fact) bool { return (f.IsTested() || f.Recording != nil) && j.Owns(f) }

// ListReportedSizes returns the sizes of a table that have run only because of jobs' reports.
func (r Reader) ListReportedSizes(t *Table) (sizes []Size) {
	isAskedOtherwise := func(f *Fact) bool { return f.record.Check != nil || !r.View.IsOnlyReported(f.record) }
	for _, sweep := range r.View.ListReportSweeps() {
		cell := r.View.ReportedRecord(sweep).Cell
		size := Size{SeqLen: cell.SeqLen, Batch: cell.Batch}
		here := t.Cells.At(size)
		if len(here) > 0 && !slices.ContainsFunc(here, isAskedOtherwise) && !slices.Contains(sizes, size) {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

// FindPredicted returns a cell that has a prediction, with the largest quota that its matrix allows, or nil.
func (r Reader) FindPredicted(key registry.Key) (f *Fact, mostQuota proto.Bytes) {
	record := r.View.Records.Get(key)
	if record == nil {
		return nil, 0
	}
	return Read(record), record.Search.Max
}
