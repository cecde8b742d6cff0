package models

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostCompared is from how many cells, the largest first, a sample is taken to test a memory model.
	mostCompared = 1024
	// mostVerdicts is how many comparisons of a model with some cells a Cache remembers.
	mostVerdicts = 1024
)

// Library loads memory models and recordings. If that fails, the answer falls back to a less exact source, and
// mentions the error.
type Library struct {
	// Family loads a memory model, and Recording loads an allocation trace. Either may be nil if none is available.
	Family    func(digest proto.Digest) (*allocator.Family, error)
	Recording func(digest proto.Digest) (*allocator.Program, error)
	// Answers, if set, caches the results of replays. Nothing is read from the store for a cached result.
	Answers *replay.Answers
}

// Cache is kept from one question to the next. The zero value is ready, and safe for concurrent use.
type Cache struct {
	verdicts cache.Cache[trustKey, bool]
	leaps    cache.Cache[proto.Digest, allocator.Leaps]
	longRuns cache.Cache[longRunKey, memorymodel.LongRun]
	guesses  cache.Cache[inspectionKey, allocator.Guesses]
	growths  cache.Cache[inspectionKey, modelGrowth]
	// largestTensors has the largest temporary one of each recording.
	largestTensors cache.Cache[proto.Digest, proto.Bytes]
	// builtInReplays serves those who have no library.
	builtInReplays replay.Answers
}

// Tools are what replays need.
type Tools struct {
	Library
	// Cache must not be nil.
	Cache *Cache
	// Stop, if set, is polled during replays. Once it returns true they end, and the result must be discarded.
	Stop func() bool
	// WaitTurn, if set, is called before each replay; see memorymodel.Replayer.
	WaitTurn func() (done func())
}

// Set is the ways to predict one job. It is safe for concurrent use if its Library is.
type Set struct {
	Tools
	// Settings are the job's for the allocator.
	Settings Settings

	known *facts.Knowledge
	learned
}

// learned is what the job's runs say about all of its sizes. Each part is worked out when it is first needed.
type learned struct {
	candidates func() []candidate
	growth     func() Growth
	// checks are the finished check runs, in the order of their rounds.
	checks func() []*facts.Fact
	// jumps are those of the memory model, and exploring says which of the check runs have explored them.
	jumps     func() jumps.Map
	exploring func() map[*facts.Fact]bool
	vouched   func() facts.Vouched
	verdict   func() verdict
	foresight func() allocator.Foresight
	// isOutdone reports whether estimates from the swept cells have served the check runs better than the model.
	isOutdone func() bool
	recorded  func() []*facts.Fact
	// ceilings limit the predictions of a model once it isRefuted.
	ceilings  func() []Ceiling
	isRefuted func() bool
	// These are what the memory model, and what an estimate, leaves unexplained of the recorded cells.
	modelBends    func() modelBends
	estimateBends func() jumps.Bends
	// These raise predictions, those in the gap of a jump, and estimates, because check runs needed more.
	modelShare, gapShare, estimateShare func() float64
}

// Open returns the ways to predict a job.
func Open(known *facts.Knowledge, settings Settings, tools Tools) *Set {
	s := &Set{Tools: tools, Settings: settings, known: known}
	s.learned = learned{
		candidates:    sync.OnceValue(s.listCandidates),
		growth:        sync.OnceValue(s.findGrowth),
		checks:        sync.OnceValue(known.Checks),
		jumps:         sync.OnceValue(known.Jumps),
		vouched:       sync.OnceValue(func() facts.Vouched { return Vouch(known, s.checks()) }),
		exploring:     sync.OnceValue(s.findExploring),
		verdict:       sync.OnceValue(s.findVerdict),
		foresight:     sync.OnceValue(s.findForesight),
		isOutdone:     sync.OnceValue(s.findIfOutdone),
		recorded:      sync.OnceValue(s.listRecorded),
		ceilings:      sync.OnceValue(s.listCeilings),
		isRefuted:     sync.OnceValue(s.findIfRefuted),
		modelBends:    sync.OnceValue(s.findModelBends),
		estimateBends: sync.OnceValue(func() jumps.Bends { return s.findBends(jumps.Map{}, false) }),
		modelShare:    sync.OnceValue(func() float64 { return s.findModelShare(s.listFairChecks()) }),
		gapShare:      sync.OnceValue(func() float64 { return s.findModelShare(s.checks()) }),
		estimateShare: sync.OnceValue(s.findEstimateShare),
	}
	return s
}

