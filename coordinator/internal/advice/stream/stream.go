// Package stream sizes a process that loads its model once and then works through many inputs. Blocks that are cached
// from one input seldom fit the next, so it replays the inputs in many orders, and finds a cap under which all fit.
//
// Start reading at Find.
package stream

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Cache keeps the results of replays from one question to the next. The zero value is ready, and safe for concurrent
// use.
type Cache struct {
	fittings cache.Cache[streamKey, fitting]
}

// Inputs are those that one process works through.
type Inputs struct {
	Lengths answer.Lengths
	Loop    answer.Loop
	// Raise is added to the quota of the replays, because one of the inputs needs more alone.
	Raise sizing.Margin
}

// ReadInputs checks what a question says about its inputs. The error is a *answer.Refusal.
func ReadInputs(j answer.Job) (Inputs, error) {
	lengths, errLengths := answer.LengthsOf(j.Lengths)
	loop, errLoop := normalizeLoop(j.Loop, j.Batch)
	return Inputs{Lengths: lengths, Loop: loop}, cmp.Or(errLengths, errLoop)
}

// Find returns the quota for a job, with the raises up to raises.OtherCard. q is for its longest input. The error is a
// *answer.Refusal.
func Find(q *boundary.Query, asked Inputs, kept *Cache) (boundary.Finding, error) {
	q = q.ForManyInputs()
	f := boundary.NewFinding(answer.BasisStream, proto.Boundary{})
	f.Torch = q.MeasuredTorch
	f.Stream = asked.describe()
	inputs := listInputs(asked.Loop, asked.Lengths, q.Batch)
	forPlans, remark := findRoomForPlans(q.Outside.FFTPlans, asked.Loop, inputs)
	q.Outside.Most += forPlans
	f = f.Warn(remark)
	inputs, err := attachModels(q, &f, inputs)
	if err != nil {
		return boundary.Finding{}, err
	}
	if !q.Models.CanReplay(q.Request()) {
		return boundary.Finding{}, answer.Refusef(answer.NotCovered,
			"a job with several inputs cannot be predicted with these environment variables and this kind of quota: "+
				"record the whole job with fleetctl measure")
	}
	if !f.Stream.Counted {
		inputs = slices.Compact(inputs)
	}
	alone, err := findAlone(q, slices.MaxFunc(inputs, bySize(q.Group.ChunkSize)))
	if err != nil {
		return boundary.Finding{}, err
	}
	f, err = replayOrders(q, f, newTrials(q, f, inputs, alone, kept), alone, asked.Raise)
	if err != nil {
		return boundary.Finding{}, err
	}
	return addOtherCard(q, f), nil
}

func addOtherCard(q *boundary.Query, f boundary.Finding) boundary.Finding {
	return raises.Apply(raises.Input{Query: q}, f, raises.OtherCard, raises.OtherCard)
}

func (in Inputs) describe() *answer.Stream {
	return &answer.Stream{
		Shortest: in.Lengths[0],
		Longest:  in.Lengths.Longest(),
		Lengths:  len(in.Lengths),
		Order:    in.Loop.Order,
		LoopStyle: answer.LoopStyle{
			MaxTokens:   in.Loop.MaxTokens,
			KeepResults: in.Loop.KeepResults,
			EmptyCache:  in.Loop.EmptyCache,
			Counted:     in.Loop.Counts != nil,
		},
	}
}

// ListSizes returns the job's different inputs for each batch size, shortest first.
func (in Inputs) ListSizes(batch int) [][]facts.Size {
	sizes := lists.Map(listInputs(in.Loop, in.Lengths, batch), sizeOf)
	slices.SortFunc(sizes, facts.Size.Compare)
	return lists.Group(slices.Compact(sizes), func(size facts.Size) int { return size.Batch })
}

