package recommend

import (
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/stream"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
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
	asked *openQuestion
	// spans lists the ranges of lengths or batch sizes that a memory model or formula covers. Outside these ranges, only
	// the measured sizes are known.
	spans [][2]int
	// end is the largest size to search. Every size below a result must fit, so the search ends where a hole begins.
	end int
	// swept is the sizes that a result stands for, as far as they lie below it. It may be empty.
	swept proto.Range
}

// NewLine prepares a search over a job's length or batch size under a quota. Every error is a *answer.Refusal.
func (s *Source) NewLine(q answer.Question, axis Axis, quota proto.Bytes) (*Line, error) {
	if axis == Batch {
		q.Batch = 1
	} else {
		q.SeqLen = 1
	}
	oq, err := s.open(q)
	if err != nil {
		return nil, err
	}
	l := &Line{Axis: axis, asked: oq, end: NoSize}
	l.spans = l.listSpans(quota)
	for _, hole := range oq.main.ListSurprises() {
		if along, crosses := l.cross(hole); crosses {
			l.end = min(l.end, along[0]-1)
		}
	}
	if oq.main.Origin == proto.OriginImported {
		l.endBeforeFall(quota)
	}
	l.swept = l.findSwept()
	return l, nil
}

// listSpans returns Line.spans. For the built-in data, that is one range up to the first size whose tensors alone
// exceed the quota.
func (l *Line) listSpans(quota proto.Bytes) (spans [][2]int) {
	limit := answer.MaxSeqLen // a result must be a size that one can ask about
	if l.Axis == Batch {
		limit = answer.MaxBatch
	}
	if l.KnowsTensors() {
		return [][2]int{{1, 1 + sort.Search(limit-1, func(i int) bool { return l.Tensors(i+1) > quota })}}
	}
	add := func(d proto.Domain) {
		if along, crosses := l.cross(d); crosses && along[0] <= limit {
			spans = append(spans, [2]int{max(1, along[0]), min(along[1], limit)})
		}
	}
	for _, c := range l.asked.main.Formulas() {
		add(c.Domain)
	}
	for _, n := range []int{1, 2} { // single inputs and batches have separate memory models
		if p := l.asked.main.Models.Program(l.sizeAt(n).Batch); p != nil {
			for _, d := range p.Domains {
				add(proto.Domain{SeqLen: d.SeqLen, Batch: d.Batch})
			}
		}
	}
	return answer.MergeRanges(spans)
}

// endBeforeFall ends a search just before the fitted peaks fall, if the job does not fit there. Larger sizes may fit
// again, but every size below a result must.
func (l *Line) endBeforeFall(quota proto.Bytes) {
	c, hasCurve := l.asked.main.FindPeakFormula()
	if !hasCurve {
		return
	}
	curve, err := c.Curve()
	if err != nil {
		return // every answer from the curve reports this
	}
	for _, run := range curve.Measured {
		n := l.valueOf(facts.Size{SeqLen: run.SeqLen, Batch: run.Batch}) - 1
		size := l.sizeAt(n)
		if n >= l.end || !curve.IsInFall(size.SeqLen, size.Batch) {
			continue
		}
		r, err := l.Recommend(n, models.Options{})
		if err == nil && r.Basis == answer.BasisCoefficients && r.Quota > quota {
			l.end = n
		}
	}
}

// cross returns the sizes of a domain that lie on the line, and whether there are any.
func (l *Line) cross(d proto.Domain) (proto.Range, bool) {
	along := d.SeqLen
	if l.Axis == Batch {
		along = d.Batch
	}
	first := l.sizeAt(along[0])
	return along, d.Contains(first.SeqLen, first.Batch)
}

func (l *Line) sizeAt(n int) facts.Size {
	if l.Axis == Batch {
		return facts.Size{SeqLen: l.asked.question.SeqLen, Batch: n}
	}
	return facts.Size{SeqLen: n, Batch: l.asked.question.Batch}
}

func (l *Line) valueOf(size facts.Size) int {
	if l.Axis == Batch {
		return size.Batch
	}
	return size.SeqLen
}

