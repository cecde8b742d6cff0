package evidence

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// drawnOrders is how many random orders are replayed, each with up to mostDrawn inputs. Fragmentation depends on the
	// last few inputs before a long one, so many short orders find more failures than a few long orders.
	drawnOrders, mostDrawn = 64, 8
	// mostLargest is how many of the largest inputs are replayed in a row: a shorter
	// input can need more than the longest.
	mostLargest = 8
	// quickChunks is the number of chunks per input above which fewer random orders are replayed, to save time.
	quickChunks = 8
	// mostSorted is the most inputs that are replayed one by one to find the no-retry quota. With more inputs, that
	// quota stays unknown.
	mostSorted = 1024
	// mostRaises is how often the quota may be raised for a failing order before the search gives up.
	mostRaises = 200
	// maxStreamAnswers is how many results of findQuota are cached. One question takes three.
	maxStreamAnswers = 3 << 10
)

// trial is one order of inputs to replay. keep is how many earlier results stay on the GPU during that replay.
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
func sortInputs(inputs []allocator.SeriesInput, order answer.Order) []allocator.SeriesInput {
	out := slices.SortedStableFunc(slices.Values(inputs), func(a, b allocator.SeriesInput) int { return a.SeqLen - b.SeqLen })
	if order == answer.LongestFirst {
		slices.Reverse(out)
	}
	return out
}

// drawOrders returns the orders of inputs to replay, from a fixed seed. Each order includes the largest input, and
// favours other large inputs.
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
		out = append(out, trial{t.all, 0}, trial{t.all, t.keep}) // exactly the batches that the job will run
	}
	random, most := rand.New(rand.NewPCG(1, 1)), mostDrawn+max(0, t.keep-1)
	orders := max(4, t.draws*mostDrawn/most)
	if t.keep == 0 { // with an emptied cache, only the first input's workspaces outlive it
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
			next.keep = 0 // a job that drops its results fragments the cache differently
		}
		if t.order != answer.AnyOrder || i%3 > 0 {
			next.inputs = sortInputs(next.inputs, t.order)
		}
		if !slices.ContainsFunc(out, func(o trial) bool { return o.keep == next.keep && slices.Equal(o.inputs, next.inputs) }) {
			out = append(out, next)
		}
	}
	return out
}

// isQuickToReplay reports whether a loop has few enough inputs and chunks to replay all of them.
func (t *trials) isQuickToReplay() bool {
	chunks := len(t.all)
	for _, in := range t.all {
		if t.chunk > 0 {
			chunks += in.SeqLen * in.Batch / t.chunk
		}
	}
	return len(t.all) <= mostSorted && (chunks <= 2*mostSorted || t.settings.NoRetry)
}

// streamKey is the cache key for findQuota. It holds everything that the result depends on.
type streamKey struct {
	inputs             [sha256.Size]byte // a hash of the inputs and of their memory models
	order              answer.Order
	style              answer.LoopStyle
	chunk, keep, draws int
	settings           allocator.Settings
	kind               allocator.LimitKind
	overhead, from     proto.Bytes
	scripts            scripts
}

// newTrials prepares the replays of a loop's inputs, given the answer for the largest alone.
func newTrials(in *query, f finding, inputs []allocator.SeriesInput, alone answer.Recommendation) *trials {
	var text []byte
	for _, e := range f.Evidence {
		text = append(text, e.Program...)
	}
	for _, input := range inputs {
		text = fmt.Appendf(text, " %dx%d", input.Batch, input.SeqLen)
	}
	key := streamKey{inputs: sha256.Sum256(text), order: f.stream.Order, style: f.stream.LoopStyle, chunk: in.q.ChunkSize, keep: f.stream.KeepResults}
	switch key.draws = drawnOrders; {
	case alone.OverCard(): // the largest input alone is too large, so random orders are pointless
		key.draws = 0
	case in.q.ChunkSize > 0: // a replay takes longer with every chunk
		key.draws = min(drawnOrders, max(drawnOrders/4, drawnOrders*quickChunks*in.q.ChunkSize/(alone.SeqLen*alone.Batch)))
	}
	if !key.style.EmptyCache {
		key.keep = max(1, key.keep)
	}
	if key.settings, _ = in.settings(); in.q.LimitsProcess() {
		key.kind, key.overhead = allocator.SweepDevice, in.outside.most
	}
	t := &trials{streamKey: key, loop: model.NewLoop(inputs[0].Family, in.q.Batch, in.q.ChunkSize), all: inputs, stop: in.Stop, kept: &in.Index.streams}
	t.orders = t.drawOrders()
	return t
}