// findAlone returns the quota of one input in a process of its own. Like the replays, it leaves out the larger context
// of another card, which Find adds once at the end.
func findAlone(q *boundary.Query, input allocator.SeriesInput) (boundary.Finding, error) {
	return raises.Find(raises.Input{Query: q.Ask(sizeOf(input), q.Options)}, raises.Margins)
}

func sizeOf(input allocator.SeriesInput) facts.Size {
	return facts.Size{SeqLen: input.SeqLen, Batch: input.Batch}
}

// replayOrders finds the boundary and the quota under which all orders fit. alone is for the largest input.
func replayOrders(
	q *boundary.Query, f boundary.Finding, t *trials, alone boundary.Finding, raise sizing.Margin,
) (boundary.Finding, error) {
	least := t.findQuota(alone.Boundary)
	f.Boundary = least.quota
	f = raises.Apply(raises.Input{Query: q}, f, raises.Scripts, raises.Margins)
	if q.Margin() == nil {
		more := sizing.InputOrders.ShareOf(f.Boundary - alone.Boundary - least.results).RoundUp(f.Step)
		f = raiseTo(f, sizing.InputOrders, f.Quota+more, "")
	}
	f = raiseTo(f, sizing.OtherInputs, alone.Quota, "to reach the cap recommended for the largest input alone")
	f = f.Warn(alone.Warnings.Only(warning.HighRun, warning.Untested)...)
	if q.BuiltIn != nil {
		f = coverSmallerInputs(q, f, t.all, alone)
	}

	leftOut := t.addNearBatches(q)
	f, held := raiseUntilOrdersFit(q, f, t)
	if raise.Bytes > 0 { // an order that has fitted may fail under a higher cap
		f, held = raiseUntilOrdersFit(q, f.WithMargin(raise), t)
	}
	// Finding the cap at which the allocator never retries means replaying every input, which is the slowest step.
	isWanted := !q.Options.SkipNoRetry && (!q.Question().Advise || len(t.all) <= drawnOrders)
	if isWanted && leftOut == nil {
		if noRetry := t.findQuota(0).quota; noRetry > 0 {
			f.NoRetry = new(max(noRetry, f.Boundary))
		}
	}
	if errors.Is(t.err, allocator.ErrOutOfDomain) && !q.Models.Jumps().IsZero() {
		return f, answer.Refusef(answer.NotCovered, "this job's memory jumps, so several inputs in one process cannot "+
			"be replayed: record the whole job with fleetctl measure")
	}
	if t.err != nil {
		return f, answer.Refusef(answer.NotCovered,
			"these inputs cannot be replayed (%v): record the whole job with fleetctl measure", t.err)
	}

	f.Stream.Alone = addOtherCard(q, alone).Boundary
	f.Stream.Orders = len(t.orders)
	f.Stream.Inputs = held.inputs
	f.Stream.Flushes = held.flushes
	f.UpperBound = f.UpperBound || alone.UpperBound
	f = f.Warn(leftOut...)
	if t.draws == 0 {
		f = f.Remark("the largest input alone is too large for the card, so only one order was replayed: " +
			"other orders may need more")
	}
	return f.Remark("replayed from recordings of single inputs: this job was not run on a GPU"), nil
}

// raiseUntilOrdersFit returns a finding under whose quota all orders fit, and their replays.
func raiseUntilOrdersFit(q *boundary.Query, f boundary.Finding, t *trials) (boundary.Finding, fitting) {
	held := t.findQuota(f.Quota)
	if held.quota <= f.Quota {
		return f, held
	}
	if q.Margin() == nil { // so that the order that failed has the usual room to spare
		held = t.findQuota((held.quota + sizing.Script.ShareOf(held.quota)).RoundUp(f.Step))
	}
	return raiseTo(f, sizing.InputOrders, held.quota, fmt.Sprintf("one order runs out of memory at %s", f.Quota)), held
}

func raiseTo(f boundary.Finding, rule sizing.Rule, quota proto.Bytes, why string) boundary.Finding {
	return f.WithSize(f.Sized.RaiseTo(rule, quota, why))
}