// Cell returns the job's cell for a size.
func (s *Set) Cell(size facts.Size) proto.Cell { return s.known.CellAt(size) }

func (s *Set) traits() esmfold.Traits { return esmfold.TraitsOf(s.known.Group.Workload.Name) }

// candidate is a memory model that a fleet may use for a job: one of its own, or else the built-in one.
type candidate struct {
	memorymodel.Model
	program *facts.Program
	// isForSingles says whether the program is used for batch 1, or for larger ones.
	isForSingles bool
	builtIn      *workloads.Model
}

// listCandidates returns the job's memory models in the order of preference: its own for single inputs and for
// batches, and the built-in one for sizes up to the largest that were tried.
func (s *Set) listCandidates() (candidates []candidate) {
	for _, batch := range []int{1, 2} {
		if p := s.findProgram(batch); p != nil {
			candidates = append(candidates, s.openProgram(p, batch))
		}
	}
	w := s.known.Group.Workload
	builtIn, _ := workloads.Open(w.Name, w.Params) // nil for a job that is not built in
	if builtIn == nil {
		return candidates
	}
	model := memorymodel.BuiltIn(builtIn)
	edge := s.known.OuterEdge()
	covers := model.Covers
	model.Covers = func(c proto.Cell) bool { return c.SeqLen <= edge.SeqLen && c.Batch <= edge.Batch && covers(c) }
	return append(candidates, candidate{Model: model, builtIn: builtIn})
}

// openProgram returns a stored memory model. It is read only if a replay is not cached.
func (s *Set) openProgram(p *facts.Program, batch int) candidate {
	outliers := lists.Map(s.known.ListReportedSizes(), func(size facts.Size) [2]int {
		return [2]int{size.SeqLen, size.Batch}
	})
	digest := p.Digest
	if len(outliers) > 0 { // predictions are cached under it
		digest = proto.Digest(fmt.Sprint(digest, outliers))
	}
	load := func() (*allocator.Family, error) {
		family, err := s.Family(p.Digest)
		if err != nil || len(outliers) == 0 {
			return family, err
		}
		return family.WithOutliers(outliers), nil
	}
	isForSingles := batch == 1
	covers := func(c proto.Cell) bool { return (c.Batch == 1) == isForSingles && p.Covers(c) }
	model := memorymodel.Model{Digest: digest, Load: sync.OnceValues(load), Covers: covers}
	return candidate{Model: model, program: p, isForSingles: isForSingles}
}

// findProgram returns the job's stored memory model for a batch size, or nil if there is none or it cannot be loaded.
func (s *Set) findProgram(batch int) *facts.Program {
	if s.Family == nil {
		return nil
	}
	return s.known.FindProgram(batch)
}

// Program returns that model if it is usable, or else nil.
func (s *Set) Program(batch int) *facts.Program {
	if p := s.findProgram(batch); p.Usable() {
		return p
	}
	return nil
}

// trustKey is the cache key for whether a memory model agrees with some cells under one torch.
type trustKey struct {
	model        proto.Digest
	isForSingles bool
	cells        [4]*facts.Set
	// table has the recordings from which some of those cells were predicted.
	table *facts.Set
	torch string
	noise proto.Bytes
}

