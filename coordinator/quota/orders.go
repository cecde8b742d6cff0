package quota

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// drawnOrders is how many orders are drawn, of up to mostDrawn inputs. What strands
	// memory are the last few inputs before a long one, so many short orders find more
	// than a few long ones in the same time.
	drawnOrders, mostDrawn = 64, 8
	// mostLargest is how many of the largest inputs are replayed in a row: a shorter
	// input can need more than the longest.
	mostLargest = 8
	// quickChunks is the most chunks of an input at which all orders are drawn.
	quickChunks = 8
	// mostSorted is how many lengths are replayed one by one for the quota without
	// flushes; of more it is not known.
	mostSorted = 1024
	// mostRaises is how often an order may fail before the search is given up.
	mostRaises = 200
	// maxStreamAnswers is how many outcomes of trials are kept, three for a question.
	maxStreamAnswers = 3 << 10
)

// trial is one order of inputs, and how many earlier results the job holds.
type trial struct {
	inputs []allocator.SeriesInput
	keep   int
}

// bySize orders inputs by their largest tensor, which grows with the cube of the length,
// or with its square in chunks.
func bySize(chunk int) func(a, b allocator.SeriesInput) int {
	size := func(in allocator.SeriesInput) float64 {
		return float64(in.Batch) * math.Pow(float64(in.SeqLen), float64(3-min(chunk, 1)))
	}
	return func(a, b allocator.SeriesInput) int { return cmp.Compare(size(a), size(b)) }
}

// sortInputs returns the inputs shortest first or, if the job promises it, longest first.
func sortInputs(inputs []allocator.SeriesInput, order Order) []allocator.SeriesInput {
	out := slices.SortedStableFunc(slices.Values(inputs), func(a, b allocator.SeriesInput) int { return a.SeqLen - b.SeqLen })
	if order == LongestFirst {
		slices.Reverse(out)
	}
	return out
}

// drawOrders returns orders to replay, the same for the same inputs on every machine. Each
// has the largest input, and more of the large ones than chance would give.
func (t *trials) drawOrders() []trial {
	ranked, n := slices.SortedStableFunc(slices.Values(t.all), bySize(t.chunk)), len(t.all)
	if t.draws == 0 {
		return []trial{{sortInputs(ranked[max(0, n-1-t.keep):], t.order), t.keep}}
	}
	out := []trial{{sortInputs(ranked[max(0, n-mostLargest-t.keep):], t.order), t.keep}}
	if !t.style.Counted {
		out = append(out, trial{slices.Repeat(ranked[n-1:], t.keep+3), t.keep})
	}
	if t.style.MaxTokens > 0 && t.style.Counted && t.isQuickToReplay() {
		out = append(out, trial{t.all, 0}, trial{t.all, t.keep}) // the very job
	}
	random, most := rand.New(rand.NewPCG(1, 1)), mostDrawn+max(0, t.keep-1)
	orders := max(4, t.draws*mostDrawn/most)
	if t.keep == 0 { // nothing is left of an input but the workspaces of the first
		most, orders = 2, max(4, t.draws/4)
	}
	for i := range orders - 1 {
		picks := make([]int, max(1, t.keep)+random.IntN(most-max(1, t.keep)))
		for k := range picks {
			if picks[k] = n - 1 - random.IntN(1+random.IntN(n)); random.IntN(4) == 0 {
				picks[k] = random.IntN(n)
			}
		}
		picks = append(picks, n-1)
		next := trial{keep: t.keep}
		for k, pick := range picks {
			if !t.style.Counted || !slices.Contains(picks[k+1:], pick) {
				next.inputs = append(next.inputs, ranked[pick])
			}
		}
		if i%4 == 0 && t.keep == 1 {
			next.keep = 0 // a job that drops its results strands other blocks
		}
		if t.order != AnyOrder || i%3 > 0 {
			next.inputs = sortInputs(next.inputs, t.order)
		}
		if !slices.ContainsFunc(out, func(o trial) bool { return o.keep == next.keep && slices.Equal(o.inputs, next.inputs) }) {
			out = append(out, next)
		}
	}
	return out
}

// isQuickToReplay reports whether all inputs can be replayed one by one.
func (t *trials) isQuickToReplay() bool {
	chunks := len(t.all)
	for _, in := range t.all {
		if t.chunk > 0 {
			chunks += in.SeqLen * in.Batch / t.chunk
		}
	}
	return len(t.all) <= mostSorted && (chunks <= 2*mostSorted || t.settings.NoRetry)
}

// streamKey is all that the outcome of trials depends on.
type streamKey struct {
	inputs             [sha256.Size]byte // with their memory models
	order              Order
	style              LoopStyle
	chunk, keep, draws int
	settings           allocator.Settings
	kind               allocator.LimitKind
	overhead, from     proto.Bytes
	scripts            scripts
}

