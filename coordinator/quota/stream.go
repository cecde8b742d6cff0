package quota

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
)

// loopDraft is the draft of a job with many inputs.
type loopDraft struct{ *draft }

// ForStream is ForLoop for a plain loop in some order.
func (a Adviser) ForStream(q Question, lengths Lengths, order Order) (Recommendation, error) {
	return a.ForLoop(q, lengths, Loop{Order: order})
}

// ForLoop returns the quota of a process that loads its model once and works through
// inputs of these lengths. The question's own length is not read. Every error is a *Refusal.
func (a Adviser) ForLoop(q Question, lengths Lengths, loop Loop) (Recommendation, error) {
	lengths, err := LengthsOf(lengths)
	if err != nil {
		return Recommendation{}, err
	}
	if loop, err = loop.normalize(q.Batch); err != nil {
		return Recommendation{}, err
	}
	q.SeqLen = lengths.longest()
	q, s, err := a.resolve(q)
	if err != nil {
		return Recommendation{}, err
	}
	if s.drivers != nil {
		return driverAdviser{a}.answerForDrivers(s, q, func(_ scope, q Question) (Recommendation, error) { return a.ForLoop(q, lengths, loop) })
	}
	d := loopDraft{a.draft(s, q)}
	d.outside = s.outside(nil) // it loads the kernels of all its lengths
	d.Stream = &Stream{Shortest: lengths[0], Longest: q.SeqLen, Lengths: len(lengths), Order: loop.Order,
		LoopStyle: LoopStyle{loop.MaxTokens, loop.KeepResults, loop.EmptyCache, loop.Counts != nil}}
	inputs := loop.listInputs(lengths, q.Batch)
	if err := d.attachFamilies(inputs); err != nil {
		return Recommendation{}, err
	}
	if !d.canReplay() {
		return Recommendation{}, refusef(NotCovered, "a job with several inputs cannot be predicted with these environment variables and this kind of quota: record the whole job with fleetctl measure")
	}
	size, err := d.fromStream(inputs)
	if err != nil {
		return Recommendation{}, err
	}
	return finishAnswer(d.draft, size)
}

// attachFamilies gives each input its memory model, and puts the models among the evidence.
// An input that its model does not cover is replaced by a larger one.
func (d loopDraft) attachFamilies(inputs []allocator.SeriesInput) error {
	families := map[bool]*allocator.Family{} // batches have another than single inputs
	for i, in := range inputs {
		if families[in.Batch > 1] == nil {
			p := d.newReplayer().program(in.Batch)
			if !p.Usable() {
				return refusef(NotCovered, "predicting a job with several inputs needs a memory model, and %s has none at batch %d: sweep four or more lengths, or record the whole job with fleetctl measure", d.Workload, in.Batch)
			}
			family, err := d.family(p)
			if err != nil {
				return refusef(NotCovered, "the memory model could not be read: %v", err)
			}
			families[in.Batch > 1] = family
			if len(d.Evidence) == 0 || d.Evidence[0].Program != p.Digest {
				d.Evidence = append(d.Evidence, Evidence{What: "program", Program: p.Digest, Index: p.Index, AgeSeconds: d.age(p.Set), Detail: "a memory model built from " + recordings(len(p.Inputs))})
			}
		}
		in.Family = families[in.Batch > 1]
		covered, err := findStandIn(in, d.ChunkSize)
		if err != nil {
			return refusef(OutsideDomain, "an input is not covered (%s): leave such inputs out, try chunks, or sweep them", strings.TrimPrefix(err.Error(), allocator.ErrOutOfDomain.Error()+": "))
		}
		if inputs[i] = covered; covered != in {
			d.Stream.StandIns++
		}
	}
	if d.Stream.StandIns > 0 {
		d.note("the memory model does not cover %d of the inputs: each is replayed as the next larger one that it does cover", d.Stream.StandIns)
	}
	return nil
}

// findStandIn returns the input, or the next longer one that its family covers. A batch
// that is too large becomes a smaller one of as many residues, which needs more.
func findStandIn(in allocator.SeriesInput, chunk int) (allocator.SeriesInput, error) {
	if _, err := in.Family.Domain(in.SeqLen, in.Batch, chunk); err == nil {
		return in, nil
	}
	for _, domain := range in.Family.Domains() {
		if domain.Chunk != chunk || domain.BatchFrom > in.Batch || (domain.BatchTo > 1) != (in.Batch > 1) {
			continue
		}
		if in.Batch > domain.BatchTo {
			in.SeqLen, in.Batch = (in.SeqLen*in.Batch+domain.BatchTo-1)/domain.BatchTo, domain.BatchTo
		}
		in.SeqLen = max(in.SeqLen, domain.SeqLenFrom)
	}
	_, err := in.Family.Domain(in.SeqLen, in.Batch, chunk)
	for end := in.SeqLen + min(chunk, maxLengths); err != nil && in.SeqLen < end; {
		in.SeqLen++
		if _, further := in.Family.Domain(in.SeqLen, in.Batch, chunk); further == nil {
			err = nil
		}
	}
	return in, err
}

// fromStream reads the amounts off replays of the inputs in many orders.
func (d loopDraft) fromStream(inputs []allocator.SeriesInput) (sizing.Result, error) {
	if !d.Stream.Counted {
		inputs = slices.Compact(inputs)
	}
	largest, q := slices.MaxFunc(inputs, bySize(d.ChunkSize)), d.q
	q.SeqLen, q.Batch = largest.SeqLen, largest.Batch
	alone, err := d.at(d.scope, q)
	if err != nil {
		return sizing.Result{}, err
	}
	t := d.newTrials(inputs, alone)
	least := t.hold(alone.Survive)
	d.Survive = least.quota
	size := sizeDraft(d.draft)
	if d.q.Margin == nil {
		more := sizing.InputOrders.ShareOf(d.Survive - alone.Survive - least.results).RoundUp(d.Step)
		size = size.RaiseTo(sizing.InputOrders, size.Quota+more, "")
	}
	size = d.coverSmallerInputs(inputs, alone, size.RaiseTo(sizing.LargestInput, alone.Quota, ""))
	d.addNearBatches(t)
	held := t.hold(size.Quota)
	if held.quota > size.Quota {
		if d.q.Margin == nil { // not at the very edge of that order
			held = t.hold((held.quota + sizing.Script.ShareOf(held.quota)).RoundUp(d.Step))
		}
		size = size.RaiseTo(sizing.FailingOrder, held.quota, fmt.Sprintf("one order runs out of memory at %s", size.Quota))
	}
	if !d.forAlternative && (!d.q.Advise || len(inputs) <= drawnOrders) { // this replays every length, which takes longer than all the rest
		if noRetry := t.hold(0).quota; noRetry > 0 {
			d.NoRetry = new(max(noRetry, d.Survive))
		}
	}
	if t.err != nil {
		return size, refusef(NotCovered, "these inputs cannot be replayed (%v): record the whole job with fleetctl measure", t.err)
	}
	d.Stream.Alone, d.Stream.Orders, d.Stream.Inputs, d.Stream.Flushes = alone.Survive, len(t.orders), held.inputs, held.flushes
	d.Basis, d.Torch, d.UpperBound = BasisStream, d.scope.torch(), d.UpperBound || alone.UpperBound
	if t.draws == 0 {
		d.note("the largest input alone is too large for the card, so only one order was replayed: other orders may need more")
	}
	d.note("replayed from recordings of single inputs: this job was not run on a GPU")
	return size, nil
}
