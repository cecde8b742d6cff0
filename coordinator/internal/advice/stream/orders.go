package stream

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// drawnOrders is how many random input orders are simulated, each with up to mostDrawn inputs. Fragmentation depends
	// on the last few inputs before a long input, so many short orders find more failures than a few long orders.
	drawnOrders, mostDrawn = 64, 8
	// mostLargest is how many of the largest inputs are simulated in a row, since the longest may not need the most
	// memory.
	mostLargest = 8
	// quickChunks is the number of chunks per input above which fewer random input orders are simulated, to save time.
	quickChunks = 8
	// mostSorted is the most inputs for which a whole job is simulated. With more inputs, the memory limit at which the
	// allocator never retries stays unknown.
	mostSorted = 1024
	// mostRaises is how often the memory limit is raised for an input order that fails, before the search gives up.
	mostRaises = 200
	// maxStreamAnswers is the size of the cache of memory limits for jobs with many inputs. One job takes three entries.
	maxStreamAnswers = 3 << 10
)

// trial is one order of inputs to simulate. Its field keep is how many earlier outputs stay on the GPU.
type trial struct {
	inputs []allocator.SeriesInput
	keep   int
}

// bySize compares inputs by their largest tensor, which is cubic in the sequence length, or quadratic with chunking.
func bySize(chunk int) func(a, b allocator.SeriesInput) int {
	size := func(in allocator.SeriesInput) float64 {
		return float64(in.Batch) * math.Pow(float64(in.SeqLen), float64(3-min(chunk, 1)))
	}
	return func(a, b allocator.SeriesInput) int { return cmp.Compare(size(a), size(b)) }
}

// sortInputs returns the inputs shortest first, or longest first if the job processes them in that order.
func sortInputs(inputs []allocator.SeriesInput, order answer.Order) []allocator.SeriesInput {
	out := slices.SortedStableFunc(slices.Values(inputs), func(a, b allocator.SeriesInput) int { return a.SeqLen - b.SeqLen })
	if order == answer.LongestFirst {
		slices.Reverse(out)
	}
	return out
}

