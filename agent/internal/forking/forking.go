// Package forking decides which runs of a job may be forked from a warm interpreter, and what that may import. It is
// pure: package jobwatch finds what a run has loaded, and package child makes the runs.
//
// A job begins with fresh runs. Once a size lies between two of those, both are repeated in forks. If these equal the
// fresh runs, all sizes between the two are forked. The coordinator hands out a sweep's smallest and largest cell
// first, so an agent mostly needs no other fresh runs. Where another agent has got one of them, it adopts that
// agent's comparison, or else records that cell too.
//
// A fork equals a fresh run if it has the same allocations, apart from the order of frees that follow each other. It
// must also have the same steps, weights and allocator settings, and hold the same memory outside PyTorch to within the
// margin that every reserve has. A fork that fails for another reason than the allocator's refusal is repeated fresh,
// and so is one that has departed from the compared ones (departures.go). If a new fresh recording of a compared size
// differs from the old one, the comparisons start over.
//
// The warm interpreter imports the installed packages that all fresh runs have used, in the same order. It leaves the
// later imports to each fork from the point where the job sets a variable, unless that has its old value again by then.
// It also stops at the first package whose import starts CUDA or a thread, reads the command line, keeps a file open
// for writing, or runs the job's own code. In each fork, the global generators of Python, NumPy and torch get new
// seeds, and so does each generator of Python or NumPy that an import has made without one.
//
// Start reading at Group.FindEnds, then Plan.
package forking

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxForkedRun is the longest run that is worth comparing. Beyond it, two more runs cost more than all imports.
const maxForkedRun = 2 * time.Minute

// Start is what is known of one version of a job that starts in one way: with one interpreter and script, and with the
// same variables for its imports. Its cells can share a warm interpreter.
type Start struct {
	python    Python
	groups    map[string]*Group
	plan      *Plan
	hasForked bool
}

// NewStart begins with no runs.
func NewStart(python Python) *Start { return &Start{python: python, groups: map[string]*Group{}} }

// Plan returns what the warm interpreter imports: only what every fresh run has, since an import can change what a job
// allocates. It is there once a group has ends.
func (s *Start) Plan() *Plan {
	s.hasForked = true
	return s.plan
}

// narrowPlan takes the plan of another fresh run. Comparisons vouch only for the plan that they were made with.
func (s *Start) narrowPlan(other *Plan) {
	before := cmp.Or(s.plan, other)
	if s.plan = before.narrow(other); s.plan == before {
		return
	}
	for _, g := range s.groups {
		own := g.listOwn()
		if len(own) < len(g.references) {
			g.references, g.hasRecordedExtra = own, false
		}
		for _, r := range own {
			r.IsConfirmed = false
		}
	}
}

func (s *Start) forgetComparisons() {
	s.plan, s.hasForked = nil, false
	for _, g := range s.groups {
		g.references, g.hasRecordedExtra = nil, false
	}
}

// GroupOf returns the group of a cell.
func (s *Start) GroupOf(cell proto.Cell) *Group {
	workload := cell.Workload.WithJobVersion("") // its String leaves out the parameters
	family := fmt.Sprintf("%q %q %q %d %q", workload.Name, workload.Params, cell.Driver, cell.ChunkSize, cell.QuotaKind)
	key := family + proto.EnvString(cell.Env)
	if s.groups[key] == nil {
		s.groups[key] = &Group{start: s, key: key, family: family}
	}
	return s.groups[key]
}

// Group is the cells that differ only in length and batch.
type Group struct {
	// FreshBecause says why none of them is forked any more, or is empty.
	FreshBecause string

	// StaleForks counts the forks that did not count, since a file of their imports had changed meanwhile.
	StaleForks int

	start *Start
	key   string
	// family is the same for groups that differ only in their variables.
	family           string
	references       []*Reference
	hasRecordedExtra bool
	// forksLeaveFiles says that a compared fork has left a file.
	forksLeaveFiles bool
}

// Reference is a fresh run, against which a fork can be held.
type Reference struct {
	Task proto.Task
	Run  Run
	// IsConfirmed says that a fork has equalled it.
	IsConfirmed bool
	// interpreter numbers the warm interpreter that made that fork.
	interpreter int
	// reused are the modules which that fork has imported and found already there.
	reused []string
	// isAdopted says that another agent has made both runs. Of Run, only the allocations are known then.
	isAdopted bool
}

// Confirm takes the fork that has equalled a reference.
func (g *Group) Confirm(r *Reference, fork Run) {
	r.IsConfirmed = true
	r.interpreter = fork.Interpreter
	r.reused, _ = g.listReused(r.Task.Cell, fork)
	g.forksLeaveFiles = g.forksLeaveFiles || fork.HasLeftFiles
}

