package jobchange

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Finding is how far a spot check has come.
type Finding int

const (
	// Undecided means that it needs another run.
	Undecided Finding = iota
	// Same means that the results hold for the copy that ran.
	Same
	// Different means that the job must be measured again.
	Different
	// Failed means that its runs crashed or were disturbed, so nothing is known.
	Failed
)

// maxUselessRuns is how many runs of a spot check may crash or be disturbed.
const maxUselessRuns = 2

// maxFurtherCells is how many more cells a spot check records in search of one that reads a changed file.
const maxFurtherCells = 4

// SpotCheck records one or two cells again with the job as an agent has it now.
type SpotCheck struct {
	Origin proto.Origin
	// Workload is the version whose results are in question.
	Workload proto.Workload
	// State names the copy to run. It is zero if no run of the job has had a manifest yet.
	State proto.JobState
	// margin is by how much the memory outside the allocator may grow.
	margin proto.Bytes
	cells  []comparison
	// further are cells with yet other settings. They run only while no run has used one of the suspect parts.
	further []comparison
	suspect []proto.Part
	// manifest joins those of the runs.
	manifest proto.Manifest
	useless  int
	// outgrown says that a run was out of memory.
	outgrown bool
}

// NewSpotCheck returns the check of an agent's copy against the recordings of a version on its GPU model and driver,
// or nil if there are none. It takes the cell that needs most memory, and the one that needs least, if possible with
// other settings.
func NewSpotCheck(v registry.View, a proto.AgentInfo, has registry.InstalledJob, margin proto.Bytes) *SpotCheck {
	records := findRecorded(v, a, has.Workload)
	if len(records) == 0 {
		return nil
	}
	check := &SpotCheck{Origin: a.Origin, Workload: has.Workload, State: has.State}
	check.margin = max(margin, registry.Tolerance)
	largest := records[len(records)-1]
	check.cells = append(check.cells, newComparison(largest))
	if len(records) > 1 {
		otherSettings := slices.IndexFunc(records, func(r *registry.Record) bool {
			return registry.GroupOf(r) != registry.GroupOf(largest)
		})
		check.cells = append(check.cells, newComparison(records[max(0, otherSettings)]))
	}
	check.further = chooseFurther(records, check.cells)
	check.suspect = findSuspect(v.Jobs.Known[has.Workload.JobID(a.Origin)], has.State)
	return check
}

// chooseFurther returns the largest cell of each group that none of the chosen cells belongs to.
func chooseFurther(records []*registry.Record, chosen []comparison) (further []comparison) {
	for _, group := range lists.Group(records, registry.GroupOf) {
		isChosen := slices.ContainsFunc(chosen, func(c comparison) bool {
			return slices.ContainsFunc(group, func(r *registry.Record) bool { return r.Key.Cell == c.cell.ID() })
		})
		if !isChosen && len(further) < maxFurtherCells {
			further = append(further, newComparison(group[len(group)-1]))
		}
	}
	return further
}

// findSuspect returns the parts that may have changed. That is all of them if the agent could not name each.
func findSuspect(job *registry.Job, state proto.JobState) []proto.Part {
	if base := job.Copy(state.Base); base != nil && state.More > 0 {
		return base.Parts.Sorted()
	}
	return state.Changed.Sorted()
}

// hasUsedAllSuspects reports whether the runs so far can speak for every change.
func (s *SpotCheck) hasUsedAllSuspects() bool {
	return !slices.ContainsFunc(s.suspect, func(part proto.Part) bool {
		_, used := s.manifest.Parts[part]
		return !used && !slices.Contains(s.manifest.Outputs, part)
	})
}

// findRecorded returns a version's cells that have a recording and that an agent can run, the smallest first.
// Those that were recorded under another torch count only if there are no others.
func findRecorded(v registry.View, a proto.AgentInfo, w proto.Workload) []*registry.Record {
	var sameTorch, otherTorch []*registry.Record
	for key, record := range v.Records.All() {
		cell := record.Cell
		onStack := key.Origin == a.Origin && cell.GPU == a.Stack.GPU && cell.Driver == a.Stack.Driver
		if !onStack || !cell.Workload.Equal(w) || !slices.Contains(a.QuotaKinds, cell.QuotaKind) {
			continue
		}
		switch r := record.InForce(); {
		case r.Recording() == nil || r.Wrong || r.IgnoredVariable() != "":
		case r.Recording().Stack.Torch == a.Stack.Torch:
			sameTorch = append(sameTorch, r)
		default:
			otherTorch = append(otherTorch, r)
		}
	}
	if len(sameTorch) == 0 {
		sameTorch = otherTorch
	}
	return slices.SortedFunc(slices.Values(sameTorch), func(x, y *registry.Record) int {
		return cmp.Or(cmp.Compare(peakOf(x), peakOf(y)), x.Key.Compare(y.Key))
	})
}

