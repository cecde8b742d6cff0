package evidence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// mostCompared is the most measurements, largest input first, from which a sample is taken to check a memory model.
	mostCompared = 1024
	// maxVerdicts is the size of the cache that remembers which memory models agree with the measurements.
	maxVerdicts = 1024
)

// candidate is a memory model that a fleet may use for a job: one of its own programs, or else the built-in one.
type candidate struct {
	memorymodel.Model
	program *registry.Program
	single  bool // whether the program is used for batch 1, or for larger ones
	builtIn *workloads.Model
}

// trustKey is the cache key for whether a memory model agrees with a set of measurements on one torch version.
type trustKey struct {
	model    proto.Digest
	single   bool
	cells    *cells
	standIns [3]*cells
	torch    string
}

// listModels returns the memory models of a fleet's job in the order of preference: its own for single inputs and for
// batches, and the built-in one for sizes up to the largest that were swept.
func listModels(in *query) (models []candidate) {
	if in.scope.model != nil {
		return nil
	}
	for _, batch := range []int{1, 2} {
		for _, p := range in.listPrograms(batch) {
			models = append(models, in.openProgram(p, batch))
		}
	}
	w, _ := workloads.Open(in.q.Workload, in.scope.subject.Params) // nil for a job that is not built in
	if w != nil {
		m := memorymodel.BuiltIn(w)
		swept := in.scope.facts.domain
		for r := range in.scope.unusual.in(everywhere()) { // sizes that did not fit were swept too
			swept.SeqLen[1], swept.Batch[1] = max(swept.SeqLen[1], r.Cell.SeqLen), max(swept.Batch[1], r.Cell.Batch)
		}
		checked := m.Covers
		m.Covers = func(c proto.Cell) bool { return c.SeqLen <= swept.SeqLen[1] && c.Batch <= swept.Batch[1] && checked(c) }
		models = append(models, candidate{Model: m, builtIn: w})
	}
	return models
}

// openProgram returns a stored memory model, for single inputs or for batches. It is read only if a replay is not cached.
func (in *query) openProgram(p *registry.Program, batch int) candidate {
	outliers := in.listReportedSizes()
	digest := p.Digest
	if outliers != nil { // predictions are cached under it
		digest = proto.Digest(fmt.Sprint(digest, outliers))
	}
	load := func() (*allocator.Family, error) {
		family, err := in.Library.Family(p.Digest)
		if err != nil || outliers == nil {
			return family, err
		}
		return family.WithOutliers(outliers), nil
	}
	covers := func(c proto.Cell) bool { return (c.Batch == 1) == (batch == 1) && p.Covers(c) }
	model := memorymodel.Model{Digest: digest, Load: sync.OnceValues(load), Covers: covers}
	return candidate{program: p, single: batch == 1, Model: model}
}

