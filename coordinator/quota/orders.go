package quota

import (
	"cmp"
	"crypto/sha256"
	"errors"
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
	// mostSorted is how many lengths are replayed one by one for the quota without
	// flushes; of more it is not known.
	mostSorted = 1024
	// mostRaises is how often an order may fail before the search is given up.
	mostRaises = 200
	// maxStreamAnswers is how many outcomes of trials are kept, three for a question.
	maxStreamAnswers = 3 << 10
)

// trial is one order of inputs, and whether the job holds its last results.
type trial struct {
	lengths  []int
	keepLast bool
}

// ordersOf draws orders, the same for the same lengths on every machine. Each has the
// longest input, and more of the long ones than chance would give.
func ordersOf(lengths Lengths, order Order) []trial {
	random := rand.New(rand.NewPCG(1, 1))
	longest, n := lengths.longest(), len(lengths)
	out := []trial{{[]int{longest, longest, longest, longest}, true}}
	for i := range drawnOrders - 1 {
		t := trial{make([]int, 1+random.IntN(mostDrawn-1)), i%4 > 0}
		for k := range t.lengths {
			t.lengths[k] = lengths[n-1-random.IntN(1+random.IntN(n))]
			if random.IntN(4) == 0 {
				t.lengths[k] = lengths[random.IntN(n)]
			}
		}
		if t.lengths = append(t.lengths, longest); order == LongestFirst || i%3 > 0 {
			slices.Sort(t.lengths)
		}
		if order == LongestFirst {
			slices.Reverse(t.lengths)
		}
		if !slices.ContainsFunc(out, func(o trial) bool { return o.keepLast == t.keepLast && slices.Equal(o.lengths, t.lengths) }) {
			out = append(out, t)
		}
	}
	return out
}

// streamKey is all that the outcome of trials depends on.
type streamKey struct {
	program        proto.Digest
	lengths        [sha256.Size]byte
	order          Order
	batch, chunk   int
	settings       allocator.Settings
	kind           allocator.LimitKind
	overhead, from proto.Bytes
}

// held is a quota under which all orders pass, and what they do there together.
type held struct {
	quota           proto.Bytes
	inputs, flushes int
}

// trials replays the orders of one question. After the first error, which it keeps,
// what it says is of no use.
type trials struct {
	streamKey
	series *allocator.Series
	all    Lengths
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
			t.err = cmp.Or(t.err, errors.New("it may not flush, and has too many lengths"))
		}
		h, t.from = t.raised(max(from, h.quota)), from
	default:
		h = t.raised(from)
	}
	if t.err == nil {
		t.kept.Put(t.streamKey, h, 0, cache.Limit{Values: maxStreamAnswers})
	}
	return h
}

// raised goes round the orders until all have passed in a row. A higher quota moves
// the flushes, so an order that passed under a lower one may fail under it.
func (t *trials) raised(quota proto.Bytes) held {
	h := held{quota: quota}
	for i, passed, raises := 0, 0, 0; passed < len(t.orders) && t.err == nil; {
		order, limit := t.orders[i%len(t.orders)], max(1, h.quota-t.overhead)
		r := t.replay(order, limit)
		if proto.Bytes(r.Limit) == limit {
			i, passed, h.inputs, h.flushes = i+1, passed+1, h.inputs+len(order.lengths), h.flushes+r.Retries
			continue
		}
		h, passed = held{quota: proto.Bytes(r.Limit) + t.overhead}, 0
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
	if len(t.all) > mostSorted {
		return held{}
	}
	sorted := slices.Clone(t.all)
	if t.order == LongestFirst {
		slices.Reverse(sorted)
	}
	peak := t.replay(trial{sorted, true}, mostBytes).Asked
	for _, order := range t.orders {
		peak = max(peak, t.replay(order, mostBytes).Asked)
	}
	return held{quota: (proto.Bytes(peak) + t.overhead).RoundUp(proto.DefaultStep)}
}

func (t *trials) replay(order trial, limit proto.Bytes) (r allocator.SeriesResult) {
	if t.err == nil {
		r, t.err = t.series.Replay(order.lengths, allocator.SeriesOptions{Settings: t.settings, Kind: t.kind, Limit: int64(limit),
			Raise: int64(proto.DefaultStep), KeepLast: order.keepLast, Stop: t.stop})
	}
	return r
}