// newTrials prepares the replays of a loop's inputs, given the answer for the largest alone.
func newTrials(in *query, f finding, inputs []allocator.SeriesInput, alone Recommendation) *trials {
	var text []byte
	for _, e := range f.Evidence {
		text = append(text, e.Program...)
	}
	for _, input := range inputs {
		text = fmt.Appendf(text, " %dx%d", input.Batch, input.SeqLen)
	}
	key := streamKey{inputs: sha256.Sum256(text), order: f.stream.Order, style: f.stream.LoopStyle, chunk: in.q.ChunkSize, keep: f.stream.KeepResults}
	switch key.draws = drawnOrders; {
	case alone.OverCard(): // no order will fit
		key.draws = 0
	case in.q.ChunkSize > 0: // a replay takes longer with every chunk
		key.draws = min(drawnOrders, max(drawnOrders/4, drawnOrders*quickChunks*in.q.ChunkSize/(alone.SeqLen*alone.Batch)))
	}
	if !key.style.EmptyCache {
		key.keep = max(1, key.keep)
	}
	if key.settings, _ = in.settings(); in.q.limitsProcess() {
		key.kind, key.overhead = allocator.SweepDevice, in.outside.most
	}
	t := &trials{streamKey: key, series: inputs[0].Family.Series(in.q.Batch, in.q.ChunkSize), all: inputs, stop: in.Stop, kept: &in.Index.streams}
	t.orders = t.drawOrders()
	return t
}

// held is a quota under which all orders pass, and what they do there together.
type held struct {
	quota proto.Bytes
	// results is what kept results add to the peak of allocated memory.
	results         proto.Bytes
	inputs, flushes int
}

// trials replays the orders of one question. After the first error, which it keeps,
// what it says is of no use.
type trials struct {
	streamKey
	series *allocator.Series
	all    []allocator.SeriesInput
	orders []trial
	stop   func() bool
	kept   *cache.Cache[streamKey, held]
	err    error
}

// hold is the first quota that it finds, from the given one up, under which all orders
// pass; from 0, that under which none flushes.
func (t *trials) hold(from proto.Bytes) held {
	t.from = from
	h, known := t.kept.Get(t.streamKey)
	switch {
	case known:
		return h
	case from == 0:
		h = t.unlimited()
	case t.settings.NoRetry: // such a job fails where another flushes
		if h = t.hold(0); h.quota == 0 {
			t.err = cmp.Or(t.err, errors.New("its settings forbid allocator retries, and it has too many lengths"))
		}
		h, t.from = t.raised(max(from, h.quota)), from
	default:
		h = t.raised(from)
	}
	h.results = t.measureResults()
	if t.err == nil {
		t.kept.Put(t.streamKey, h, 0, cache.Limit{Values: maxStreamAnswers})
	}
	return h
}

// measureResults returns what the results before the last one add to the peak of
// allocated memory, with the largest inputs in a row.
func (t *trials) measureResults() proto.Bytes {
	if t.keep <= 1 {
		return 0
	}
	all := t.replay(t.orders[0], mostBytes)
	return proto.Bytes(all.PeakAllocated - t.replay(trial{t.orders[0].inputs, 1}, mostBytes).PeakAllocated)
}

// raised goes round the orders until all have passed in a row. A higher quota moves
// the flushes, so an order that passed under a lower one may fail under it.
func (t *trials) raised(quota proto.Bytes) held {
	h := held{quota: quota}
	for i, passed, raises := 0, 0, 0; passed < len(t.orders) && t.err == nil; {
		order, limit := t.orders[i%len(t.orders)], max(1, h.quota-t.overhead)
		r := t.replay(order, limit)
		if proto.Bytes(r.Limit) == limit {
			i, passed, h.inputs, h.flushes = i+1, passed+1, h.inputs+len(order.inputs), h.flushes+r.Retries
			continue
		}
		next := proto.Bytes(r.Limit)
		if t.keep == 0 { // a few MiB may avoid the allocator retry that stranded so much
			next = min(next, limit+16*proto.MiB<<min(raises, 20))
		}
		h, passed = held{quota: next + t.overhead}, 0
		if raises++; raises > mostRaises {
			t.err = allocator.ErrTooManyReplays
		}
	}
	return h
}

// unlimited is the most that any order asks for under a quota that it never meets.
// Among them is that of
// all lengths sorted: shortest first, nearly each gets segments of its own.
func (t *trials) unlimited() held {
	if !t.isQuickToReplay() {
		return held{}
	}
	peak := t.replay(trial{sortInputs(t.all, t.order), t.keep}, mostBytes).Asked
	for _, order := range t.orders {
		peak = max(peak, t.replay(order, mostBytes).Asked)
	}
	return held{quota: (proto.Bytes(peak) + t.overhead).RoundUp(proto.DefaultStep)}
}

func (t *trials) replay(order trial, limit proto.Bytes) (r allocator.SeriesResult) {
	if t.err == nil {
		r, t.err = t.series.ReplayInputs(order.inputs, allocator.SeriesOptions{Settings: t.settings, Kind: t.kind, Limit: int64(limit),
			Raise: int64(proto.DefaultStep), Keep: order.keep, EmptyCache: t.style.EmptyCache, Stop: t.stop})
	}
	return r
}