// listReportedSizes returns the lengths and batch sizes that the job has run only because of jobs' reports.
func (in *query) listReportedSizes() (sizes [][2]int) {
	isAskedOtherwise := func(r *registry.Record) bool { return r.Check != nil || !in.View.IsOnlyReported(r) }
	for _, sweep := range in.View.ListReportSweeps() {
		c := in.View.ReportedRecord(sweep).Cell
		size := [2]int{c.SeqLen, c.Batch}
		here := slices.Collect(in.scope.cells.in(atSize(c.SeqLen, c.Batch)))
		if len(here) > 0 && !slices.ContainsFunc(here, isAskedOtherwise) && !slices.Contains(sizes, size) {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

// listPrograms returns the stored memory models for the job at a batch size: first those of matrices that named the
// job's version of torch, and then that of the other matrices.
func (in *query) listPrograms(batch int) (programs []*registry.Program) {
	cell := in.scope.cell(in.q)
	cell.Batch = batch
	for _, stack := range append(slices.Clip(in.scope.stacks), stack{}) {
		cell.Torch, cell.CUDA = stack.torch, stack.cuda
		p := in.View.Programs[registry.FamilyOf(in.q.Origin, cell)]
		if p != nil && in.Library.Family != nil && (stack.torch == "" || in.usesTorch(stack.torch)) && !slices.Contains(programs, p) {
			programs = append(programs, p)
		}
	}
	return programs
}

// findProgram returns the first usable of listPrograms, or nil.
func (in *query) findProgram(batch int) *registry.Program {
	return cmp.Or(slices.DeleteFunc(in.listPrograms(batch), func(p *registry.Program) bool { return !p.Usable() })...)
}

// trusts reports whether a memory model agrees well enough with the fleet's measurements to be used. A model
// that there is nothing to compare with is trusted if it was made from the job's own recordings.
func (in *query) trusts(c candidate) (bool, error) {
	key := trustKey{c.Digest, c.single, in.scope.reference, in.scope.standIns, cmp.Or(in.q.Torch, in.scope.torch())}
	if verdict, ok := in.Index.verdicts.Get(key); ok {
		return verdict, nil
	}
	cell, exact, bounds := in.listSeen(c, in.scope.reference)
	for _, standIn := range in.scope.standIns {
		if exact == nil && bounds == nil {
			cell, exact, bounds = in.listSeen(c, standIn)
		}
	}
	if exact == nil && bounds == nil {
		return c.program != nil, nil
	}
	cell.Torch = key.torch
	var errLoad error
	if load := c.Load; load != nil {
		c.Load = func() (family *allocator.Family, _ error) {
			family, errLoad = load()
			return family, errLoad
		}
	}
	// Only a sample of each list is compared, so the bounds must not take the place of exact boundaries.
	agrees := func(seen []memorymodel.Seen) bool { return seen == nil || in.replayer().Trusts(c.Model, cell, seen) }
	verdict := agrees(exact) && agrees(bounds)
	if errLoad != nil || in.Stop != nil && in.Stop() { // such a verdict lacks some comparisons
		return false, cmp.Or(errLoad, allocator.ErrStopped)
	}
	in.Index.verdicts.Put(key, verdict, 0, cache.Limit{Values: maxVerdicts})
	return verdict, nil
}

// listSeen returns the measurements that a memory model is compared with, and the cell of one of them. Of a cell with
// an upper bound it takes only what that is known to need.
func (in *query) listSeen(c candidate, among *cells) (cell proto.Cell, exact, bounds []memorymodel.Seen) {
	for r := range among.in(selection{Domain: everywhere().Domain, backward: true}) {
		isIndependent := isTested(r) || r.PredictedFrom() != proto.FromProgram
		if !c.Covers(r.Cell) || !in.isOfTorch(r) || !isIndependent {
			continue
		}
		cell = r.Cell
		seen := memorymodel.Seen{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch, Boundary: in.scope.allocatorNeed(r),
			AtLeast: r.IsBound() || r.State() == proto.CellAdaptive}
		if !r.IsBound() {
			exact = append(exact, seen)
		} else if r.LeastNeed() > 0 && len(bounds) < mostCompared {
			seen.Boundary = in.scope.inAllocator(r, r.LeastNeed())
			bounds = append(bounds, seen)
		}
		if len(exact) == mostCompared {
			break
		}
	}
	return cell, exact, bounds
}

// replayModel predicts the job's boundary with the first trusted memory model that covers its size.
func (*Fleet) replayModel(in *query) finding {
	ways := lists.Map(in.scope.learned.models(), func(c candidate) func(*query) finding { return c.replay })
	return findFirst(in, ways...)
}

func (c candidate) replay(in *query) finding {
	cell, p := in.scope.cell(in.q), c.program
	switch {
	case p != nil && p.Stale != "" && c.single == (cell.Batch == 1):
		return finding{}.withNote("the memory model is stale (%s) and was not used", p.Stale)
	case !c.Covers(cell):
		return finding{}
	case !in.canReplay():
		return explainNoReplay(in)
	case in.scope.learned.outdone() && estimateFromCells(in).found():
		return finding{}
	}
	var predicted proto.Prediction
	source := answer.Evidence{What: string(answer.BasisProgram), Program: c.Digest, Detail: "the built-in memory model, which agrees with this fleet's runs; replayed with these settings"}
	trusted, err := in.trusts(c)
	switch {
	case err == nil && !trusted && p != nil:
		return finding{}.withNote("the fleet's memory model does not predict its measured boundaries, and was not used")
	case !trusted:
	case p == nil:
		predicted, err = in.replayBuiltIn(c.builtIn, 0)
	default:
		predicted, err = in.replayer().Predict(c.Model, in.modelQuestion())
		source.Program = p.Digest
		source.Index, source.AgeSeconds, source.Detail = p.Index, in.age(p.Set), fmt.Sprintf("built from %s, replayed with these settings", countRecordings(p))
	}
	if errors.Is(err, allocator.ErrOutOfDomain) || p == nil && (err != nil || !trusted) {
		return finding{}
	} else if err != nil {
		return finding{}.withNote("the memory model could not be read: %v", err)
	}
	f := useReplay(in, predicted, source)
	for i := 0; p != nil && i < len(p.Domains); i++ {
		if d := p.Domains[i]; d.Holds(cell) {
			f.Domain = &proto.Domain{SeqLen: d.SeqLen, Batch: d.Batch}
		}
	}
	return c.applyVerdict(in, f)
}

// countRecordings says how many recordings a memory model was built from, like "5 recordings". Old models lack the number.
func countRecordings(p *registry.Program) string {
	return strings.TrimPrefix(fmt.Sprintf("%d recordings", len(p.Inputs)), "0 ")
}

// findModel returns the first trusted memory model that covers a size, or nil.
func (in *query) findModel(cell proto.Cell) *candidate {
	for _, c := range in.scope.learned.models() {
		if c.Covers(cell) && in.scope.settings.modelled {
			if trusted, _ := in.trusts(c); trusted {
				return &c
			}
		}
	}
	return nil
}

// loadModels returns the trusted memory models, each once and with its allocations read.
func (in *query) loadModels() (models []memorymodel.Model) {
	for _, c := range in.scope.learned.models() {
		isUnusable := c.program != nil && !c.program.Usable()
		isListed := slices.ContainsFunc(models, func(m memorymodel.Model) bool { return m.Digest == c.Digest })
		if isUnusable || isListed || !in.scope.settings.modelled {
			continue
		}
		trusted, err := in.trusts(c)
		if trusted && c.Load != nil {
			c.Family, err = c.Load()
		}
		if trusted && err == nil {
			models = append(models, c.Model)
		}
	}
	return models
}

// Growth says how a job's memory grows with its input. What is not known is 0.
type Growth struct {
	// Fixed is the allocator's memory that does not grow, such as weights and optimizer state.
	Fixed proto.Bytes
	// MaxPower is the highest power of the length in any tensor.
	MaxPower int
	// Events is how many allocations and frees a trusted memory model has at the largest swept size.
	Events func() int
}

func findGrowth(in *query) Growth {
	g := Growth{Fixed: in.scope.weights, Events: func() int { return 0 }}
	if largest := in.findSwept(from(1), from(1), true); largest != nil {
		size := memorymodel.SizeOf(largest.Cell)
		for _, m := range in.loadModels() {
			if fixed, power, err := m.Growth(size); err == nil {
				unrecorded := size // which has more scenarios to replay
				unrecorded.SeqLen--
				skip := !esmfold.TraitsOf(in.q.Workload).ExactModel // ESMFold is replayed for other scripts too
				g = Growth{cmp.Or(fixed, g.Fixed), power, func() int { return max(m.Events(size, skip), m.Events(unrecorded, skip)) }}
				break
			}
		}
	}
	least := in.scope.measured.summary().least
	if smallest := in.findSwept(from(1), from(1), false); smallest != nil {
		least = min(least, in.scope.allocatorNeedAtMost(smallest))
	}
	g.Fixed = min(g.Fixed, least)
	return g
}
