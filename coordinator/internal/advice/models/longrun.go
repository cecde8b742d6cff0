package models

import (
	"errors"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/orders"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostLongRuns is how many a Cache remembers.
	mostLongRuns = 1 << 14
	// screenedLongRuns is how many long runs of a formula's sample get the work of one quota.
	screenedLongRuns = 2
	// confirmationsPerLongRun is how many confirmations of a cap do.
	confirmationsPerLongRun = 4
)

// StepsOfSet is the cap of the largest size of a set, and the part of it that is for steps of different sizes. That
// size's long run has had the steps of all smaller ones. So they need no long runs of their own, and get its margin.
type StepsOfSet struct{ Cap, Margin proto.Bytes }

// Covers reports whether the margin holds for a member that has this cap without it. It does not hold for a spike,
// which the long run has not come near.
func (s StepsOfSet) Covers(limit proto.Bytes) bool { return limit > 0 && limit <= s.Cap }

// longRunKey is all that the replay of a long run depends on.
type longRunKey struct {
	model    proto.Digest
	size     memorymodel.Size
	settings allocator.Settings
	from     proto.Bytes
	work     int
	confirms bool
}

// ReplayUnevenSteps returns how much more than its need inside the allocator a size may take in a whole run, whose
// steps have any size up to it. It is false unless a trusted memory model gives those steps.
func (s *Set) ReplayUnevenSteps(r Request, need proto.Bytes) (loss proto.Bytes, isReplayed bool) {
	c := s.findModelOfSteps(r.Size)
	if c == nil {
		return 0, false
	}

	// Where the size needs more than the model says, its runs have tensors that the steps lack. They lose no less.
	question := s.modelQuestion(Request{Size: r.Size, Options: Options{Quick: true, Work: r.Work}})
	question.Cell.QuotaKind = proto.QuotaAllocator
	predicted, err := s.replayer().Predict(c.Model, question)
	if err != nil || predicted.Refused != "" {
		return 0, false
	}

	key := longRunKey{from: min(need, predicted.Boundary.Boundary), work: memorymodel.LongRunWork}
	if r.Screen {
		key.work /= screenedLongRuns
	}
	run := s.replayLongRun(c, r, key)
	return run.Cap - key.from + run.Allowance, run.Cap > 0
}

// ConfirmUnevenSteps returns by how much a size's cap must rise to leave a narrow fail band that whole epochs meet.
func (s *Set) ConfirmUnevenSteps(r Request, limit proto.Bytes) proto.Bytes {
	c := s.findModelOfSteps(r.Size)
	if c == nil {
		return 0
	}
	key := longRunKey{from: limit, work: memorymodel.LongRunWork / confirmationsPerLongRun, confirms: true}
	return max(0, s.replayLongRun(c, r, key).Cap-limit)
}

// findModelOfSteps returns the memory model whose steps a long run may use, or nil. One that runs have shown to be far
// too high would bring its error back as a margin.
func (s *Set) findModelOfSteps(size facts.Size) *candidate {
	if s.isOutdone() || s.isGivenUp(size) {
		return nil
	}
	return s.findModel(size)
}

// replayLongRun completes a key, and returns its long run. That is empty if the model cannot give one.
func (s *Set) replayLongRun(c *candidate, r Request, key longRunKey) memorymodel.LongRun {
	key.model = c.Digest
	key.size = memorymodel.SizeOf(s.Cell(r.Size))
	key.settings = s.Settings.Settings

	replay := s.replayer().ReplayLongRun
	if key.confirms {
		replay = s.replayer().ConfirmLongRun
	}
	run, err := s.Cache.longRuns.Load(key, cache.Limit{Values: mostLongRuns}, func() (memorymodel.LongRun, int, error) {
		run, err := replay(c.Model, key.size, orders.Search{Settings: key.settings, From: key.from, Work: key.work})
		if errors.Is(err, allocator.ErrNoScaling) { // that will not change, so it is remembered as an empty run
			err = nil
		}
		return run, 0, err
	})
	if err != nil {
		return memorymodel.LongRun{}
	}

	if r.Work != nil {
		*r.Work += int64(run.Work)
	}
	return run
}

// FindLargestTensor returns the largest temporary tensor in the smallest recording that is at least as large as a size.
// It is false if there is none, or if that cannot be read.
func (s *Set) FindLargestTensor(size facts.Size) (_ proto.Bytes, isKnown bool) {
	var nearest *facts.Fact
	for _, f := range slices.Concat(s.known.At(size).ListCells(), s.recorded()) {
		isLarger := f.SeqLen >= size.SeqLen && f.Batch >= size.Batch
		hasTrace := f.Recording != nil && f.Recording.Trace != ""
		if isLarger && hasTrace && (nearest == nil || f.SeqLen*f.Batch < nearest.SeqLen*nearest.Batch) {
			nearest = f
		}
	}
	if nearest == nil || s.Recording == nil {
		return 0, false
	}

	trace := nearest.Recording.Trace
	most := cache.Limit{Values: mostLongRuns}
	largest, err := s.Cache.largestTensors.Load(trace, most, func() (proto.Bytes, int, error) {
		program, err := s.Recording(trace)
		if err != nil {
			return 0, 0, err
		}
		return proto.Bytes(program.LargestTemporary()), 0, nil
	})
	return largest, err == nil
}