// drawOrders returns the input orders to simulate, drawn from a fixed seed. Each includes the largest input, and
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
	if t.keep == 0 { // with empty_cache() after each input, only the first input's workspaces persist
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
			next.keep = 0 // also try a job that frees its outputs, which fragments the cache differently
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

// isQuickToReplay reports whether a job has few enough inputs and chunks to simulate all of them.
func (t *trials) isQuickToReplay() bool {
	chunks := len(t.all)
	for _, in := range t.all {
		if t.chunk > 0 {
			chunks += in.SeqLen * in.Batch / t.chunk
		}
	}
	return len(t.all) <= mostSorted && (chunks <= 2*mostSorted || t.settings.NoRetry)
}

// streamKey is the cache key for the memory limit of a job with many inputs. It holds all that the limit depends on.
type streamKey struct {
	inputs             [sha256.Size]byte // a hash of the inputs and of their memory models
	order              answer.Order
	style              answer.LoopStyle
	chunk, keep, draws int
	settings           allocator.Settings
	kind               allocator.LimitKind
	overhead, from     proto.Bytes
	// batchModels and defaultRecycles say which variants of the workload were simulated for each batch.
	batchModels     int
	defaultRecycles bool
}

// newTrials prepares the simulations of a job's many inputs, given the recommendation for its largest input alone.
func newTrials(
	q *boundary.Query, f boundary.Finding, inputs []allocator.SeriesInput, alone boundary.Finding, kept *Cache,
) *trials {
	var text []byte
	for _, e := range f.Evidence {
		text = append(text, e.Program...)
	}
	for _, input := range inputs {
		text = fmt.Appendf(text, " %dx%d", input.Batch, input.SeqLen)
	}
	key := streamKey{
		inputs:   sha256.Sum256(text),
		order:    f.Stream.Order,
		style:    f.Stream.LoopStyle,
		chunk:    q.Group.ChunkSize,
		keep:     f.Stream.KeepResults,
		draws:    drawnOrders,
		settings: q.Models.Settings.Settings,
	}
	switch {
	case alone.OverCard(): // the largest input alone is too large, so random orders are pointless
		key.draws = 0
	case key.chunk > 0: // more chunks make each simulation slower, so try fewer orders
		key.draws = min(drawnOrders, max(drawnOrders/4, drawnOrders*quickChunks*key.chunk/(alone.SeqLen*alone.Batch)))
	}
	if !key.style.EmptyCache {
		key.keep = max(1, key.keep)
	}
	if q.LimitsProcess() {
		key.kind = allocator.SweepDevice
		key.overhead = q.Outside.Most
	}
	loop := memorymodel.Model{Family: inputs[0].Family}.Loop(q.Batch, key.chunk)
	t := &trials{streamKey: key, loop: loop, all: inputs, stop: q.Models.Stop, kept: &kept.fittings}
	t.orders = t.drawOrders()
	return t
}

// fitting is a memory limit under which all simulated input orders fit, with their counts of inputs and retries.
type fitting struct {
	quota proto.Bytes
	// results is how much the outputs that the job keeps on the GPU add to the peak of allocated memory.
	results         proto.Bytes
	inputs, flushes int
}

// trials simulates one job's inputs in several orders. After the first error, stored in err, its results are invalid.
type trials struct {
	streamKey
	loop   *allocator.Series
	all    []allocator.SeriesInput
	orders []trial
	stop   func() bool
	kept   *cache.Cache[streamKey, fitting]
	err    error
}

// findQuota searches upwards from the given memory limit for a limit under which all input orders fit. Given 0, it
// returns the limit under which the allocator never has to free its cache and retry.
func (t *trials) findQuota(from proto.Bytes) fitting {
	t.from = from
	h, known := t.kept.Get(t.streamKey)
	switch {
	case known:
		return h
	case from == 0:
		h = t.findNoRetryQuota()
	case t.settings.NoRetry: // retries are disabled, so the limit must be high enough that none is needed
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

// measureResults returns how much keeping several outputs on the GPU, not just the last, adds to peak allocated memory.
func (t *trials) measureResults() proto.Bytes {
	if t.keep <= 1 {
		return 0
	}
	all := t.replay(t.orders[0], boundary.MostBytes)
	return proto.Bytes(all.PeakAllocated - t.replay(trial{t.orders[0].inputs, 1}, boundary.MostBytes).PeakAllocated)
}

// raiseUntilAllFit raises a memory limit until every input order fits. After each raise it simulates all orders again,
// because a higher limit changes when the allocator frees its cache, which can break an order that fitted.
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
		if t.keep == 0 { // raise the limit in small steps, as a few MiB may avoid the retry that fragmented the cache
			next = min(next, limit+16*proto.MiB<<min(raises, 20))
		}
		h, passed = fitting{quota: next + t.overhead}, 0
		if raises++; raises > mostRaises {
			t.err = allocator.ErrTooManyReplays
		}
	}
	return h
}

// findNoRetryQuota returns the most memory that any input order reserves when there is no limit. It also simulates all
// inputs sorted by length, because in ascending order nearly every input needs new allocator segments.
func (t *trials) findNoRetryQuota() fitting {
	if !t.isQuickToReplay() {
		return fitting{}
	}
	peak := t.replay(trial{sortInputs(t.all, t.order), t.keep}, boundary.MostBytes).Asked
	for _, order := range t.orders {
		peak = max(peak, t.replay(order, boundary.MostBytes).Asked)
	}
	return fitting{quota: (proto.Bytes(peak) + t.overhead).RoundUp(proto.DefaultStep)}
}

func (t *trials) replay(order trial, limit proto.Bytes) (r allocator.SeriesResult) {
	if t.err == nil {
		r, t.err = t.loop.ReplayInputs(order.inputs, allocator.SeriesOptions{Settings: t.settings, Kind: t.kind, Limit: int64(limit),
			Raise: int64(proto.DefaultStep), Keep: order.keep, EmptyCache: t.style.EmptyCache, Stop: t.stop})
	}
	return r
}