// fitting is a quota under which all orders fit, with the number of inputs and allocator retries in their replays.
type fitting struct {
	quota proto.Bytes
	// results is how much the kept results add to the peak of allocated memory.
	results         proto.Bytes
	inputs, flushes int
}

// trials replays the orders of inputs for one question. It keeps the first error in err, and its results are meaningless
// after that.
type trials struct {
	streamKey
	loop   model.Loop
	all    []allocator.SeriesInput
	orders []trial
	stop   func() bool
	kept   *cache.Cache[streamKey, fitting]
	err    error
}

// findQuota returns the first quota that it finds, starting at from, under which all orders fit. If from is 0, it
// returns the quota under which no order needs an allocator retry.
func (t *trials) findQuota(from proto.Bytes) fitting {
	t.from = from
	h, known := t.kept.Get(t.streamKey)
	switch {
	case known:
		return h
	case from == 0:
		h = t.findNoRetryQuota()
	case t.settings.NoRetry: // without allocator retries, the job needs the no-retry quota
		if h = t.findQuota(0); h.quota == 0 {
			t.err = cmp.Or(t.err, errors.New("its settings forbid allocator retries, and it has too many lengths"))
		}
		h, t.from = t.raiseUntilAllFit(max(from, h.quota)), from
	default:
		h = t.raiseUntilAllFit(from)
	}
	h.results = t.measureResults()
	if t.err == nil {
		t.kept.Put(t.streamKey, h, 0, cache.Limit{Values: maxStreamAnswers})
	}
	return h
}

// measureResults returns how much keeping several results, instead of only the last, adds to the peak of allocated
// memory.
func (t *trials) measureResults() proto.Bytes {
	if t.keep <= 1 {
		return 0
	}
	all := t.replay(t.orders[0], mostBytes)
	return proto.Bytes(all.PeakAllocated - t.replay(trial{t.orders[0].inputs, 1}, mostBytes).PeakAllocated)
}

// raiseUntilAllFit raises a quota until all orders fit under it. After each raise it replays all orders again, because a
// higher quota moves the allocator's retries and can make an order fail that fitted before.
func (t *trials) raiseUntilAllFit(quota proto.Bytes) fitting {
	h := fitting{quota: quota}
	for i, passed, raises := 0, 0, 0; passed < len(t.orders) && t.err == nil; {
		order, limit := t.orders[i%len(t.orders)], max(1, h.quota-t.overhead)
		r := t.replay(order, limit)
		if proto.Bytes(r.Limit) == limit {
			i, passed, h.inputs, h.flushes = i+1, passed+1, h.inputs+len(order.inputs), h.flushes+r.Retries
			continue
		}
		next := proto.Bytes(r.Limit)
		if t.keep == 0 { // raise in small steps, as a few MiB may avoid the retry that fragmented the cache
			next = min(next, limit+16*proto.MiB<<min(raises, 20))
		}
		h, passed = fitting{quota: next + t.overhead}, 0
		if raises++; raises > mostRaises {
			t.err = allocator.ErrTooManyReplays
		}
	}
	return h
}

// findNoRetryQuota returns the most memory that any order reserves without a quota. It also replays all inputs sorted by
// length, because in ascending order nearly every input gets new segments.
func (t *trials) findNoRetryQuota() fitting {
	if !t.isQuickToReplay() {
		return fitting{}
	}
	peak := t.replay(trial{sortInputs(t.all, t.order), t.keep}, mostBytes).Asked
	for _, order := range t.orders {
		peak = max(peak, t.replay(order, mostBytes).Asked)
	}
	return fitting{quota: (proto.Bytes(peak) + t.overhead).RoundUp(proto.DefaultStep)}
}

func (t *trials) replay(order trial, limit proto.Bytes) (r allocator.SeriesResult) {
	if t.err == nil {
		r, t.err = t.loop.Replay(order.inputs, allocator.SeriesOptions{Settings: t.settings, Kind: t.kind, Limit: int64(limit),
			Raise: int64(proto.DefaultStep), Keep: order.keep, EmptyCache: t.style.EmptyCache, Stop: t.stop})
	}
	return r
}
