package facts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// A single size is a cell that was measured for a question or for jobs' reports, and that no matrix has. It shows what
// its own runs need. But it takes a matrix to show that a job ignores its length or varies from run to run, so a single
// size must not end what the job's matrices have shown.

func (r Reader) isOfSingleSize(id proto.MatrixID) bool { return r.View.Sweeps[id].IsForReport() }

func (r Reader) isSingleSize(f *Fact) bool {
	return r.View.IsOnlyReported(cmp.Or(r.View.Records.Get(f.record.Key), f.record))
}

func (r Reader) skipSingleSizes(cells iter.Seq[*Fact]) iter.Seq[*Fact] {
	return func(yield func(*Fact) bool) {
		for f := range cells {
			if !r.isSingleSize(f) && !yield(f) {
				return
			}
		}
	}
}

// firstOf returns nil if there are no cells.
func firstOf(cells iter.Seq[*Fact]) *Fact {
	for f := range cells {
		return f
	}
	return nil
}

// findSpanOfMatrices returns the sizes up to the largest of the job's matrices, or all if the job has no single size.
// A single size brings no check runs, so a jump between it and a matrix would stay unseen.
func (k *Knowledge) findSpanOfMatrices() proto.Domain {
	if k.reader.Index == nil || !slices.ContainsFunc(k.sweeps, k.reader.isOfSingleSize) {
		return Everywhere()
	}

	// Each step finds the largest batch size that has a longer cell, so few cells are read.
	span := proto.Domain{SeqLen: proto.Range{1, 0}, Batch: proto.Range{1, 0}}
	for {
		longer := Filter{Domain: Everywhere(), Test: k.MatchesTorch, Backward: true}
		longer.SeqLen[0] = span.SeqLen[1] + 1

		f := firstOf(k.reader.skipSingleSizes(k.Cells.Select(longer)))
		if f == nil {
			return span
		}
		span.SeqLen[1] = f.SeqLen
		span.Batch[1] = max(span.Batch[1], f.Batch)
	}
}

func (r Reader) hasOnlySingleSizes(t *Table) bool {
	isOfMatrix := func(id proto.MatrixID) bool { return !r.isOfSingleSize(id) }
	return len(t.sweeps) > 0 && !slices.ContainsFunc(t.sweeps, isOfMatrix)
}

// FindSweptRelative returns the results of the job's matrices that are most like the table's, if that has only single
// sizes: those with the same command, then with the fewest other parameters, and then the newest. It returns nil for a
// table that a matrix has swept, and for a job without a matrix.
func (k *Knowledge) FindSweptRelative() *Knowledge {
	r := k.reader
	if r.Index == nil || !r.hasOnlySingleSizes(k.Table) {
		return nil
	}

	own := k.Group.Workload
	swept := lists.Keep(r.Tables(k.Origin, own.Name), func(t *Table) bool {
		return t.Cells != nil && !r.hasOnlySingleSizes(t)
	})
	if len(swept) == 0 {
		return nil
	}

	rank := func(t *Table) []int {
		otherCommands := 0
		if t.Group.Workload.Params[proto.ParamCommand] != own.Params[proto.ParamCommand] {
			otherCommands = 1
		}
		return []int{otherCommands, len(variant.Difference(own, t.Group.Workload)), -int(r.lastSweptByMatrix(t))}
	}
	// The last comparison only makes every coordinator choose the same.
	name := func(t *Table) string {
		g := t.Group
		return KeyOf(g.Workload.Params) + KeyOf(g.Env) + g.GPU + g.Driver
	}
	nearest := slices.MinFunc(swept, func(a, b *Table) int {
		byRank := slices.Compare(rank(a), rank(b))
		return cmp.Or(byRank, cmp.Compare(name(a), name(b)), a.Group.ChunkSize-b.Group.ChunkSize)
	})
	return r.OpenOwn(nearest, Settings{Env: nearest.Group.Env, Kind: proto.QuotaAllocator})
}

// lastSweptByMatrix is LastAsked without the sweeps of single sizes.
func (r Reader) lastSweptByMatrix(t *Table) (last uint64) {
	for _, id := range t.sweeps {
		if sweep := r.View.Sweeps[id]; sweep != nil && !sweep.Cancelled && !sweep.IsForReport() {
			last = max(last, sweep.Index)
		}
	}
	return last
}
