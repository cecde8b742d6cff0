package recording

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
)

// A job's loops are found from the order of its allocations and frees alone, because sizes
// may differ in every step. A short pattern that recurs at regular distances marks a loop:
// over layers, over batches or over epochs.

const (
	patternOps  = 16      // the length of a pattern
	maxAge      = 8       // frees of blocks older than so many operations look alike
	maxPatterns = 1 << 16 // later ones are ignored
	maxLoops    = 8
	never       = -1 // the partner of a block that is not freed
)

// operation is an allocation or a free.
type operation struct {
	live    int64 // bytes in use before it
	event   int32
	partner int32 // the operation that frees or allocated the block
}

// history is a recording as the job's own operations.
type history struct {
	events []allocator.Event
	ops    []operation
	first  int // operations before this one are reconstructed, not recorded
}

func newHistory(events []allocator.Event, before int) *history {
	h := &history{events: events, ops: make([]operation, 0, len(events)*7/10)}
	open := map[uint64]int32{}
	var live int64
	for i, e := range events {
		at := int32(len(h.ops))
		if i == before {
			h.first = int(at)
		}
		switch e.Action {
		case allocator.Alloc:
			open[e.Addr], h.ops = at, append(h.ops, operation{live, int32(i), never})
			live += h.size(at)
		case allocator.FreeRequested:
			if from, ok := open[e.Addr]; ok {
				delete(open, e.Addr)
				h.ops = append(h.ops, operation{live, int32(i), from})
				h.ops[from].partner = at
				live -= h.size(from)
			}
		}
	}
	return h
}

func (h *history) allocates(i int32) bool { return h.ops[i].partner == never || h.ops[i].partner > i }

// size returns the size of an operation's block, rounded as PyTorch does.
func (h *history) size(i int32) int64 { return (h.events[h.ops[i].event].Size + 511) &^ 511 }

// peak returns the most bytes in use between two operations.
func (h *history) peak(from, to int32) (most int64) {
	for _, op := range h.ops[from:min(int(to)+1, len(h.ops))] {
		most = max(most, op.live)
	}
	return most
}

// loop is a repeating part of a history.
type loop struct {
	cuts    []int32 // step i is the operations from cuts[i] up to cuts[i+1]
	period  int32   // the median number of operations of a step
	covered int     // operations in steps of about that length
	regular bool    // most steps are of about that length
	// carried is the mean of the bytes in use at a cut, and swing their mean change. Both
	// are least where one step really ends and the next begins.
	carried, swing float64
}

func (l loop) steps() int  { return len(l.cuts) - 1 }
func (l loop) last() int32 { return l.cuts[l.steps()] }
func (l loop) span() int   { return int(l.last() - l.cuts[0]) }

// within reports whether most of l lies in other, counting other's uncut first and last step.
func (l loop) within(other loop) bool {
	return 2*int(min(l.last(), other.last()+other.period)-max(l.cuts[0], other.cuts[0]-other.period)) > l.span()
}

func similar(a, b int32) bool { return 4*int(max(a, b)) <= 5*int(min(a, b)) }

// extendPattern adds an operation to a pattern, and drops its oldest.
func (h *history) extendPattern(pattern uint64, op int32) uint64 {
	pattern <<= 64 / patternOps
	if !h.allocates(op) {
		pattern |= uint64(min(op-h.ops[op].partner, maxAge))
	}
	return pattern
}

// findPatterns returns, for each pattern, the operations in the middle of its occurrences.
func (h *history) findPatterns() [][]int32 {
	var found [][]int32
	index := map[uint64]int{}
	var pattern uint64
	for i := int32(h.first); int(i) < len(h.ops); i++ {
		pattern = h.extendPattern(pattern, i)
		n, known := index[pattern]
		if int(i) < h.first+patternOps-1 || !known && len(found) == maxPatterns {
			continue
		}
		if !known {
			n, index[pattern], found = len(found), len(found), append(found, nil)
		}
		found[n] = append(found[n], i-patternOps/2)
	}
	return found
}

func (h *history) measureLoop(cuts []int32) (l loop) {
	l.cuts = cuts
	lengths, n := make([]int32, l.steps()), float64(l.steps())
	for i := range lengths {
		from, to := h.ops[cuts[i]].live, h.ops[cuts[i+1]].live
		lengths[i] = cuts[i+1] - cuts[i]
		l.carried += float64(to) / n
		l.swing += float64(max(to-from, from-to)) / n
	}
	slices.Sort(lengths)
	l.period = lengths[len(lengths)/2]
	alike := 0
	for _, length := range lengths {
		if similar(length, l.period) {
			alike++
			l.covered += int(length)
		}
	}
	l.regular = 4*alike >= 3*len(lengths)
	return l
}

// cutsCleanerThan prefers cuts across which little that belongs to a step stays allocated.
func (l loop) cutsCleanerThan(other loop) bool {
	return l.carried+8*l.swing < other.carried+8*other.swing
}

// findLoops returns the loops that take a fifth of the history or more, outermost first.
func (h *history) findLoops() []loop {
	total := len(h.ops) - h.first
	var candidates []loop
	var uneven loop // steps whose length depends on the input: recurrent networks, text generation
	for _, cuts := range h.findPatterns() {
		if len(cuts) < 3 {
			continue
		}
		switch l := h.measureLoop(cuts); {
		case l.regular && l.period > 1 && 5*l.covered >= total:
			candidates = append(candidates, l)
		case !l.regular && l.steps() >= 4 && 2*l.span() >= total && 4*int(l.period)*l.steps() >= l.span():
			if uneven.cuts == nil || l.cutsCleanerThan(uneven) {
				uneven = l
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b loop) int { return cmp.Compare(b.covered, a.covered) })
	var widest, loops []loop
	for _, l := range candidates {
		i := slices.IndexFunc(widest, func(w loop) bool { return similar(w.period, l.period) && l.within(w) })
		switch {
		case i < 0 && len(loops) < maxLoops:
			widest, loops = append(widest, l), append(loops, l)
		case i >= 0 && l.steps()+1 >= widest[i].steps()-widest[i].steps()/10 && l.cutsCleanerThan(loops[i]):
			loops[i] = l
		}
	}
	if uneven.cuts != nil && !slices.ContainsFunc(loops, func(l loop) bool { return 4*l.period > uneven.period || !uneven.cutsCleanerThan(l) }) {
		loops = append(loops, uneven)
	}
	slices.SortStableFunc(loops, func(a, b loop) int { return cmp.Compare(b.period, a.period) })
	return loops
}
