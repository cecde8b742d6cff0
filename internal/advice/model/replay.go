package model

import (
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// sampledQuotas is how many quotas Boundary tries under max_split_size_mb, where an exact search takes
// hundreds or thousands. For ESMFold that missed fail bands up to 1.1 % higher, which the margins cover.
const sampledQuotas = 10

// Replayer replays memory models and recordings. All of its fields are optional.
type Replayer struct {
	// Answers caches the predictions.
	Answers *replay.Answers
	// Stop ends a replay with allocator.ErrStopped when it returns true.
	Stop func() bool
	// Slots is a semaphore: its capacity limits the replays that run at once.
	Slots chan struct{}
}

func (r Replayer) stopped() bool { return r.Stop != nil && r.Stop() }

// Predict replays a model at the length, batch and chunk size of q.Cell. If the model is unsure of
// the job's allocations, Predict takes the scenario that needs most memory. The error is
// allocator.ErrStopped, or says why the model has no answer (usually allocator.ErrOutOfDomain).
func (r Replayer) Predict(m Model, q replay.Question) (proto.Prediction, error) {
	c := q.Cell
	if m.Covers != nil && !m.Covers(c) {
		return proto.Prediction{}, fmt.Errorf("%w: length %d at batch %d", allocator.ErrOutOfDomain, c.SeqLen, c.Batch)
	}
	source := replay.Source{Digest: m.Digest, SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize}
	return r.PredictProgram(source, q, func() (*allocator.Program, error) {
		key, _ := q.Key(source) // replay.Predict reports settings that are not modelled
		return m.Family.AtWorst(c.SeqLen, c.Batch, c.ChunkSize, allocator.SweepOptions{Settings: key.Settings, Stop: r.Stop})
	})
}

// PredictProgram replays a single run, such as a recording. It calls read only if the answer is not cached.
func (r Replayer) PredictProgram(source replay.Source, q replay.Question, read func() (*allocator.Program, error)) (proto.Prediction, error) {
	key, cached := q.Key(source)
	if cached = cached && r.Answers != nil && source.Digest != ""; cached {
		if p, ok := r.Answers.Known(key); ok {
			return p, nil
		}
	}
	if r.Slots != nil {
		r.Slots <- struct{}{}
		defer func() { <-r.Slots }()
	}
	if r.stopped() {
		return proto.Prediction{}, allocator.ErrStopped
	}
	program, err := read()
	if err != nil {
		return proto.Prediction{}, err
	}
	p, err := replay.Predict(program, q, r.stopped)
	if err == nil && cached {
		r.Answers.Keep(key, p)
	}
	return p, err
}

// Boundary returns the allocator boundary that a model predicts for a cell, or 0 if it has none. The cell
// gives the size, the allocator settings and the torch version. Boundary is meant for many calls, so under
// max_split_size_mb it tries only a sample of the quotas.
func (r Replayer) Boundary(m Model, cell proto.Cell) proto.Bytes {
	// Garbage collection makes fail bands far above the lowest pass, so then all quotas are tried if that is affordable.
	if s, _ := allocator.SettingsFromEnv(cell.AllocatorEnv()); s.MaxSplit > 0 && (s.GCThreshold == 0 || s.Expandable) {
		return r.findBoundary(m, cell, sampledQuotas)
	}
	return r.findBoundary(m, cell, 0)
}

// findBoundary tries about so many quotas, or all of them for 0.
func (r Replayer) findBoundary(m Model, cell proto.Cell, quotas int) proto.Bytes {
	cell.QuotaKind = proto.QuotaAllocator
	q := replay.Question{Cell: cell, Ties: allocator.TieRulesOf(cell.Torch), Step: proto.DefaultStep, Shortcuts: replay.Shortcuts{EdgesOnly: true, Replays: quotas}}
	p, _ := r.Predict(m, q) // an error leaves the boundary at 0
	return p.Boundary.Boundary
}
