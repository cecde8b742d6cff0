package facts

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Summary has the totals and extremes of a set of facts, so that a question need not read them all.
type Summary struct {
	Count  int
	Domain proto.Domain
	// HasBounds says that the boundary of some cell is only an upper bound.
	HasBounds bool
	// LeastBoundary is the lowest of the results, or 0 if there is none.
	LeastBoundary proto.Bytes
	Outside       Outside
	Card          CardReadings

	// torch is the newest run under its cell's version, and weights the newest recording that reported those.
	torch   *registry.Run
	weights *Recording
}

// CardReadings is what some runs showed of their card.
type CardReadings struct {
	// Newest is the cell with the last run that reported the card's memory. NewestIdle is that with the last recording
	// that reported how much of it was free at its start. Either is nil if there is none.
	Newest, NewestIdle *Fact

	newestRun *registry.Run
	// mostFree is the most free memory that any run saw when it started.
	mostFree proto.Bytes
	// torchTotal is the lowest total that torch reported, among the runs in which that was less than NVML's.
	torchTotal proto.Bytes
}

// Torch returns the version of the newest result, or "" if no run reported it.
func (s Summary) Torch() string {
	if s.torch == nil {
		return ""
	}
	return s.torch.Stack.Torch
}

// Weights returns the memory of the model's parameters and buffers, or 0 if no recording reported it.
func (s Summary) Weights() proto.Bytes {
	if s.weights == nil {
		return 0
	}
	return *s.weights.Weights
}

// NewestRun returns the raft index of the last run that reported its card, or 0.
func (s Summary) NewestRun() uint64 {
	if s.Card.newestRun == nil {
		return 0
	}
	return s.Card.newestRun.Index
}

// Total returns the card's memory as torch reports it, or 0 if that is not known. Older agents stored only NVML's
// larger total. For their runs it returns the free memory of the idle GPU or, if a desktop was using that, a safe low
// estimate for its model.
func (c CardReadings) Total(model string) proto.Bytes {
	if c.newestRun == nil {
		return 0
	}
	total := c.newestRun.Card.Total
	switch {
	case c.torchTotal > 0:
		return c.torchTotal
	case c.mostFree == 0 || c.mostFree > total:
		return total
	case c.mostFree >= total-answer.MostDriverReserve:
		return c.mostFree
	}
	if card, isKnown := cards.Lookup(model); isKnown {
		return min(total, card.Usable)
	}
	return total - answer.MostDriverReserve
}

func (f *Fact) summarize() Summary {
	s := Summary{
		Count:         1,
		Domain:        f.Domain(),
		HasBounds:     f.IsBound(),
		LeastBoundary: f.Boundary(),
		Outside:       f.Outside(),
	}
	for i := range f.record.Runs {
		run := &f.record.Runs[i]
		s.Card = s.Card.join(f.readCard(run))
		// A cell that is repeated or tested under another torch remains a result of the one that recorded it.
		if run.Stack.Torch != "" && answer.IsVersion(run.Stack.Torch, f.Torch) {
			s.torch = newerRun(s.torch, run)
		}
	}
	recording := f.Recording
	if recording != nil && recording.Weights != nil {
		s.weights = recording
	}
	if recording != nil && recording.DeviceFreeBefore != nil && recording.DeviceTotal != nil {
		s.Card.NewestIdle = f
	}
	return s
}

func (f *Fact) readCard(run *registry.Run) (card CardReadings) {
	if run.Card.Total > 0 {
		card.Newest = f
		card.newestRun = run
	}
	if free := run.Meters.DeviceFreeBefore; free != nil {
		card.mostFree = max(0, *free)
	}
	if total := run.Meters.DeviceTotal; total != nil && *total < run.Card.Total {
		card.torchTotal = *total
	}
	return card
}

func (s Summary) join(other Summary) Summary {
	if s.Count == 0 || other.Count == 0 {
		return cmp.Or(s, other)
	}
	return Summary{
		Count:         s.Count + other.Count,
		Domain:        formulaset.Sizes{s.Domain, other.Domain}.Span(),
		HasBounds:     s.HasBounds || other.HasBounds,
		LeastBoundary: Lowest(s.LeastBoundary, other.LeastBoundary),
		Outside:       s.Outside.join(other.Outside),
		Card:          s.Card.join(other.Card),
		torch:         newerRun(s.torch, other.torch),
		weights:       newerRecording(s.weights, other.weights),
	}
}

func (c CardReadings) join(other CardReadings) CardReadings {
	c.mostFree = max(c.mostFree, other.mostFree)
	c.torchTotal = Lowest(c.torchTotal, other.torchTotal)
	if other.newestRun != nil && newerRun(c.newestRun, other.newestRun) == other.newestRun {
		c.Newest = other.Newest
		c.newestRun = other.newestRun
	}
	switch {
	case other.NewestIdle == nil:
	case c.NewestIdle == nil || other.NewestIdle.Recording.Index >= c.NewestIdle.Recording.Index:
		c.NewestIdle = other.NewestIdle
	}
	return c
}

// Lowest returns the smaller of two numbers, ignoring one that is 0.
func Lowest[T cmp.Ordered](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// newerRun returns the one that was stored later, or the second if both were stored together. Either may be nil.
func newerRun(a, b *registry.Run) *registry.Run {
	if a == nil || (b != nil && b.Index >= a.Index) {
		return b
	}
	return a
}
