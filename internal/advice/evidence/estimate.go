package evidence

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// estimateFromCells estimates a boundary from the swept cells around the size, or from a larger one. The result covers
// the size's tensors. It says nothing about fragmentation, which can make a smaller size need more than a larger one.
func estimateFromCells(in *query) finding {
	need, above := in.interpolate(in.q.SeqLen, in.q.Batch)
	if above == nil || in.q.LimitsProcess() != isWholeProcess(above) && in.outside.recordings == 0 {
		return finding{}
	}
	f := citeRecord(in, above, answer.BasisNeighbour, proto.Boundary{Boundary: need, BandsKnown: true})
	f.CellID, f.CellState, f.Step, f.allowances.Kind = "", "", proto.DefaultStep, in.kindOfEstimate()
	f.Evidence[0].Detail = fmt.Sprintf("the nearest larger cell; the estimate is %s", need.RoundUp(f.Step))
	if in.scope.learned.outdone() {
		return f.withNote("an estimate from the swept cells, since the memory model lay far above the check runs")
	}
	return f.withNote("an estimate from the swept cells, as no memory model covers this size; sweep it for a lower cap")
}

// kindOfEstimate returns how uncertain the job's fragmentation is at a size that cannot be replayed.
func (in *query) kindOfEstimate() sizing.Kind {
	s := in.scope.settings
	if s.GCThreshold == 0 && (s.Expandable || esmfold.TraitsOf(in.q.Workload).SmoothWithoutChunks && in.q.ChunkSize == 0 && in.q.Batch == 1) {
		return sizing.Approximate
	}
	if in.scope.learned.outdone() {
		return sizing.Sparse
	}
	return sizing.Estimated
}

// interpolate returns an amount that a size's tensors do not exceed, and the larger cell that it rests on. That cell is
// nil if none is at least as long and as large. Batch size 1 says nothing about other batch sizes.
//
// Cells with an upper bound can lower what the exact ones give. They raise it only by what they are known to need.
func (in *query) interpolate(seqLen, batch int) (proto.Bytes, *registry.Record) {
	most, above := sweptNeeds{in, in.needAtMost}.interpolate(seqLen, batch)
	if !in.scope.measured.summary().hasBounds {
		return most, above
	}
	exact, exactAbove := sweptNeeds{in, in.exactNeed}.interpolate(seqLen, batch)
	least, _ := sweptNeeds{in, in.needOf}.interpolate(seqLen, batch)
	need := max(exact, least)
	if exactAbove == nil || most < need {
		return most, above
	}
	return need, exactAbove
}

// sweptNeeds is one way to read what the swept cells need. It leaves out the cells for which need returns 0.
type sweptNeeds struct {
	*query
	need func(*registry.Record) proto.Bytes
}

func (in sweptNeeds) interpolate(seqLen, batch int) (lowest proto.Bytes, above *registry.Record) {
	var below proto.Bytes
	var belowBatch int
	nextRow := func(after int) *registry.Record { return in.find(from(seqLen), from(after+1), false) }
	for row := nextRow(0); row != nil; row = nextRow(row.Cell.Batch) {
		rowBatch := row.Cell.Batch
		bytes := in.need(row)
		shorter := in.find(proto.Range{1, seqLen}, only(rowBatch), true)
		if shorter != nil {
			bytes = in.interpolateLengths(shorter, row, seqLen)
		}
		switch {
		case rowBatch == batch && shorter != nil:
			return bytes, row
		case rowBatch >= batch:
			if below > 0 && below < bytes {
				bytes = below + proto.Bytes(math.Ceil(float64(batch-belowBatch)/float64(rowBatch-belowBatch)*float64(bytes-below)))
			}
			if above == nil || bytes < lowest {
				lowest, above = bytes, row
			}
		case rowBatch > 1:
			below, belowBatch = bytes, rowBatch
		}
	}
	return lowest, above
}

