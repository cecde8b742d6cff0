package memorymodel

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// sampledQuotas is how many memory limits are simulated when max_split_size_mb is set, where an exact search would try
// hundreds or thousands. For ESMFold, sampling missed failures at limits up to 1.1 % higher, which the safety margins
// cover.
const sampledQuotas = 10

// Under Shortcuts.Screen, all scenarios are replayed if the likeliest comes within one part in screenWithin of the floor.
const screenWithin = 50

// Replayer runs predicted or recorded allocations through a simulation of PyTorch's allocator. All fields are optional.
type Replayer struct {
	// Answers caches the predictions.
	Answers *replay.Answers
	// Stop ends a replay with allocator.ErrStopped when it returns true.
	Stop func() bool
	// WaitTurn blocks until a replay may begin. The function that it returns is called when that has ended.
	WaitTurn func() (done func())
}

func (r Replayer) stopped() bool { return r.Stop != nil && r.Stop() }

// Predict simulates a job at the input size in q.Cell, to find the memory limits under which the job fits. If several
// sequences of allocations are possible, it takes the sequence that needs the most memory. The error is
// allocator.ErrStopped, or says why the model cannot predict this size (usually allocator.ErrOutOfDomain).
func (r Replayer) Predict(m Model, q replay.Question) (proto.Prediction, error) {
	c := q.Cell
	if m.Covers != nil && !m.Covers(c) {
		return proto.Prediction{}, fmt.Errorf("%w: length %d at batch %d", allocator.ErrOutOfDomain, c.SeqLen, c.Batch)
	}
	q.OneLayout = true // nobody has seen this size's addresses, so it gets their margin in any case
	source := replay.Source{Digest: m.Digest, SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize}
	return r.remember(source, q, func(q replay.Question) (_ proto.Prediction, err error) {
		if m.Load != nil {
			if m.Family, err = m.Load(); err != nil {
				return proto.Prediction{}, err
			}
		}
		d, err := m.Family.Domain(c.SeqLen, c.Batch, c.ChunkSize)
		if err == nil && (q.BoundaryOnly || !d.Estimated) {
			return r.findHighest(m, q, d.Estimated)
		}
		key, _ := q.Key(source) // replay.Predict reports allocator settings that cannot be simulated
		program, err := m.Family.AtWorst(c.SeqLen, c.Batch, c.ChunkSize, allocator.SweepOptions{Settings: key.Settings, Stop: r.Stop})
		if err != nil {
			return proto.Prediction{}, err
		}
		return replay.Predict(program, q, r.stopped)
	})
}

// PredictPeaks replays the likeliest scenario of a size once, without a limit. Only the two peaks of the prediction are
// set. The model must have its Family.
func (r Replayer) PredictPeaks(m Model, s Size, settings allocator.Settings) (proto.Prediction, error) {
	source := replay.Source{Digest: m.Digest, SeqLen: s.SeqLen, Batch: s.Batch, ChunkSize: s.Chunk}
	q := replay.Question{Settings: &settings, Shortcuts: replay.Shortcuts{PeaksOnly: true}}
	return r.remember(source, q, func(replay.Question) (p proto.Prediction, err error) {
		if _, err := m.Family.Domain(s.SeqLen, s.Batch, s.Chunk); err != nil {
			return p, err
		}
		var likeliest *allocator.Program
		for likeliest, err = range m.Family.DistinctScenarios(s.SeqLen, s.Batch, s.Chunk) { // At would copy its events
			break
		}
		if err != nil {
			return p, err
		}
		result := likeliest.Replay(settings, allocator.ReplayOptions{Stop: r.Stop})
		if result.Stopped {
			return p, allocator.ErrStopped
		}
		p.PeakAllocated = proto.Bytes(result.PeakAllocated)
		p.PeakReserved = proto.Bytes(result.PeakReserved)
		return p, nil
	})
}

// findHighest returns the highest prediction among the scenarios of a size. Each is searched only above the
// floor and the boundaries before it, which mostly takes a single replay. An exact model has only the likeliest.
func (r Replayer) findHighest(m Model, q replay.Question, isEstimate bool) (worst proto.Prediction, _ error) {
	for program, err := range m.Family.DistinctScenarios(q.Cell.SeqLen, q.Cell.Batch, q.Cell.ChunkSize) {
		if err != nil {
			return proto.Prediction{}, err
		}
		p, err := replay.Predict(program, q, r.stopped)
		if err != nil || p.Refused != "" || !isEstimate {
			return p, err
		}
		if q.Screen && worst.Boundary.Boundary == 0 && p.Boundary.Boundary < q.Floor-q.Floor/screenWithin {
			return p, nil
		}
		if p.Boundary.Boundary > worst.Boundary.Boundary {
			worst, q.Floor = p, max(q.Floor, p.Boundary.Boundary)
		}
	}
	return worst, nil
}

// PredictProgram finds the memory limits under which one fixed sequence of allocations fits, such as a recorded run. It
// calls the read function to load that sequence only if the result is not cached.
func (r Replayer) PredictProgram(source replay.Source, q replay.Question, read func() (*allocator.Program, error)) (proto.Prediction, error) {
	return r.remember(source, q, func(q replay.Question) (proto.Prediction, error) {
		program, err := read()
		if err != nil {
			return proto.Prediction{}, err
		}
		return replay.Predict(program, q, r.stopped)
	})
}

// remember returns the cached answer to a question, or else waits for its turn and calls predict. The question's work
// grows by the same amount either way.
func (r Replayer) remember(
	source replay.Source, q replay.Question, predict func(replay.Question) (proto.Prediction, error),
) (proto.Prediction, error) {
	key, cached := q.Key(source)
	if cached = cached && r.Answers != nil && source.Digest != ""; cached {
		if answer, ok := r.Answers.Get(key); ok {
			q.AddWork(answer.Work)
			return answer.Prediction, nil
		}
	}
	if r.WaitTurn != nil {
		done := r.WaitTurn()
		defer done()
	}
	if r.stopped() {
		return proto.Prediction{}, allocator.ErrStopped
	}
	var work int64
	counted := q
	counted.Work = &work
	p, err := predict(counted)
	q.AddWork(work)
	if err == nil && cached {
		r.Answers.Put(key, replay.Answer{Prediction: p, Work: work})
	}
	return p, err
}

// QuickShortcuts returns the shortcuts for finding only the boundaries of many sizes.
// Under max_split_size_mb they try only a sample of the caps, and under garbage collection none that are far too high.
func QuickShortcuts(s allocator.Settings) replay.Shortcuts {
	collects := s.GCThreshold > 0 && !s.Expandable
	quick := replay.Shortcuts{EdgesOnly: true, BoundaryOnly: true, NearPeak: collects}
	if s.MaxSplit > 0 {
		quick.Replays = sampledQuotas
		if collects { // failures may then lie further apart
			quick.Replays *= 2
		}
	}
	return quick
}

// findBoundary predicts the allocator's boundary of a cell, or returns 0 if it cannot.
func (r Replayer) findBoundary(m Model, cell proto.Cell, shortcuts replay.Shortcuts) proto.Bytes {
	cell.QuotaKind = proto.QuotaAllocator
	p, _ := r.Predict(m, replay.Question{Cell: cell, Ties: allocator.TieRulesOf(cell.Torch), Step: proto.DefaultStep, Shortcuts: shortcuts})
	return p.Boundary.Boundary // 0 after an error
}
