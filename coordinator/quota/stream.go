package quota

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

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
	in := a.newQuery(s, q)
	in.outside = s.outside(nil) // it loads the kernels of all its lengths
	in.outside.most += in.findExtraContext()
	inputs, f, err := findLoopModels(in, loop.listInputs(lengths, q.Batch), Stream{Shortest: lengths[0], Longest: q.SeqLen, Lengths: len(lengths),
		Order: loop.Order, LoopStyle: LoopStyle{loop.MaxTokens, loop.KeepResults, loop.EmptyCache, loop.Counts != nil}})
	if err != nil {
		return Recommendation{}, err
	}
	if !in.canReplay() {
		return Recommendation{}, refusef(NotCovered, "a job with several inputs cannot be predicted with these environment variables and this kind of quota: record the whole job with fleetctl measure")
	}
	f, size, err := replayLoop(in, f, inputs)
	if err != nil {
		return Recommendation{}, err
	}
	return buildAnswer(in, f, size)
}

// findLoopModels returns the inputs with their memory models, and a finding that cites those but has
// no boundary yet. An input that its model does not cover is replaced by a larger one.
func findLoopModels(in *query, asked []allocator.SeriesInput, stream Stream) (inputs []allocator.SeriesInput, f finding, err error) {
	f = newFinding(BasisStream, proto.Boundary{})
	f.stream, f.Torch = &stream, in.scope.torch()
	families := map[bool]*allocator.Family{} // batches have another than single inputs
	for _, input := range asked {
		batched := input.Batch > 1
		if families[batched] == nil {
			p := in.newReplayer().program(input.Batch)
			if !p.Usable() {
				return nil, f, refusef(NotCovered, "predicting a job with several inputs needs a memory model, and %s has none at batch %d: sweep four or more lengths, or record the whole job with fleetctl measure", in.q.Workload, input.Batch)
			}
			if families[batched], err = in.family(p); err != nil {
				return nil, f, refusef(NotCovered, "the memory model could not be read: %v", err)
			}
			if len(f.Evidence) == 0 || f.Evidence[0].Program != p.Digest {
				f.Evidence = append(f.Evidence, Evidence{What: "program", Program: p.Digest, Index: p.Index, AgeSeconds: in.age(p.Set), Detail: "a memory model built from " + recordings(len(p.Inputs))})
			}
		}
		input.Family = families[batched]
		covered, err := findStandIn(input, in.q.ChunkSize)
		if err != nil {
			return nil, f, refusef(OutsideDomain, "an input is not covered (%s): leave such inputs out, try chunks, or sweep them", strings.TrimPrefix(err.Error(), allocator.ErrOutOfDomain.Error()+": "))
		}
		if inputs = append(inputs, covered); covered != input {
			stream.StandIns++
		}
	}
	if stream.StandIns > 0 {
		f = f.withNote("the memory model does not cover %d of the inputs: each is replayed as the next larger one that it does cover", stream.StandIns)
	}
	return inputs, f, nil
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

// replayLoop replays the inputs in many orders. It returns the finding with its boundary, and
// a size under which all orders pass.
func replayLoop(in *query, f finding, inputs []allocator.SeriesInput) (finding, sizing.Result, error) {
	stream := *f.stream
	if !stream.Counted {
		inputs = slices.Compact(inputs)
	}
	largest, q := slices.MaxFunc(inputs, bySize(in.q.ChunkSize)), in.q
	q.SeqLen, q.Batch = largest.SeqLen, largest.Batch
	alone, err := in.at(in.scope, q)
	if err != nil {
		return f, sizing.Result{}, err
	}
	t := newTrials(in, f, inputs, alone)
	least := t.hold(alone.Survive)
	f.Survive = least.quota
	f = coverVariants(in, f)
	size := sizeFinding(in, f)
	if q.Margin == nil {
		more := sizing.InputOrders.ShareOf(f.Survive - alone.Survive - least.results).RoundUp(f.Step)
		size = size.RaiseTo(sizing.InputOrders, size.Quota+more, "")
	}
	size = coverSmallerInputs(in, inputs, alone, size.RaiseTo(sizing.LargestInput, alone.Quota, ""))
	leftOut := t.addNearBatches(in)
	held := t.hold(size.Quota)
	if held.quota > size.Quota {
		if q.Margin == nil { // not at the very edge of that order
			held = t.hold((held.quota + sizing.Script.ShareOf(held.quota)).RoundUp(f.Step))
		}
		size = size.RaiseTo(sizing.FailingOrder, held.quota, fmt.Sprintf("one order runs out of memory at %s", size.Quota))
	}
	// The no-retry quota takes a replay of every input, which is slower than all the rest.
	if !in.forAlternative && leftOut == nil && (!q.Advise || len(inputs) <= drawnOrders) {
		if noRetry := t.hold(0).quota; noRetry > 0 {
			f.NoRetry = new(max(noRetry, f.Survive))
		}
	}
	if t.err != nil {
		return f, size, refusef(NotCovered, "these inputs cannot be replayed (%v): record the whole job with fleetctl measure", t.err)
	}
	stream.Alone, stream.Orders, stream.Inputs, stream.Flushes = alone.Survive, len(t.orders), held.inputs, held.flushes
	f.stream, f.UpperBound, f.notes = &stream, f.UpperBound || alone.UpperBound, slices.Concat(f.notes, leftOut)
	if t.draws == 0 {
		f = f.withNote("the largest input alone is too large for the card, so only one order was replayed: other orders may need more")
	}
	return f.withNote("replayed from recordings of single inputs: this job was not run on a GPU"), size, nil
}