// interpolateLengths interpolates between two cells of one batch size. Memory is a sum of powers of the length.
// Divided by any whole power it is convex, so every such chord lies above it, and the lowest chord is taken.
func (in sweptNeeds) interpolateLengths(shorter, longer *registry.Record, seqLen int) proto.Bytes {
	a := in.need(shorter)
	b := in.need(longer)
	fixed := in.scope.learned.growth().Fixed
	if shorter.Cell.SeqLen == longer.Cell.SeqLen {
		return max(a, b)
	}
	if in.q.LimitsProcess() {
		fixed += in.scope.facts.outside.least
	}
	part, lowest := float64(seqLen-shorter.Cell.SeqLen)/float64(longer.Cell.SeqLen-shorter.Cell.SeqLen), math.Inf(1)
	for power := range 3 {
		scaled := func(need proto.Bytes, r *registry.Record) float64 {
			return float64(need-fixed) * math.Pow(float64(seqLen)/float64(r.Cell.SeqLen), float64(power))
		}
		lowest = min(lowest, (1-part)*scaled(a, shorter)+part*scaled(b, longer))
	}
	return max(fixed+proto.Bytes(lowest), min(a, b))
}

// findSwept returns the first or last cell of a matrix within some lengths and batch sizes, or nil. It passes over
// other versions of torch, unless the job's version has no cell.
func (in *query) findSwept(lengths, batches proto.Range, last bool) *registry.Record {
	return sweptNeeds{in, boundaryOf}.find(lengths, batches, last)
}

func (in sweptNeeds) find(lengths, batches proto.Range, last bool) *registry.Record {
	for r := range in.scope.measured.in(selection{Domain: proto.Domain{SeqLen: lengths, Batch: batches}, backward: last}) {
		if !r.IsCheck() && in.isOfTorch(r) && in.need(r) > 0 {
			return r
		}
	}
	return nil
}

func isWholeProcess(r *registry.Record) bool { return r.Cell.QuotaKind != proto.QuotaAllocator }

// allocatorNeed returns the least that a cell's allocator is known to need. A bisection can end below a fail band that
// replay knows, so a higher prediction counts too.
func (s scope) allocatorNeed(r *registry.Record) proto.Bytes {
	need := r.LeastNeed()
	if r.Prediction != nil && !r.IsCoarse() {
		need = max(need, r.Prediction.Boundary.Boundary)
	}
	return max(s.inAllocator(r, need), furtherNeed(r))
}

// inAllocator returns the allocator's part of an amount under a cell's kind of quota.
func (s scope) inAllocator(r *registry.Record, need proto.Bytes) proto.Bytes {
	if isWholeProcess(r) && need > 0 {
		need = max(proto.DefaultStep, need-cmp.Or(outsideOf(r.Recording()), s.facts.outside).least)
	}
	return need
}

// needOf returns what a cell is known to need under the question's kind of quota, or 0.
func (in *query) needOf(r *registry.Record) proto.Bytes {
	return in.underQuotaKind(in.scope.allocatorNeed(r))
}

// underQuotaKind converts an allocator's need to the question's kind of quota. 0 stays 0.
func (in *query) underQuotaKind(need proto.Bytes) proto.Bytes {
	if in.q.LimitsProcess() && need > 0 {
		return need + in.scope.facts.outside.most
	}
	return need
}

// findEstimateShare returns the share by which estimates are raised. It is the most by which a check run needed more
// than the swept cells suggest, among those for which the usual margins were not enough. Where the estimates have
// outdone a memory model, and so have a smaller allowance, every check run counts.
func findEstimateShare(in *query) (share float64) {
	for _, r := range slices.DeleteFunc(slices.Clone(in.scope.learned.checks()), func(r *registry.Record) bool { return r.FilledCard() != nil }) {
		estimate, above := in.interpolate(r.Cell.SeqLen, r.Cell.Batch)
		e := sizing.Evidence{Boundary: estimate, Kind: in.kindOfEstimate(), Fixed: in.scope.learned.growth().Fixed}
		need := in.needOf(r)
		counts := r.Missed() || in.scope.learned.outdone() || need > sizing.Size(e, cards.Card{}).Cap
		if above != nil && counts {
			share = max(share, float64(need)/float64(estimate)-1)
		}
	}
	return share
}