// FindSecondSize returns a reference that must be repeated in another fork before a fork can confirm r, or nil.
//
// The forks of an interpreter share what a package has chosen at its import, such as a name for a cache. A fork may
// then read the file that one of another size has left. That shows only if one interpreter is compared at two sizes.
func (g *Group) FindSecondSize(r *Reference, fork Run) *Reference {
	others := lists.Keep(g.listOwn(), func(other *Reference) bool { return other != r && other.IsConfirmed })
	isOfSameInterpreter := func(other *Reference) bool { return other.interpreter == fork.Interpreter }
	leavesFiles := g.forksLeaveFiles || fork.HasLeftFiles
	if !leavesFiles || len(others) == 0 || slices.ContainsFunc(others, isOfSameInterpreter) {
		return nil
	}
	return others[0]
}

// isLike reports whether a new fresh run equals the reference. noise is as for FindDifference.
func (r *Reference) isLike(run Run, noise proto.Bytes) bool {
	if r.isAdopted {
		return r.Run.Allocations == run.Allocations
	}
	return FindDifference(r.Run, run, noise) == ""
}

// IsRepeatedBy reports whether a task asks for the same recording again.
func (r *Reference) IsRepeatedBy(task proto.Task) bool {
	areRecordings := r.Task.Kind == proto.TaskRecord && task.Kind == proto.TaskRecord
	return areRecordings && isSameSize(r.Task.Cell, task.Cell)
}

// Run is what can be compared of a run.
type Run struct {
	Evidence proto.Evidence
	// Allocations is the digest of its events.
	Allocations string
	// Took is by the clock. ProcessorTime is that of all its threads, or 0 if it is not known.
	Took, ProcessorTime time.Duration
	Loads               []Load
	// Interpreter numbers the warm interpreter of a fork, from 1.
	Interpreter int
	// HasLeftFiles says that a later run could find a file of this one.
	HasLeftFiles bool
}

// isLong reports whether a run would take minutes on an idle machine too. A job uses the processor also while it waits
// for the GPU.
func (r Run) isLong() bool { return min(r.Took, cmp.Or(r.ProcessorTime, r.Took)) > maxForkedRun }

// HasPassed reports whether the job came to its end.
func (r Run) HasPassed() bool { return r.Evidence.Phase == "done" && r.Evidence.Exception == "" }

// IsAboutMemory reports whether the job has passed, or has failed after the allocator refused it memory.
func (r Run) IsAboutMemory() bool {
	wasRefused := r.Evidence.Meters.NumOOMs != nil && *r.Evidence.Meters.NumOOMs > 0
	return r.HasPassed() || (wasRefused && !r.Evidence.TimedOut)
}

// AddFresh takes a fresh run, and returns why the next of its size will be fresh too, if there is a lasting reason.
// noise is as for FindDifference.
func (g *Group) AddFresh(task proto.Task, run Run, noise proto.Bytes) (freshBecause string) {
	isWhole := run.HasPassed() || (task.Kind == proto.TaskRecord && run.IsAboutMemory())
	if g.FreshBecause != "" || !task.Watched() || !isWhole {
		return g.FreshBecause
	}
	if run.isLong() {
		return "its runs take minutes, so that forks would save little"
	}
	plan, why := newPlan(g.start.python, run.Loads)
	if g.FreshBecause = why; why != "" {
		return why
	}
	known := g.findReference(task.Cell)
	if known != nil && known.IsConfirmed && known.IsRepeatedBy(task) && !known.isLike(run, noise) {
		g.start.forgetComparisons() // the job has changed in a way that no file shows
	}
	g.start.narrowPlan(plan)
	run.Loads = nil // there are thousands
	switch known := g.findReference(task.Cell); {
	case known == nil:
		g.references = append(g.references, &Reference{Task: task, Run: run})
	case !known.IsConfirmed:
		*known = Reference{Task: task, Run: run}
	case known.IsRepeatedBy(task):
		known.Task = task
	}
	return ""
}

func (g *Group) findReference(cell proto.Cell) *Reference {
	for _, r := range g.references {
		if isSameSize(r.Task.Cell, cell) {
			return r
		}
	}
	return nil
}

func isSameSize(a, b proto.Cell) bool { return a.SeqLen == b.SeqLen && a.Batch == b.Batch }

func isAtMost(a, b proto.Cell) bool { return a.SeqLen <= b.SeqLen && a.Batch <= b.Batch }

// FindEnds returns the references between which a task lies, or nil if it must run fresh. It may be forked once they
// are confirmed.
func (g *Group) FindEnds(task proto.Task) []*Reference {
	below := lists.Keep(g.references, func(r *Reference) bool { return isAtMost(r.Task.Cell, task.Cell) })
	above := lists.Keep(g.references, func(r *Reference) bool { return isAtMost(task.Cell, r.Task.Cell) })
	if g.FreshBecause != "" || g.measuresAgain(task) || len(below) == 0 || len(above) == 0 {
		return nil
	}
	return slices.Compact([]*Reference{chooseEnd(below, slices.MinFunc), chooseEnd(above, slices.MaxFunc)})
}

