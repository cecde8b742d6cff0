package evidence

import (
	"cmp"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// mostCompared is the most measurements, largest input first, from which a sample is taken to check a memory model.
	mostCompared = 1024
	// maxVerdicts is the size of the cache that remembers which memory models agree with the measurements.
	maxVerdicts = 1024
)

// trustKey is the cache key for whether a memory model agrees with a set of measurements on one torch version.
type trustKey struct {
	model proto.Digest
	cells *cells
	torch string
}

// openModel returns a stored memory model, for single inputs or for batches. It is read only if a replay is not cached.
func (f *Fleet) openModel(p *registry.Program, batch int) model.Model {
	return model.Model{
		Digest: p.Digest,
		Load:   sync.OnceValues(func() (*allocator.Family, error) { return f.Library.Family(p.Digest) }),
		Covers: func(c proto.Cell) bool { return (c.Batch == 1) == (batch == 1) && p.Covers(c) },
	}
}

// trusts reports whether a memory model agrees well enough with the fleet's measurements to be used. The decision is
// normally stored with the job's memory formula; if it is missing or older than the model, it is made here. A model
// with no measurement to compare with is used only for input sizes that no formula covers. index is the position in
// the raft log at which the model was stored, or 0 for a built-in model.
func (in *query) trusts(m model.Model, index uint64) (bool, error) {
	if c := in.formula; c != nil && c.limit().Checked != nil {
		if listed := slices.Contains(c.limit().Trusted, m.Digest); listed || c.covers(in.q) && index <= c.set.Index {
			return listed, nil
		}
	}
	key := trustKey{m.Digest, in.scope.reference, in.scope.torch()}
	if verdict, ok := in.Index.verdicts.Get(key); ok {
		return verdict, nil
	}
	var cell proto.Cell
	var seen []model.Seen
	for r := range key.cells.in(selection{Domain: proto.Domain{SeqLen: from(0), Batch: from(0)}, backward: true}) {
		if m.Covers(r.Cell) && (isTested(r) || r.Recording() != nil) {
			cell, seen = r.Cell, append(seen, model.Seen{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch, Boundary: highestBoundaryOf(r)})
		}
		if len(seen) == mostCompared {
			break
		}
	}
	if seen == nil {
		return !in.formula.covers(in.q), nil
	}
	cell.Torch = key.torch
	var errLoad error
	if load := m.Load; load != nil {
		m.Load = func() (family *allocator.Family, _ error) {
			family, errLoad = load()
			return family, errLoad
		}
	}
	verdict := in.replayer().Trusts(m, cell, seen)
	if errLoad != nil || in.Stop != nil && in.Stop() { // such a verdict lacks some comparisons
		return false, cmp.Or(errLoad, allocator.ErrStopped)
	}
	in.Index.verdicts.Put(key, verdict, 0, cache.Limit{Values: maxVerdicts})
	return verdict, nil
}

// highestBoundaryOf returns the higher of a job's measured and simulated memory needs. A binary search with real runs
// can miss higher limits that fail through fragmentation, which the simulation finds.
func highestBoundaryOf(r *registry.Record) proto.Bytes {
	if r.Prediction == nil {
		return boundaryOf(r)
	}
	return max(boundaryOf(r), r.Prediction.Boundary.Boundary)
}

// replayESMFold predicts a fleet's ESMFold job from the built-in memory model, if that model agrees with the fleet's
// measurements and the fleet's formula covers the input size.
func replayESMFold(in *query) finding {
	w, err := workloads.Open(in.q.Workload, in.scope.subject.Params)
	if err != nil || w.Workload != workloads.ESMFold || !in.formula.covers(in.q) || !in.canReplay() {
		return finding{}
	}
	m := model.BuiltIn(w)
	if trusted, _ := in.trusts(m, 0); !trusted || !m.Covers(in.scope.cell(in.q)) {
		return finding{}
	}
	p, err := in.replayBuiltIn(w, 0)
	if err != nil {
		return finding{}
	}
	f := useReplay(in, p, answer.Evidence{What: string(answer.BasisProgram), Program: m.Digest,
		Detail: "the built-in memory model, which agrees with this fleet's runs; replayed with these settings"})
	f.Domain, f.Checked = new(in.formula.Domain), in.formula.checks()
	return f
}
