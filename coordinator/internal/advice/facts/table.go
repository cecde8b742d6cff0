package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Table has the facts and fits of one version of a job, on one GPU model and driver. Its cells differ in their size,
// allocator settings, kind of quota and torch. It never changes, so it needs no lock.
type Table struct {
	Origin proto.Origin
	// Group names the job. It has no CUDA, no torch and no allocator settings.
	Group proto.Group
	// Summary is that of Cells.
	Summary Summary
	// Stacks are those of the results, the newest torch first.
	Stacks []Stack
	// IsInWork says that some cells have not finished.
	IsInWork bool
	contents

	sweeps []proto.MatrixID
	// openSweeps are those that wait for one of its cells, sorted.
	openSweeps []proto.MatrixID
	// reach is worked out when it is first needed.
	reach *lazyReach
	// hasSeveralTorches says that its results come from more than one version.
	hasSeveralTorches bool
	// version is its place in its changes.
	version int
}

type contents struct {
	// Cells are those with a result, a prediction or a recording. unlisted are the others that have a run that counts.
	Cells    *Set
	unlisted *Set
	// tried are the finished check runs, and the cells that filled the card.
	tried *Set
	// byEnv has all of those again, by their variables.
	byEnv map[string]*Set
	// results are those with a result, by their settings. Of each size, they have only the one with the finest steps.
	results map[settingsKey]*Set
	// fits are the stored formulas by their variables, in the order of their keys.
	fits    map[string][]*Fit
	changes *changeLog
}

// settingsKey groups the cells that share their variables and their kind of quota.
type settingsKey struct {
	env  string
	kind proto.QuotaKind
}

// Stack is the torch and CUDA of some cells.
type Stack struct{ Torch, CUDA string }

// EmptyTable returns that of a job which has no cell.
func EmptyTable(origin proto.Origin, g proto.Group) *Table { return newEntry(origin, g).snapshot() }

// IsSettled reports whether the table has a result or a formula.
func (t *contents) IsSettled() bool { return t.HasFormulas() || len(t.results) > 0 }

// HasFormulas reports whether any of the table's groups has been fitted.
func (t *contents) HasFormulas() bool { return len(t.fits) > 0 }

// CanAnswer reports whether the table has anything that an answer could be made from. That of a misconfigured job has
// only cells without results.
func (t *contents) CanAnswer() bool { return t.HasFormulas() || t.Cells != nil }

// Torches returns the versions that the table has results under.
func (t *Table) Torches() []string {
	return lists.Distinct(t.Stacks, func(s Stack) string { return s.Torch })
}

// HasRecordedBesides reports whether a cell was recorded under another version of torch, with or without a result.
func (t *Table) HasRecordedBesides(torch string) bool {
	return t.Cells.Overview().Any(func(cells *Traits) bool {
		return cells.IsRecorded && cells.Torch != "" && cells.Torch != torch
	})
}

// FullTorch returns the measured version that a shortened one stands for. For none, it is that of the newest run.
func (t *Table) FullTorch(named string) string {
	if named == "" {
		return t.Summary.Torch()
	}
	for _, s := range t.Stacks {
		if s.Torch != named && answer.IsVersion(s.Torch, named) {
			return s.Torch
		}
	}
	return named
}

// ListTwins returns those of Cells that have the size, the variables and the method of another table's cell.
func (t *Table) ListTwins(f *Fact) []*Fact {
	return lists.Keep(t.byEnv[f.env].At(f.Size), func(own *Fact) bool {
		return own.Traits.isListed && own.Traits.method == f.Traits.method
	})
}

// selectAt returns the listed and then the unlisted cells of a size that pass a test.
func (t *Table) selectAt(size Size, test func(*Traits) bool) []*Fact {
	filter := Filter{Domain: size.Domain(), Test: test}
	return slices.AppendSeq(slices.Collect(t.Cells.Select(filter)), t.unlisted.Select(filter))
}

// OuterEdge returns the longest length and the largest batch size that were tried, whether or not they fitted.
func (t *Table) OuterEdge() (edge Size) {
	for _, set := range []*Set{t.Cells, t.tried} {
		sizes := set.Summary().Domain
		edge = Size{SeqLen: max(edge.SeqLen, sizes.SeqLen[1]), Batch: max(edge.Batch, sizes.Batch[1])}
	}
	return edge
}

// Lend returns a table without cells for another job, of which only the weights and the memory outside the allocator
// are known. It keeps this table's card and torch, and must have a recording that shows that memory.
func (t *Table) Lend(group proto.Group, weights, outside proto.Bytes) *Table {
	recording := t.Summary.Outside.Newest
	run := &registry.Run{Stack: proto.Stack{Torch: recording.Torch}, Card: t.Summary.Card.newestRun.Card}
	lent := EmptyTable(t.Origin, group)
	lent.Summary = Summary{
		Outside: (&Fact{Recording: recording}).Outside(),
		Card:    CardReadings{newestRun: run},
		torch:   run,
		weights: &Recording{Meters: proto.Meters{Weights: &weights}},
	}
	lent.Summary.Outside.Most = outside
	lent.Summary.Outside.Least = outside
	return lent
}
