package quota

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Largest is the answer to a question asked backwards: the largest length or
// batch that a quota holds.
type Largest struct {
	// Axis is seq_len or batch, Value the largest of it that fits.
	Axis  string      `json:"axis"`
	Value int         `json:"value"`
	Quota proto.Bytes `json:"given_bytes"`
	// LimitedBy is quota, or domain where the evidence ends before the quota.
	LimitedBy string `json:"limited_by"`
	// At is the recommendation for Value, Next that for the one after it, which
	// does not fit; absent where the evidence ends.
	At   Recommendation  `json:"at"`
	Next *Recommendation `json:"next,omitempty"`
	// CoversUpTo is set where a shorter input can need more than Value does. At then
	// holds for Value and for lengths up to this one, but not for those between.
	CoversUpTo *int `json:"covers_up_to,omitempty"`
	// Asked is how many lengths or batches were looked at.
	Asked int `json:"asked"`
	Stamp
}

const (
	// downTo is how many values below a found one are looked at too: needs grow
	// with length all but monotonically, and a shorter run must not fail.
	downTo = 4
	// mostGap is how far an answerable length is looked for: a program that
	// knows full chunks alone answers every chunk-size-th.
	mostGap = 256
	// surelyFitsPercent is the share of the quota below which a search goes on upwards from a rough answer.
	surelyFitsPercent = 85
)

// MaxSeqLen is the largest length that fits a quota at a batch: its
// recommendation, margin and risk included, is at most the quota. Every error is
// a *Refusal.
func (a Adviser) MaxSeqLen(q Question, quota proto.Bytes) (Largest, error) {
	q.SeqLen = 1
	return a.largest(q, search{quota, "seq_len", func(q *Question, n int) { q.SeqLen = n }})
}

// MaxBatch is the largest batch that fits a quota at a length, else as MaxSeqLen.
func (a Adviser) MaxBatch(q Question, quota proto.Bytes) (Largest, error) {
	q.Batch = 1
	return a.largest(q, search{quota, "batch", func(q *Question, n int) { q.Batch = n }})
}

// search is what is looked for, along which axis.
type search struct {
	quota proto.Bytes
	axis  string
	set   func(q *Question, n int)
}

// finder asks the ladder along one axis, each value once.
type finder struct {
	Adviser
	scope scope
	q     Question
	search
	known map[int]*Recommendation // nil for refused
	// roughly holds the rough answers of a search for a built-in batch size; see probe.
	roughly map[int]*Recommendation
	// spans are the ranges of the axis that a fit or a program covers, ascending and
	// apart from each other. Between them single cells may answer.
	spans [][2]int
}

func (a Adviser) largest(q Question, look search) (Largest, error) {
	quota, axis := look.quota, look.axis
	if quota <= 0 {
		return Largest{}, refusef(BadQuestion, "the quota is %d bytes, and must be more than 0", int64(quota))
	}
	if q.Extrapolate {
		return Largest{}, refusef(BadQuestion, "the search for the largest %s cannot extrapolate; ask for a single length and batch instead", axis)
	}
	q, s, err := a.resolve(q)
	if err != nil {
		return Largest{}, err
	}
	f := &finder{Adviser: a, scope: s, q: q, search: look, known: map[int]*Recommendation{}}
	if s.model != nil && axis == "batch" {
		f.roughly = map[int]*Recommendation{}
	}
	f.spans = f.covered()
	spans := f.stretches()
	if len(spans) == 0 {
		return Largest{}, refusef(NotCovered, "these settings have not been measured yet, at any %s; %s%s", axis, s.remedy(q.Origin), a.elsewhere(q))
	}
	var smallest *Recommendation
	for i := len(spans) - 1; i >= 0; i-- {
		lo, r := f.up(spans[i][0], spans[i][1])
		if r == nil {
			continue
		}
		if r.Quota <= quota {
			lo = f.bisect(lo, spans[i][1])
		}
		if smallest = f.ask(lo); smallest != nil && smallest.Quota <= quota {
			return f.answer(lo), nil
		}
	}
	if n := f.probed(0); n > 0 {
		return f.answer(n), nil
	}
	if smallest == nil {
		_, err := a.at(s, f.question(spans[0][0]))
		var refused *Refusal
		if errors.As(err, &refused) {
			return Largest{}, refused
		}
		return Largest{}, refusef(NotCovered, "these settings have not been measured: add them to the matrix")
	}
	larger := ""
	if q.Advise && !a.Carried && q.limitsProcess() {
		larger = ", which fits " + smallest.DescribeFittingCards()
	}
	return Largest{}, refusef(NothingFits, "no %s fits %s: even length %d at batch %d needs %s%s", axis, quota,
		smallest.SeqLen, smallest.Batch, smallest.Quota, larger)
}

