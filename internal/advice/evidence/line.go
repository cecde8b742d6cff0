package evidence

import (
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Axis is the dimension that a search varies: sequence length or batch size.
type Axis string

// The axes, with their names in JSON.
const (
	SeqLen Axis = "seq_len"
	Batch  Axis = "batch"
)

// NoSize is what Line.Next returns if memory cannot be predicted for any larger length or batch size.
const NoSize = math.MaxInt

// Line is a job whose sequence length or batch size varies while everything else stays fixed. In its methods, "size"
// means the value of the dimension that varies.
type Line struct {
	Axis  Axis
	scope scope
	q     answer.Question
	// spans lists the ranges of lengths or batch sizes that a memory model or formula covers. Outside these ranges, only
	// the measured sizes are known.
	spans [][2]int
	// end is the largest size to search. Every size below a result must fit, so the search ends where a hole begins.
	end int
}

// NewLine prepares a search over a job's length or batch size under a memory limit. Every error is a *answer.Refusal.
func NewLine(source Source, q answer.Question, axis Axis, quota proto.Bytes) (_ *Line, err error) {
	l := &Line{Axis: axis, q: q}
	if l.q, l.scope, err = resolve(source, l.question(1)); err != nil {
		return nil, err
	}
	l.spans, l.end = source.listSpans(l, quota), NoSize
	for _, h := range l.scope.learned.holes() {
		if along, crosses := l.cross(h.around); crosses && !h.foreseen() {
			l.end = min(l.end, along[0]-1)
		}
	}
	if l.q.Origin == proto.OriginImported {
		l.endBeforeFall(quota)
	}
	return l, nil
}

// cross returns the sizes of a domain that lie on the line, and whether there are any.
func (l *Line) cross(d proto.Domain) (proto.Range, bool) {
	along, across, fixed := d.SeqLen, d.Batch, l.q.Batch
	if l.Axis == Batch {
		along, across, fixed = d.Batch, d.SeqLen, l.q.SeqLen
	}
	return along, fixed >= across[0] && fixed <= across[1] && along[0] <= along[1]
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

// Recommend returns the recommended memory limit for the job at the given length or batch size.
func (l *Line) Recommend(size int, o Options) (answer.Recommendation, error) {
	return l.scope.recommend(l.question(size), o)
}

// Refuse returns the error for a search in which memory cannot be predicted for any length or batch size.
func (l *Line) Refuse() error {
	if first := l.Next(1); first == NoSize && l.end != NoSize {
		return answer.Refusef(answer.NothingFits, "no %s is known to fit the card: a run ran out of memory without a cap, and no smaller size has run", l.Axis)
	} else if first == NoSize {
		return answer.Refusef(answer.NotCovered, "these settings have not been measured yet, at any %s; %s%s", l.Axis, l.scope.suggestSweep(l.q.Origin), l.scope.source.data().elsewhere(l.q))
	} else if _, err := l.Recommend(first, Options{}); err != nil {
		return err
	}
	return answer.Refusef(answer.NotCovered, "these settings have not been measured: add them to the matrix")
}

// Settings returns the job's settings for PyTorch's allocator.
func (l *Line) Settings() allocator.Settings { return l.scope.settings.Settings }

// KnowsTensors reports whether the job has a built-in memory model, which the methods Tensors and FitsCap require.
func (l *Line) KnowsTensors() bool { return l.scope.model != nil }

// Tensors returns the peak memory of a run's live tensors, a cheap lower bound on the memory that the run needs.
func (l *Line) Tensors(size int) proto.Bytes {
	q := l.question(size)
	return l.scope.model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize)
}

// FitsCap reports whether ESMFold fits under an allocator limit at the given length or batch size, in every way of
// calling it that the limit must cover. It simulates each way once, and returns false for other workloads.
func (l *Line) FitsCap(size int, limit proto.Bytes) bool {
	in := l.scope.newQuery(l.question(size), Options{})
	if !l.scope.settings.modelled || limit == 0 || !esmfold.TraitsOf(l.q.Workload).ExactModel {
		return false
	}
	return !slices.ContainsFunc(append(in.listBatchModels(), l.scope.model.Family()), func(family *allocator.Family) bool {
		return !memorymodel.Model{Family: family}.FitsCap(l.scope.cell(in.q), l.Settings(), limit)
	})
}

// sizesOf iterates over the records that match the filter and the job's fixed dimension, within a range of the
// dimension that varies. It yields each record with its length or batch size.
func (l *Line) sizesOf(records *cells, sizes proto.Range, s selection) iter.Seq2[int, *registry.Record] {
	sizes[1] = min(sizes[1], l.end)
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

// Next returns the smallest length or batch size, n or larger, for which a prediction or measurement exists.
func (l *Line) Next(n int) int {
	first := NoSize
	if i := slices.IndexFunc(l.spans, func(s [2]int) bool { return s[1] >= n }); i >= 0 && max(n, l.spans[i][0]) <= l.end {
		first = max(n, l.spans[i][0])
	}
	if first > n {
		for size := range l.sizesOf(l.scope.cells, proto.Range{n, first}, selection{}) {
			return size
		}
	}
	return first
}

// Stretches splits the known lengths or batch sizes into ascending ranges. The recommended limit grows within a range,
// but may drop at the start of the next range, where the method of prediction changes.
func (l *Line) Stretches() (out [][2]int) {
	n := 1
	addCellsUpTo := func(end int) {
		for last := range l.sizesOf(l.scope.cells, proto.Range{n, end}, selection{backward: true}) {
			out = append(out, [2]int{l.Next(n), last})
			break
		}
	}
	for _, span := range l.spans {
		if span[1] = min(span[1], l.end); span[0] > span[1] {
			break
		}
		addCellsUpTo(span[0] - 1)
		out, n = append(out, span), span[1]+1
	}
	addCellsUpTo(NoSize)
	return out
}

// TestedAbove iterates, largest first, over the lengths or batch sizes above n whose measured memory need may fit the
// limit once safety margins are added.
func (l *Line) TestedAbove(n int, quota proto.Bytes) iter.Seq[int] {
	withLeastMargins := func(boundary proto.Bytes) sizing.Evidence {
		return sizing.Evidence{Boundary: boundary, WholeProcess: l.q.LimitsProcess(), Outside: new(l.scope.facts.outside.most), Asked: l.q.Margin}
	}
	most, records := sizing.LargestBoundary(withLeastMargins, cards.Card{}, quota)+proto.DefaultStep, l.scope.boundaries
	if records == nil && l.q.LimitsProcess() { // tested caps also say what fits a whole card
		most, records = most-l.scope.facts.outside.least, l.scope.reference
	}
	return func(yield func(int) bool) {
		for size, r := range l.sizesOf(records, from(n+1), selection{atMost: &most, backward: true}) {
			if isTested(r) && maps.Equal(r.Cell.Env, l.q.Env) && !yield(size) {
				return
			}
		}
	}
}
