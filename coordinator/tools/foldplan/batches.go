package foldplan

import (
	"cmp"
	"container/heap"
	"math"
	"math/bits"
	"slices"
	"sort"
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// leanest needs the least memory. Smaller chunks save nothing more.
var leanest = Settings{1, 64}

// choices are the settings to choose from. Batches pay only for short proteins, which
// leave the GPU idle, and chunks only for long ones.
var choices = [...]Settings{{1, 0}, {1, 128}, leanest,
	{2, 0}, {3, 0}, {4, 0}, {5, 0}, {6, 0}, {8, 0}, {12, 0}, {16, 0}, {24, 0}, {32, 0}, {64, 0}}

const (
	// costPerGiB is the share of time that a GiB of memory must save to be worth using.
	costPerGiB = 0.002
	// costOfChunks, divided by the chunk size, is the share of time that chunks cost a busy GPU.
	costOfChunks = 2.0
	// maskSeconds, times the length cubed, is what fold.py saves in each pass of an unpadded protein.
	maskSeconds = 1e-9
	// costOfRetries is a rough share of time for a batch that runs with allocator retries.
	costOfRetries = 0.05
)

// batch is one forward pass, padded to its first protein.
type batch struct {
	Settings
	proteins []*protein
	seconds  float64
	card     int
}

// chooseBatches cuts the proteins that fit into batches, and returns what the longest
// batch of each setting needs. Replays are slow, so it begins with estimated limits
// and lowers only those that a chosen batch turns out to exceed.
func (s *sizer) chooseBatches(sorted []*protein) ([]batch, map[Settings]need, error) {
	var limits [len(choices)]int
	for i, c := range choices {
		room := s.Card.Usable - leastOutside
		if c != leanest { // only the last resort is worth replays at the card's very limit
			room -= room / 20
		}
		limits[i] = s.longestWithin(c, room)
	}
	for {
		batches, needs, allFit := s.cutBatches(sorted, limits), map[Settings]need{}, true
		for _, b := range batches {
			if _, asked := needs[b.Settings]; asked {
				continue
			}
			length := b.proteins[0].length
			n, err := s.findNeed(shape{b.Settings, length}, s.Card)
			if err != nil {
				return nil, nil, err
			}
			needs[b.Settings] = n
			if excess := n.reserve() - s.Card.Usable; excess > 0 {
				allFit = false // margins shrink with the tensors, so a little less than the excess has to go
				limits[slices.Index(choices[:], b.Settings)] = min(length-1, s.longestWithin(b.Settings, n.tensors-excess*9/10))
			}
		}
		if allFit {
			return batches, needs, nil
		}
	}
}

// longestWithin returns the longest length whose tensors take at most so many bytes.
func (s *sizer) longestWithin(c Settings, bytes proto.Bytes) int {
	return sort.Search(maxLength, func(i int) bool { return s.tensorBytes(shape{c, i + 1}) > bytes })
}

// cutBatches finds the cheapest cut of the sorted proteins by dynamic programming,
// padding included. Proteins beyond every limit for a single protein are left out.
func (s *sizer) cutBatches(sorted []*protein, limits [len(choices)]int) []batch {
	longest := 0
	for i, c := range choices {
		if c.Batch == 1 {
			longest = max(longest, limits[i])
		}
	}
	sorted = sorted[sort.Search(len(sorted), func(i int) bool { return sorted[i].length <= longest }):]
	total, chosen := make([]float64, len(sorted)+1), make([]uint8, len(sorted))
	var costs [len(choices)]float64
	for at, length := len(sorted)-1, 0; at >= 0; at-- {
		if sorted[at].length != length {
			length = sorted[at].length
			for i, c := range choices {
				if costs[i] = math.Inf(1); length <= limits[i] {
					costs[i] = s.cost(shape{c, length})
				}
			}
		}
		total[at] = math.Inf(1)
		for i, c := range choices {
			if next := at + c.Batch; next <= len(sorted) && costs[i]+total[next] < total[at] {
				total[at], chosen[at] = costs[i]+total[next], uint8(i)
			}
		}
	}
	var batches []batch
	for at := 0; at < len(sorted); {
		c := choices[chosen[at]]
		batches = append(batches, batch{Settings: c, proteins: sorted[at : at+c.Batch], seconds: s.estimateSeconds(shape{c, sorted[at].length})})
		at += c.Batch
	}
	return batches
}

// cost returns a batch's seconds, with surcharges for its memory. Without chunks, the
// allocator retries unless it has room for about one and a half times the activations.
func (s *sizer) cost(b shape) float64 {
	step := 1 << max(3, bits.Len(uint(b.length))-5) // surcharges need no exact length, and each new one takes time
	tensors, weights := s.tensorBytes(shape{b.Settings, (b.length + step - 1) / step * step}), s.tensorBytes(shape{Settings{1, 0}, 1})
	factor := 1 + costPerGiB*float64(tensors)/float64(proto.GiB)
	if b.Chunk > 0 {
		factor += costOfChunks / float64(b.Chunk)
	} else if tensors+(tensors-weights)/2+leastOutside > s.Card.Usable {
		factor += costOfRetries
	}
	return factor * s.estimateSeconds(b)
}

// estimateSeconds returns the forward time of a batch in fold.py.
func (s *sizer) estimateSeconds(b shape) float64 {
	seconds := s.model.Seconds(b.length, b.Batch, b.Chunk)
	if b.Batch == 1 {
		recycles, _ := strconv.Atoi(s.model.Params["recycles"]) // the model has checked it
		seconds -= maskSeconds * float64((recycles+1)*b.length*b.length*b.length)
	}
	return seconds
}

// assignCards gives each batch, slowest first, to the card with the least work, and
// returns the seconds of the busiest card.
func assignCards(batches []batch, cards int) (seconds float64) {
	order := make([]*batch, len(batches))
	for i := range batches {
		order[i] = &batches[i]
	}
	slices.SortFunc(order, func(a, b *batch) int { return cmp.Compare(b.seconds, a.seconds) })
	loads := make(cardLoads, cards)
	for i := range loads {
		loads[i].card = i
	}
	for _, b := range order {
		b.card = loads[0].card
		loads[0].seconds += b.seconds
		seconds = max(seconds, loads[0].seconds)
		heap.Fix(loads, 0)
	}
	return seconds
}

// cardLoads is a heap of fixed size with the least busy card on top.
type cardLoads []struct {
	card    int
	seconds float64
}

func (l cardLoads) Len() int           { return len(l) }
func (l cardLoads) Less(i, j int) bool { return l[i].seconds < l[j].seconds }
func (l cardLoads) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }
func (cardLoads) Push(any)             { panic("foldplan: the number of cards is fixed") }
func (cardLoads) Pop() any             { panic("foldplan: the number of cards is fixed") }
