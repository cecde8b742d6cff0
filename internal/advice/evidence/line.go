package evidence

import (
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Axis is the dimension along which a search varies a run.
type Axis string

// The axes, with their names in JSON.
const (
	SeqLen Axis = "seq_len"
	Batch  Axis = "batch"
)

// NoSize is what Line.Next returns if no larger size has any evidence.
const NoSize = math.MaxInt

// Line is the set of runs that differ from a question only in length, or only in batch size.
// Its methods call that length or batch size the size of a run.
type Line struct {
	Axis  Axis
	scope scope
	q     answer.Question
	// spans lists the ranges of sizes that a memory model or formula covers. Between them, only swept cells have answers.
	spans [][2]int
}

// NewLine returns the line through a question along an axis, for a search under a quota. Every error is a *answer.Refusal.
func NewLine(source Source, q answer.Question, axis Axis, quota proto.Bytes) (_ *Line, err error) {
	l := &Line{Axis: axis, q: q}
	if l.q, l.scope, err = resolve(source, l.question(1)); err != nil {
		return nil, err
	}
	l.spans = source.listSpans(l, quota)
	return l, nil
}

func (l *Line) question(size int) answer.Question {
	q := l.q
	if l.Axis == Batch {
		q.Batch = size
	} else {
		q.SeqLen = size
	}
	return q
}

// Recommend returns the answer for one size on the line.
func (l *Line) Recommend(size int, o Options) (answer.Recommendation, error) {
	return l.scope.recommend(l.question(size), o)
}

// Refuse returns the error for a line on which no size has an answer.
func (l *Line) Refuse() error {
	if first := l.Next(1); first == NoSize {
		return answer.Refusef(answer.NotCovered, "these settings have not been measured yet, at any %s; %s%s", l.Axis, l.scope.suggestSweep(l.q.Origin), l.scope.source.data().elsewhere(l.q))
	} else if _, err := l.Recommend(first, Options{}); err != nil {
		return err
	}
	return answer.Refusef(answer.NotCovered, "these settings have not been measured: add them to the matrix")
}

// Settings returns the allocator settings of the runs on the line.
func (l *Line) Settings() allocator.Settings {
	r, _ := l.scope.reading()
	return r.Settings
}

// KnowsTensors reports whether Tensors and FitsCap may be called, which need a built-in memory model.
func (l *Line) KnowsTensors() bool { return l.scope.model != nil }

// Tensors returns the peak of a run's tensors, without a replay. The run's boundary is at least that large.
func (l *Line) Tensors(size int) proto.Bytes {
	q := l.question(size)
	return l.scope.model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize)
}

// FitsCap reports whether an ESMFold run fits under an allocator cap with every script that the cap must cover.
// It takes one replay for each script, and returns false for other workloads.
func (l *Line) FitsCap(size int, limit proto.Bytes) bool {
	in := l.scope.newQuery(l.question(size), Options{})
	settings, ok := in.settings()
	if !ok || limit == 0 || l.q.Workload != workloads.ESMFold {
		return false
	}
	return !slices.ContainsFunc(append(in.listBatchModels(), l.scope.model.Family()), func(family *allocator.Family) bool {
		return !model.Model{Family: family}.FitsCap(l.scope.cell(in.q), settings, limit)
	})
}

// sizesOf iterates over the sizes of the line's records within a range. The other fields of the selection apply too.
func (l *Line) sizesOf(records *cells, sizes proto.Range, s selection) iter.Seq2[int, *registry.Record] {
	if s.Domain = (proto.Domain{SeqLen: sizes, Batch: only(l.q.Batch)}); l.Axis == Batch {
		s.Domain = proto.Domain{SeqLen: only(l.q.SeqLen), Batch: sizes}
	}
	return func(yield func(int, *registry.Record) bool) {
		records.in(s)(func(r *registry.Record) bool {
			if l.Axis == Batch {
				return yield(r.Cell.Batch, r)
			}
			return yield(r.Cell.SeqLen, r)
		})
	}
}

// Next returns the smallest size, from n upwards, that a memory model, a formula or a swept cell covers.
func (l *Line) Next(n int) int {
	first := NoSize
	if i := slices.IndexFunc(l.spans, func(s [2]int) bool { return s[1] >= n }); i >= 0 {
		first = max(n, l.spans[i][0])
	}
	if first > n {
		for size := range l.sizesOf(l.scope.cells, proto.Range{n, first}, selection{}) {
			return size
		}
	}
	return first
}

// Stretches splits the sizes that have evidence into ascending ranges. Quotas grow within a range,
// but may fall from one range to the next, because the kind of evidence changes there.
func (l *Line) Stretches() (out [][2]int) {
	n := 1
	addCellsUpTo := func(end int) {
		for last := range l.sizesOf(l.scope.cells, proto.Range{n, end}, selection{backward: true}) {
			out = append(out, [2]int{l.Next(n), last})
			break
		}
	}
	for _, span := range l.spans {
		addCellsUpTo(span[0] - 1)
		out, n = append(out, span), span[1]+1
	}
	addCellsUpTo(NoSize)
	return out
}

// TestedAbove iterates over the sizes above n whose tested boundary may fit a quota once margins are added, largest first.
func (l *Line) TestedAbove(n int, quota proto.Bytes) iter.Seq[int] {
	withLeastMargins := func(boundary proto.Bytes) sizing.Evidence {
		return sizing.Evidence{Boundary: boundary, WholeProcess: l.q.LimitsProcess(), Outside: new(l.scope.facts.outside.most), Asked: l.q.Margin}
	}
	most := sizing.LargestBoundary(withLeastMargins, cards.Card{}, quota) + proto.DefaultStep
	return func(yield func(int) bool) {
		for size, r := range l.sizesOf(l.scope.boundaries, from(n+1), selection{atMost: &most, backward: true}) {
			if isTested(r) && !yield(size) {
				return
			}
		}
	}
}