// Recommend returns the job's quota at a length or batch size.
func (l *Line) Recommend(n int, o models.Options) (answer.Recommendation, error) {
	return l.asked.recommend(l.sizeAt(n), o, findSingle)
}

// Refuse returns the error for a search in which memory cannot be predicted for any length or batch size.
func (l *Line) Refuse() error {
	first := l.Next(1)
	switch {
	case first == NoSize && l.end != NoSize:
		provenance := answer.Provenance{Origin: l.asked.main.Origin}
		return provenance.Refusef(answer.NothingFits, "no %s is known to fit the card: a run ran out of memory "+
			"without a cap, and no smaller size has run", l.Axis)
	case first == NoSize:
		return l.asked.main.RefuseUnswept("these settings have not been measured yet, at any " + string(l.Axis))
	}
	if _, err := l.Recommend(first, models.Options{}); err != nil {
		return err
	}
	return answer.Refusef(answer.NotCovered, "these settings have not been measured: add them to the matrix")
}

// Settings returns the job's settings for PyTorch's allocator.
func (l *Line) Settings() allocator.Settings { return l.asked.main.Models.Settings.Settings }

// KnowsTensors reports whether the job has a built-in memory model, which the methods Tensors and FitsCap require.
func (l *Line) KnowsTensors() bool { return l.asked.main.BuiltIn != nil }

// Tensors returns the peak of a run's live tensors, a cheap lower bound on the memory that it needs.
func (l *Line) Tensors(n int) proto.Bytes {
	size := l.sizeAt(n)
	return l.asked.main.BuiltIn.PeakAllocated(size.SeqLen, size.Batch, l.asked.question.ChunkSize)
}

// FitsCap reports whether ESMFold fits under a cap at a length or batch size, in every way of calling it that the cap
// must cover. It replays each way once, and returns false for other workloads.
func (l *Line) FitsCap(n int, limit proto.Bytes) bool {
	q := l.asked.main.Ask(l.sizeAt(n), models.Options{})
	if !q.Models.Settings.IsModelled || limit == 0 || !esmfold.TraitsOf(q.Group.Workload.Name).ExactModel {
		return false
	}
	fails := func(family *allocator.Family) bool {
		return !memorymodel.Model{Family: family}.FitsCap(q.Models.Cell(q.Size), l.Settings(), limit)
	}
	return !slices.ContainsFunc(append(stream.ListBatchModels(q), q.BuiltIn.Family()), fails)
}

// selectCells iterates over those of some cells that lie on a range of the line, and match a filter.
func (l *Line) selectCells(cells *facts.Set, along proto.Range, filter facts.Filter) iter.Seq[*facts.Fact] {
	first := l.sizeAt(along[0])
	last := l.sizeAt(min(along[1], l.end))
	filter.Domain = proto.Domain{
		SeqLen: proto.Range{first.SeqLen, last.SeqLen},
		Batch:  proto.Range{first.Batch, last.Batch},
	}
	return cells.Select(filter)
}

// Next returns the smallest length or batch size, n or larger, for which a prediction or measurement exists.
func (l *Line) Next(n int) int {
	first := NoSize
	if i := slices.IndexFunc(l.spans, func(s [2]int) bool { return s[1] >= n }); i >= 0 && max(n, l.spans[i][0]) <= l.end {
		first = max(n, l.spans[i][0])
	}
	if first > n {
		for cell := range l.selectCells(l.asked.main.Cells, proto.Range{n, first}, facts.Filter{}) {
			return l.valueOf(cell.Size)
		}
	}
	return first
}

// Last returns the largest length or batch size for which a prediction or measurement exists, or 0.
func (l *Line) Last() (last int) {
	for _, span := range l.spans {
		if span[0] <= l.end {
			last = min(span[1], l.end)
		}
	}
	for cell := range l.selectCells(l.asked.main.Cells, facts.From(last+1), facts.Filter{Backward: true}) {
		return l.valueOf(cell.Size)
	}
	return last
}
