package evidence

import (
	"cmp"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// hole is the sizes that cannot be relied on to fit the card, because one of them ran out of memory without a cap.
type hole struct {
	misfit *registry.Record
	// larger reaches from the misfit up to the next sizes that ran. around also reaches down to such sizes.
	larger, around proto.Domain
	// foreseen reports whether the memory model also says that the misfit is too large.
	foreseen func() bool
}

// sizes returns the hole's extent. If the misfit came as a surprise, nothing says where the job's need jumps.
func (h hole) sizes() proto.Domain {
	if h.foreseen() {
		return h.larger
	}
	return h.around
}

func listHoles(in *query) (holes []hole) {
	for r := range in.scope.unusual.in(everywhere()) {
		length, batch := r.Cell.SeqLen, r.Cell.Batch
		if r.FilledCard() == nil || !in.sameSettings(r) || !in.isOfTorch(r) ||
			slices.ContainsFunc(holes, func(h hole) bool { return h.larger.Contains(length, batch) }) {
			continue
		}
		h := hole{misfit: r, foreseen: sync.OnceValue(func() bool { return in.exceedsCard(in.predictAt(r.Cell), r) })}
		lengths := in.findGap(length, func(n proto.Range) proto.Domain { return proto.Domain{SeqLen: n, Batch: from(batch)} }, lengthOf)
		h.larger.SeqLen = proto.Range{length, lengths[1]}
		batches := in.findGap(batch, func(n proto.Range) proto.Domain { return proto.Domain{SeqLen: h.larger.SeqLen, Batch: n} }, batchOf)
		h.larger.Batch, h.around = proto.Range{batch, batches[1]}, proto.Domain{SeqLen: lengths, Batch: batches}
		holes = append(holes, h)
	}
	return holes
}

func lengthOf(c proto.Cell) int { return c.SeqLen }
func batchOf(c proto.Cell) int  { return c.Batch }

// findGap returns the widest range around a length or batch size in which no size has run. sizes says which sizes a range means.
func (in *query) findGap(at int, sizes func(proto.Range) proto.Domain, valueOf func(proto.Cell) int) proto.Range {
	gap := from(1)
	narrow := func(within proto.Range, below bool) bool {
		for r := range in.scope.cells.in(selection{Domain: sizes(within), backward: below}) {
			switch {
			case !in.ranOnCard(r):
				continue
			case below:
				gap[0] = valueOf(r.Cell) + 1
			default:
				gap[1] = valueOf(r.Cell) - 1
			}
			return true
		}
		return false
	}
	for narrow(proto.Range{gap[0], at - 1}, true) || narrow(proto.Range{at + 1, gap[1]}, false) {
	}
	return gap
}

// ranOnCard reports whether a run with the job's settings has finished at a cell's size.
func (in *query) ranOnCard(r *registry.Record) bool {
	return (isTested(r) || r.Recording() != nil) && in.sameSettings(r) && in.isOfTorch(r)
}

// exceedsCard reports whether a predicted boundary, with its margins, is too large for the card that a misfit ran on.
func (in *query) exceedsCard(boundary proto.Bytes, misfit *registry.Record) bool {
	if boundary > 0 && !in.q.LimitsProcess() {
		return sizeAsPredicted(boundary)+in.scope.facts.outside.most > in.cardOf(misfit)
	}
	return boundary > in.cardOf(misfit)
}

func (in *query) cardOf(misfit *registry.Record) proto.Bytes {
	return cmp.Or(in.scope.cardTotal(), misfit.FilledCard().Card.Total)
}

// refuseMisfit returns an error if the job's size lies in a hole and has not run itself. It returns nil if the finding
// is a replay that exceeds the card too, since that says how much more the job needs.
func refuseMisfit(in *query, f finding) error {
	if slices.ContainsFunc(in.here, in.ranOnCard) {
		return nil
	}
	length, batch := in.q.SeqLen, in.q.Batch
	for _, h := range in.scope.learned.holes() {
		isReplay := f.found() && f.allowances.Kind <= sizing.Approximate && f.Basis != answer.BasisNeighbour
		if !h.around.Contains(length, batch) || !h.sizes().Contains(length, batch) || isReplay && in.exceedsCard(f.Boundary, h.misfit) {
			continue
		}
		c := h.misfit.Cell
		if c.SeqLen == length && c.Batch == batch {
			return answer.Refusef(answer.NothingFits, "length %d at batch %d does not fit the %s (%s): it ran out of memory there without a cap; "+
				"use a smaller input, or sweep it on a larger card", length, batch, c.GPU, in.cardOf(h.misfit))
		}
		return answer.Refusef(answer.NothingFits, "length %d at batch %d may not fit the %s (%s): length %d at batch %d does not fit it, "+
			"and no size in between has run; sweep this size to find out", length, batch, c.GPU, in.cardOf(h.misfit), c.SeqLen, c.Batch)
	}
	return nil
}

// refuseSurprise is refuseMisfit for one of many inputs. A hole that the memory model foresees shows in their replay.
func (in *query) refuseSurprise(seqLen, batch int) error {
	if !slices.ContainsFunc(in.scope.learned.holes(), func(h hole) bool { return h.around.Contains(seqLen, batch) && !h.foreseen() }) {
		return nil
	}
	return refuseMisfit(in.at(seqLen, batch, Options{}), finding{})
}