func (f *finder) question(n int) Question {
	q := f.q
	f.set(&q, n)
	return q
}

// ask is the recommendation at n, nil where it is refused.
func (f *finder) ask(n int) *Recommendation {
	r, seen := f.known[n]
	if !seen {
		if answer, err := f.at(f.scope, f.question(n)); err == nil && !f.gap(answer, n) {
			r = &answer
		}
		f.known[n] = r
	}
	return r
}

// probe is ask, but takes a rough answer where that is too large already, or far too small to
// matter. A full answer replays up to three scripts.
func (f *finder) probe(n int) *Recommendation {
	if _, asked := f.known[n]; asked || f.roughly == nil {
		return f.ask(n)
	}
	if f.roughly[n] == nil {
		a := f.Adviser
		a.rough = true
		if r, err := a.at(f.scope, f.question(n)); err == nil {
			f.roughly[n] = &r
		}
	}
	if r := f.roughly[n]; r != nil && (r.Quota > f.quota || r.Quota < f.quota/100*surelyFitsPercent) {
		return r
	}
	return f.ask(n)
}

// gap is whether an answer is only a loose bound because its last chunk holds a single
// row, which no program covers. Taken for the run's need it would end the search early.
func (f *finder) gap(r Recommendation, n int) bool {
	if r.Basis != BasisNeighbour && r.Basis != BasisCoefficients || r.ChunkSize < 2 || r.SeqLen*r.Batch%r.ChunkSize != 1 {
		return false
	}
	next, err := f.at(f.scope, f.question(n+1))
	return err == nil && next.Basis == BasisProgram
}

// along selects the cells with these values of the axis.
func (f *finder) along(values proto.Range) selection {
	if f.axis == "batch" {
		return selection{Domain: proto.Domain{SeqLen: only(f.q.SeqLen), Batch: values}}
	}
	return selection{Domain: proto.Domain{SeqLen: values, Batch: only(f.q.Batch)}}
}

func (f *finder) valueOf(r *registry.Record) int {
	if f.axis == "batch" {
		return r.Cell.Batch
	}
	return r.Cell.SeqLen
}

// nothingMore stands for a value behind the last of which anything is known.
const nothingMore = math.MaxInt

// next is the first value from n on that a span or a cell holds.
func (f *finder) next(n int) int {
	first := nothingMore
	if i := slices.IndexFunc(f.spans, func(s [2]int) bool { return s[1] >= n }); i >= 0 {
		first = max(n, f.spans[i][0])
	}
	if first > n {
		for r := range f.scope.cells.in(f.along(proto.Range{n, first})) {
			return f.valueOf(r)
		}
	}
	return first
}

// up is the first value from n on, to end, that has an answer.
func (f *finder) up(n, end int) (int, *Recommendation) {
	for range mostGap + 1 {
		if n = f.next(n); n > end {
			break
		}
		if r := f.probe(n); r != nil {
			return n, r
		}
		n++
	}
	return 0, nil
}

// bisect finds the largest value that fits in lo..end, where lo does. Needs grow
// all but monotonically, so some below the find are looked at too, and the
// answer goes below any that does not fit.
func (f *finder) bisect(lo, end int) int {
	first, hi := lo, end+1 // from hi on nothing fits, or nothing is known
	for mid := lo; hi-lo > 1; {
		mid = f.guess(lo, hi, mid)
		if at, r := f.up(mid, hi-1); r != nil && r.Quota <= f.quota {
			lo = at
		} else {
			hi = mid
		}
	}
	below := downTo
	if r, _ := f.scope.reading(); f.scope.model != nil && r.Settings.Expandable {
		below = 0 // the need follows the tensors to within the margin, and each sweep is costly
	}
	for n := lo - 1; n >= max(first, lo-below) && f.next(n) == n; n-- {
		if f.roughly != nil && passesUnder(f.newQuery(f.scope, f.question(n)), f.ask(lo)) {
			continue
		}
		if r := f.ask(n); r != nil && r.Quota > f.quota {
			lo = n - 1
		}
	}
	for lo > first && (f.next(lo) != lo || f.ask(lo) == nil || f.ask(lo).Quota > f.quota) {
		lo--
	}
	return f.probed(lo)
}