// trusts reports whether a memory model agrees well enough with the fleet's measurements to be used. One that there
// is nothing to compare with is trusted if it was made from the job's own recordings.
func (s *Set) trusts(c candidate) (bool, error) {
	torch := cmp.Or(s.known.Torch, s.known.Summary.Torch())
	key := trustKey{c.Digest, c.isForSingles, s.known.References(), s.known.Cells, torch, s.known.Noise()}
	if isTrusted, isKnown := s.Cache.verdicts.Get(key); isKnown {
		return isTrusted, nil
	}
	leaps, errLeaps := s.findLeaps(c)
	var seen seenCells
	for _, among := range key.cells {
		if seen.isEmpty() {
			seen = s.listSeen(c, leaps, among)
		}
	}
	if seen.isEmpty() {
		return c.program != nil, nil
	}
	seen.cell.Torch = key.torch
	var errLoad error
	if load := c.Load; load != nil {
		c.Load = func() (family *allocator.Family, _ error) {
			family, errLoad = load()
			return family, errLoad
		}
	}
	// Only a sample of each list is compared, so the bounds must not take the place of exact boundaries.
	agrees := func(cells []memorymodel.Seen) bool {
		return cells == nil || s.replayer().Trusts(c.Model, seen.cell, cells)
	}
	isTrusted := agrees(seen.exact) && agrees(seen.bounds)
	wasStopped := s.Stop != nil && s.Stop()
	if errLoad != nil || wasStopped { // such a verdict lacks some comparisons
		return false, cmp.Or(errLoad, allocator.ErrStopped)
	}
	if errLeaps == nil { // otherwise cached replays were compared without the allowance for leaps
		s.Cache.verdicts.Put(key, isTrusted, 0, cache.Limit{Values: mostVerdicts})
	}
	return isTrusted, nil
}

// seenCells are the measurements that a memory model is compared with. cell is that of one of them.
type seenCells struct {
	cell          proto.Cell
	exact, bounds []memorymodel.Seen
}

func (s seenCells) isEmpty() bool { return s.exact == nil && s.bounds == nil }

// listSeen takes of a cell with an upper bound only what that is known to need.
func (s *Set) listSeen(c candidate, leaps allocator.Leaps, among *facts.Set) (seen seenCells) {
	for f := range among.Backward() {
		isIndependent := f.IsTested() || f.PredictedFrom() != proto.FromProgram
		isComparable := c.Covers(*f.Cell) && s.known.HasTorch(f) && isIndependent
		if !isComparable || !showsNeed(f, leaps) || s.known.IsOfReplacedRecording(f) {
			continue
		}
		seen.cell = f.ReplayedCell()
		next := memorymodel.Seen{
			SeqLen:  f.SeqLen,
			Batch:   f.Batch,
			Noise:   s.known.Noise(),
			AtLeast: f.IsBound() || f.State == proto.CellAdaptive,
		}
		next.Noise += sizing.AllowForLeaps(leaps, s.allocatorNeed(f))
		if f.IsWholeProcess() && s.Settings.Expandable { // the model is replayed under a cap, which counts no last page
			next.Noise += sizing.Pages.Fixed()
		}
		switch {
		case !f.IsBound():
			next.Boundary = s.allocatorNeed(f)
			seen.exact = append(seen.exact, next)
		case f.LeastNeed() > 0 && len(seen.bounds) < mostCompared:
			next.Boundary = s.inAllocator(f, f.LeastNeed())
			seen.bounds = append(seen.bounds, next)
		}
		if len(seen.exact) == mostCompared {
			break
		}
	}
	return seen
}

// findModel returns the first trusted memory model that covers a size, or nil.
func (s *Set) findModel(size facts.Size) *candidate {
	if !s.Settings.IsModelled {
		return nil
	}
	for _, c := range s.candidates() {
		if !c.Covers(s.Cell(size)) {
			continue
		}
		if isTrusted, _ := s.trusts(c); isTrusted {
			return &c
		}
	}
	return nil
}

// Covers reports whether a trusted memory model covers a size.
func (s *Set) Covers(size facts.Size) bool { return s.findModel(size) != nil }

// FindFamily returns the memory model that predicts a size, with its allocations read, or nil.
func (s *Set) FindFamily(size facts.Size) *allocator.Family {
	model := s.findModel(size)
	switch {
	case model == nil || s.isOutdone():
		return nil
	case model.Load == nil:
		return model.Family
	}
	family, err := model.Load()
	if err != nil {
		return nil
	}
	return family
}

// Load returns the trusted memory models, each once and with its allocations read.
func (s *Set) Load() (models []memorymodel.Model) {
	for _, c := range s.candidates() {
		isUnusable := c.program != nil && !c.program.Usable()
		isListed := slices.ContainsFunc(models, func(m memorymodel.Model) bool { return m.Digest == c.Digest })
		if isUnusable || isListed || !s.Settings.IsModelled {
			continue
		}
		isTrusted, err := s.trusts(c)
		if isTrusted && c.Load != nil {
			c.Family, err = c.Load()
		}
		if isTrusted && err == nil {
			models = append(models, c.Model)
		}
	}
	return models
}
