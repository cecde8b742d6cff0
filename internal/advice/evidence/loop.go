package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// RecommendLoop returns the memory limit for a process that loads its model once and then works through many inputs. It
// uses Job.Lengths and ignores SeqLen. Every error is a *answer.Refusal.
func RecommendLoop(source Source, j answer.Job, o Options) (answer.Recommendation, error) {
	lengths, errLengths := answer.LengthsOf(j.Lengths)
	loop, errLoop := normalizeLoop(j.Loop, j.Batch)
	if err := cmp.Or(errLengths, errLoop); err != nil {
		return answer.Recommendation{}, err
	}
	j.SeqLen = lengths.Longest()
	q, s, err := resolve(source, j.Question)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return s.answerForEach(q, func(s scope, q answer.Question) (quotaAnswer, error) {
		in := s.newQuery(q, o)
		r, err := in.recommendForLoop(loop, lengths)
		if err != nil {
			return quotaAnswer{Recommendation: r}, err
		}
		a := in.fitToGPUs(in.coverRunsOfInputs(r, lengths), nil)
		for i := range a.parts { // it rests on the memory model, even if its longest input was swept
			a.parts[i].Question.Sizes.SeqLen[0] = min(slices.Min(lengths), q.SeqLen-1)
		}
		return a, nil
	})
}

// recommendForLoop is RecommendLoop for one driver and torch, on the GPUs as they were when the results were measured.
func (in *query) recommendForLoop(loop answer.Loop, lengths []int) (answer.Recommendation, error) {
	in.outside = in.findOutside(nil) // use all recorded runs, since the process loads the kernels for every length
	stream := answer.Stream{
		Shortest: lengths[0],
		Longest:  in.q.SeqLen,
		Lengths:  len(lengths),
		Order:    loop.Order,
		LoopStyle: answer.LoopStyle{
			MaxTokens:   loop.MaxTokens,
			KeepResults: loop.KeepResults,
			EmptyCache:  loop.EmptyCache,
			Counted:     loop.Counts != nil,
		},
	}
	inputs, f, err := findLoopModels(in, listInputs(loop, lengths, in.q.Batch), stream)
	if err != nil {
		return answer.Recommendation{}, err
	}
	if !in.canReplay() {
		return answer.Recommendation{}, answer.Refusef(answer.NotCovered,
			"a job with several inputs cannot be predicted with these environment variables and this kind of quota: "+
				"record the whole job with fleetctl measure")
	}
	return replayLoop(in, f, inputs)
}

// findLoopModels attaches a memory model to each of a job's inputs, and substitutes a larger input where the model does
// not cover the size. It also returns a partial result that cites those models but has no memory amounts yet.
func findLoopModels(in *query, asked []allocator.SeriesInput, stream answer.Stream) (inputs []allocator.SeriesInput, f finding, err error) {
	f = newFinding(answer.BasisStream, proto.Boundary{})
	f.stream, f.Torch = &stream, in.scope.torch()
	families := map[bool]*allocator.Family{} // single inputs and batches have separate memory models
	for _, input := range asked {
		if err := in.refuseSurprise(input.SeqLen, input.Batch); err != nil {
			return nil, f, err
		}
		batched := input.Batch > 1
		if families[batched] == nil {
			var e answer.Evidence
			if families[batched], e, err = in.scope.source.findLoopModel(in, input.Batch); err != nil {
				return nil, f, err
			}
			if len(f.Evidence) == 0 || f.Evidence[0].Program != e.Program {
				f.Evidence = append(f.Evidence, e)
			}
		}
		input.Family = families[batched]
		covered, err := findStandIn(input, in.q.ChunkSize)
		if err != nil {
			return nil, f, answer.Refusef(answer.OutsideDomain, "an input is not covered (%s): leave such inputs out, try chunks, or sweep them", strings.TrimPrefix(err.Error(), allocator.ErrOutOfDomain.Error()+": "))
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

// findStandIn returns the input itself if its memory model covers that size, and otherwise the next longer input that
// is covered. An oversized batch is replaced by a smaller batch of longer inputs with as many tokens, which needs more
// memory.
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
	for end := in.SeqLen + min(chunk, answer.MaxLengths); err != nil && in.SeqLen < end; {
		in.SeqLen++
		if _, further := in.Family.Domain(in.SeqLen, in.Batch, chunk); further == nil {
			err = nil
		}
	}
	return in, err
}

// replayLoop simulates a job's inputs in many orders. It recommends the limits for the allocator and the whole
// process under which all of those orders fit.
func replayLoop(in *query, f finding, inputs []allocator.SeriesInput) (answer.Recommendation, error) {
	stream := *f.stream
	if !stream.Counted {
		inputs = slices.Compact(inputs)
	}
	largest, q := slices.MaxFunc(inputs, bySize(in.q.ChunkSize)), in.q
	q.SeqLen, q.Batch = largest.SeqLen, largest.Batch
	alone, err := in.scope.newQuery(q, in.options).recommendAsMeasured()
	if err != nil {
		return answer.Recommendation{}, err
	}
	t := newTrials(in, f, inputs, alone)
	least := t.findQuota(alone.Boundary)
	f.Boundary = least.quota
	f = coverScripts(in, f)
	size := addMargins(in, f)
	if q.Margin == nil {
		more := sizing.InputOrders.ShareOf(f.Boundary - alone.Boundary - least.results).RoundUp(f.Step)
		size = size.RaiseTo(sizing.InputOrders, size.Quota+more, "")
	}
	size = coverSmallerInputs(in, inputs, alone, size.RaiseTo(sizing.OtherInputs, alone.Quota, "to reach the cap recommended for the largest input alone"))
	leftOut := t.addNearBatches(in)
	held := t.findQuota(size.Quota)
	if held.quota > size.Quota {
		if q.Margin == nil { // add the usual safety margin, so that the order that failed has room to spare
			held = t.findQuota((held.quota + sizing.Script.ShareOf(held.quota)).RoundUp(f.Step))
		}
		size = size.RaiseTo(sizing.InputOrders, held.quota, fmt.Sprintf("one order runs out of memory at %s", size.Quota))
	}
	// Finding the limit at which the allocator never retries means simulating every input, which is the slowest step.
	if !in.options.SkipNoRetry && leftOut == nil && (!q.Advise || len(inputs) <= drawnOrders) {
		if noRetry := t.findQuota(0).quota; noRetry > 0 {
			f.NoRetry = new(max(noRetry, f.Boundary))
		}
	}
	if t.err != nil {
		return answer.Recommendation{}, answer.Refusef(answer.NotCovered, "these inputs cannot be replayed (%v): record the whole job with fleetctl measure", t.err)
	}
	stream.Alone, stream.Orders, stream.Inputs, stream.Flushes = alone.Boundary, len(t.orders), held.inputs, held.flushes
	f.stream, f.UpperBound, f.notes = &stream, f.UpperBound || alone.UpperBound, slices.Concat(f.notes, leftOut)
	if t.draws == 0 {
		f = f.withNote("the largest input alone is too large for the card, so only one order was replayed: other orders may need more")
	}
	return buildAnswer(in, f.withNote("replayed from recordings of single inputs: this job was not run on a GPU"), size)
}