func peakOf(r *registry.Record) proto.Bytes { return amount(r.Recording().Meters.PeakAllocated) }

// Next returns the finding, and the cell to record while that is Undecided.
func (s *SpotCheck) Next() (Finding, proto.Cell) {
	switch {
	case s.outgrown:
		return Different, proto.Cell{}
	case s.useless > maxUselessRuns:
		return Failed, proto.Cell{}
	}
	for _, c := range s.cells {
		if finding := c.decide(s.margin); finding != Same {
			return finding, c.cell
		}
	}
	for _, c := range s.further {
		if len(c.now) == 0 && s.hasUsedAllSuspects() {
			break
		}
		if finding := c.decide(s.margin); finding != Same {
			return finding, c.cell
		}
	}
	if !s.hasUsedAllSuspects() { // only a sweep can tell what the change does to the cells that read it
		return Different, proto.Cell{}
	}
	return Same, proto.Cell{}
}

// Add takes the result of the run that Next asked for.
func (s *SpotCheck) Add(r proto.Result) {
	manifest := r.Evidence.Manifest
	isThisCopy := manifest != nil && r.Evidence.Copy == s.State.Copy
	if !isThisCopy || len(manifest.Parts.ChangedSince(s.manifest.Parts)) > 0 {
		s.useless++
		return
	}
	switch r.Outcome.Verdict() {
	case proto.VerdictPass:
		s.addPass(r)
	case proto.VerdictFail:
		s.outgrown = true
	default:
		s.useless++
	}
}

func (s *SpotCheck) addPass(r proto.Result) {
	s.manifest.Parts = s.manifest.Parts.With(r.Evidence.Manifest.Parts)
	s.manifest.Outputs = append(s.manifest.Outputs, r.Evidence.Manifest.Outputs...)
	for _, cells := range [][]comparison{s.cells, s.further} {
		for i, c := range cells {
			if c.cell.ID() == r.CellID {
				cells[i].now = append(c.now, sampleOf(r.Evidence.Meters, r.Evidence.Allocations))
			}
		}
	}
}

// Conclude returns the job with what a check has found, which is Same or Different.
func (s *SpotCheck) Conclude(v registry.View, finding Finding, now time.Time) registry.Job {
	job := withOutputs(jobOf(v, s.Origin, s.Workload), s.manifest.Outputs)
	parts := usableParts(s.manifest.Parts, job.Outputs)
	id := cmp.Or(s.State.Copy, idOf(parts))
	wasKnown := s.State.Copy != "" && s.State.Base == ""
	if job.Copy(id) == nil {
		added := proto.JobCopy{ID: id, Version: s.Workload.JobVersion(), Parts: announcedParts(&job, s.State)}
		if finding == Different {
			added.Version = string(id)
		}
		job.Copies = append(job.Copies, registry.Copy{JobCopy: added, Added: now})
	}
	ran := job.Copy(id)
	ran.Parts = parts.With(ran.Parts)
	ran.HasRun = ran.HasRun || len(parts) > 0
	ran.Checked = now
	if wasKnown && finding == Different {
		renewVersion(job.Copies, s.Workload.JobVersion(), now)
	}
	return withinLimits(v, job, id)
}

// renewVersion gives all copies of a version a new one, after a change that no file shows.
func renewVersion(copies []registry.Copy, old string, now time.Time) {
	renewed := proto.NewCopyID(fmt.Appendf(nil, "%s %d", old, now.UnixNano()))
	for i := range copies {
		if copies[i].Version == old {
			copies[i].Version = string(renewed)
		}
	}
}

// LastChecked returns when a copy of a version was last added or spot-checked.
func LastChecked(job *registry.Job, version string) (last time.Time) {
	for _, known := range job.Copies {
		if known.Version == version {
			last = slices.MaxFunc([]time.Time{last, known.Added, known.Checked}, time.Time.Compare)
		}
	}
	return last
}

// MaxCopiesPerDay is how many new copies of one job are spot-checked within a day. A file that some other program
// keeps rewriting would otherwise keep a GPU busy.
const MaxCopiesPerDay = 48

// HasChangedTooOften reports whether a job has reached MaxCopiesPerDay.
func HasChangedTooOften(job *registry.Job, now time.Time) bool {
	today := 0
	for _, known := range job.Copies {
		if now.Sub(known.Added) < 24*time.Hour {
			today++
		}
	}
	return today >= MaxCopiesPerDay
}