// measuresAgain reports whether the fleet asks anew for the recording of a reference. Whoever asks for that suspects a
// change, which a warm interpreter might hide.
func (g *Group) measuresAgain(task proto.Task) bool {
	own := g.findReference(task.Cell)
	return own != nil && own.IsRepeatedBy(task) && own.Task.Fence != task.Fence
}

// ListExtraRecordings returns those that would give a task ends, although nobody has asked this agent for them. They
// are returned only once. If a fresh run would end the warm interpreter, an agent that works alone gets them before its
// first fork, even where that only repeats a fresh run and needs no other end.
func (g *Group) ListExtraRecordings(task proto.Task, endsWarm bool) []proto.Task {
	canWait := !endsWarm || g.start.hasForked || task.IsShared
	if g.hasRecordedExtra || g.FreshBecause != "" || g.measuresAgain(task) || (canWait && g.FindEnds(task) != nil) {
		return nil
	}
	ends := g.borrowEnds(task)
	if len(ends) == 0 {
		ends = g.listLackingEnds(task)
	}
	g.hasRecordedExtra = len(ends) > 0
	return lists.Map(ends, func(end proto.Task) proto.Task {
		end.Kind, end.Quota, end.Expect = proto.TaskRecord, 0, ""
		end.Cell.Env = task.Cell.Env
		return end
	})
}

// borrowEnds returns the ends that a probe has under other variables. The fleet records no cell that differs from
// another only in its allocator settings.
func (g *Group) borrowEnds(task proto.Task) []proto.Task {
	if task.Kind != proto.TaskProbe {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(g.start.groups)) {
		other := g.start.groups[key]
		if ends := other.FindEnds(task); other.family == g.family && ends != nil {
			return lists.Map(ends, func(end *Reference) proto.Task { return end.Task })
		}
	}
	return nil
}

// listLackingEnds returns the ends of a task's span that other agents have got. There are none until a run has shown
// that the job is short and can be forked, or if the task itself records an end.
func (g *Group) listLackingEnds(task proto.Task) (lacking []proto.Task) {
	if len(g.references) == 0 || !task.Span.Contains(task.Cell.SeqLen, task.Cell.Batch) {
		return nil
	}
	for _, end := range listEnds(task) {
		if g.findReference(end.Cell) != nil {
			continue
		}
		if task.Kind == proto.TaskRecord && isSameSize(end.Cell, task.Cell) {
			return nil
		}
		lacking = append(lacking, end)
	}
	return lacking
}

// listEnds returns a task at the smallest and at the largest size of its span.
func listEnds(task proto.Task) (ends []proto.Task) {
	for i := range task.Span.SeqLen {
		end := task
		end.Cell.SeqLen, end.Cell.Batch = task.Span.SeqLen[i], task.Span.Batch[i]
		ends = append(ends, end)
	}
	return slices.CompactFunc(ends, func(a, b proto.Task) bool { return isSameSize(a.Cell, b.Cell) })
}

// chooseEnd prefers a reference that is confirmed already, and else the one that vouches for the most sizes.
func chooseEnd(all []*Reference, outermost func([]*Reference, func(a, b *Reference) int) *Reference) *Reference {
	if at := slices.IndexFunc(all, func(r *Reference) bool { return r.IsConfirmed }); at >= 0 {
		return all[at]
	}
	return outermost(all, func(a, b *Reference) int {
		return cmp.Compare(a.Task.Cell.SeqLen*a.Task.Cell.Batch, b.Task.Cell.SeqLen*b.Task.Cell.Batch)
	})
}

// FindDifference says how a forked run differs from a fresh one, or returns "". noise is how far the size of a process
// may be off.
func FindDifference(fresh, forked Run, noise proto.Bytes) string {
	a, b := fresh.Evidence, forked.Evidence
	outsideA, isKnownA := findOutside(a.Meters)
	outsideB, isKnownB := findOutside(b.Meters)
	isSamePeak := reflect.DeepEqual(a.Meters.PeakAllocated, b.Meters.PeakAllocated) &&
		reflect.DeepEqual(a.Meters.PeakReserved, b.Meters.PeakReserved)
	switch {
	case a.Phase != b.Phase || a.Exception != b.Exception || a.TimedOut != b.TimedOut:
		return "ended in another way"
	case !maps.Equal(a.Settings, b.Settings):
		return "had other allocator settings"
	case fresh.Allocations != forked.Allocations || !isSamePeak:
		return "allocated differently"
	case !reflect.DeepEqual(a.Steps, b.Steps) || !reflect.DeepEqual(a.Meters.Weights, b.Meters.Weights):
		return "had other steps or weights"
	case isKnownA != isKnownB || max(outsideA-outsideB, outsideB-outsideA) > noise:
		return "held another amount outside PyTorch"
	}
	return ""
}

func findOutside(m proto.Meters) (amount proto.Bytes, isKnown bool) {
	if m.ProcessPeak == nil || m.PeakReserved == nil {
		return 0, false
	}
	return *m.ProcessPeak - *m.PeakReserved, true
}