// probed is a larger value than n at which real probes passed under the quota;
// else n. What lies between may be predicted with a margin that the quota does
// not hold, and is taken to need no more than the larger run did.
func (f *finder) probed(n int) int {
	larger, most := f.along(from(n+1)), sizing.LargestBoundary(f.plainEvidence, cards.Card{}, f.quota)+proto.DefaultStep
	larger.atMost, larger.backward = &most, true
	for r := range f.scope.boundaries.in(larger) {
		if !probed(r) {
			continue
		}
		if a := f.ask(f.valueOf(r)); a != nil && a.Basis == BasisBoundary && a.Quota <= f.quota {
			return f.valueOf(r)
		}
	}
	return n
}

// plainEvidence returns the evidence of a boundary that gets the least margin of any.
func (f *finder) plainEvidence(boundary proto.Bytes) sizing.Evidence {
	return sizing.Evidence{Boundary: boundary, WholeProcess: f.q.limitsProcess(), Outside: new(f.scope.cells.summary().outside.most), Asked: f.q.Margin}
}

func (f *finder) answer(n int) Largest {
	out := Largest{Axis: f.axis, Value: n, Quota: f.quota, LimitedBy: "quota", At: *f.ask(n), Stamp: f.Adviser.At}
	out.CoversUpTo = f.findCovered(n)
	after := n + 1
	for ; out.Next == nil && after <= n+1+mostGap && f.next(after) == after; after++ {
		out.Next = f.ask(after)
	}
	if further := f.next(after); out.Next == nil && (further == after || further == nothingMore) {
		out.LimitedBy = "domain"
		out.At.Notes = append(out.At.Notes, fmt.Sprintf("nothing was measured beyond %s %d, so larger ones may fit too", f.axis, n))
	}
	for _, r := range f.known {
		if r != nil {
			out.Asked++
		}
	}
	return out
}

// stretches are the spans, and what lies between and around them where cells are,
// ascending. Needs grow within each; from one to the next the evidence changes, and
// they may fall.
func (f *finder) stretches() [][2]int {
	var out [][2]int
	n := 1
	cellsUpTo := func(end int) {
		last := f.along(proto.Range{n, end})
		last.backward = true
		for r := range f.scope.cells.in(last) {
			out = append(out, [2]int{f.next(n), f.valueOf(r)})
			break
		}
	}
	for _, span := range f.spans {
		cellsUpTo(span[0] - 1)
		out, n = append(out, span), span[1]+1
	}
	cellsUpTo(nothingMore)
	return out
}

// covered finds the spans.
func (f *finder) covered() [][2]int {
	if f.scope.model != nil {
		return [][2]int{f.builtInSpan()}
	}
	var out [][2]int
	add := func(own, other proto.Range, fixed int) {
		if fixed >= other[0] && fixed <= other[1] && own[0] <= own[1] {
			out = append(out, [2]int{max(1, own[0]), min(own[1], math.MaxInt32)})
		}
	}
	along := func(d proto.Domain) {
		if f.axis == "seq_len" {
			add(d.SeqLen, d.Batch, f.q.Batch)
		} else {
			add(d.Batch, d.SeqLen, f.q.SeqLen)
		}
	}
	for _, set := range f.scope.sets {
		for _, c := range set.Models {
			along(c.Domain)
		}
	}
	for _, batch := range []int{1, 2} { // one batch of each class of families
		q := f.q
		if q.Batch = batch; f.axis == "seq_len" {
			q.Batch = f.q.Batch
		}
		if p := f.View.Programs[registry.FamilyOf(q.Origin, f.scope.cell(q, proto.DefaultStep))]; p.Usable() {
			for _, piece := range p.Domains {
				along(proto.Domain{SeqLen: piece.SeqLen, Batch: piece.Batch})
			}
		}
	}
	return merged(out)
}

// merged joins spans that touch.
func merged(spans [][2]int) [][2]int {
	slices.SortFunc(spans, func(a, b [2]int) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	var out [][2]int
	for _, s := range spans {
		if n := len(out); n > 0 && s[0] <= out[n-1][1]+1 {
			out[n-1][1] = max(out[n-1][1], s[1])
			continue
		}
		out = append(out, s)
	}
	return out
}
