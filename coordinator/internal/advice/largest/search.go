// Package largest finds the largest sequence length or batch size that fits a GPU memory limit. It only chooses which
// sizes to try; package recommend says how much memory each size needs.
//
// Start reading at Find.
package largest

import (
	"cmp"
	"sort"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// checkedBelow is how many lengths or batch sizes just below the search's result are checked too, because a slightly
	// smaller input can need more memory than a larger input.
	checkedBelow = 4
	// longestGap is how many consecutive lengths or batch sizes may lack a prediction before the search gives up. Such
	// gaps occur because some memory models cover only multiples of the chunk size.
	longestGap = 256
	// surelyFitsPercent is the share of the memory limit below which a rough estimate is enough to say that a job fits.
	surelyFitsPercent = 85
	// maxGuesses is how many input sizes the search guesses from their peak tensor memory before it starts to bisect.
	maxGuesses = 8
	// roughPercent is how far below the largest size that fits Estimate may stop.
	roughPercent = 1
	// tensorPercent is the most of a memory limit that Estimate expects to be left for tensors, after the safety margins.
	tensorPercent = 99
)

// search looks for the largest length or batch size that fits a memory limit. It caches the result for each size.
type search struct {
	line  *recommend.Line
	quota proto.Bytes
	// answers holds the recommendation for each length or batch size tried, or nil where no prediction exists.
	answers map[int]*answer.Recommendation
	// quick holds cheaper estimates that simulate only one way of calling the model. It is nil if they are not used.
	quick map[int]*answer.Recommendation
	// ceiling, if not 0, is the highest memory limit that is simulated.
	ceiling proto.Bytes
	// misfit is the smallest swept size that is not known to fit although a larger one does, or recommend.NoSize.
	misfit int
	// doubts say that some of the swept sizes could not be checked.
	doubts warning.List
}

// Find returns the largest length or batch size that fits a GPU memory limit, safety margins included. In a fleet, each
// swept size below it fits too. Every error is a *answer.Refusal.
func Find(source *recommend.Source, q answer.Question, axis recommend.Axis, quota proto.Bytes) (answer.Largest, error) {
	if quota <= 0 {
		return answer.Largest{}, answer.Refusef(answer.BadQuestion, "the quota is %d bytes, and must be more than 0", int64(quota))
	}
	if q.Extrapolate {
		return answer.Largest{}, answer.Refusef(answer.BadQuestion, "the search for the largest %s cannot extrapolate; ask for a single length and batch instead", axis)
	}
	line, err := source.NewLine(q, axis, quota)
	if err != nil {
		return answer.Largest{}, err
	}
	s := &search{line: line, quota: quota, answers: map[int]*answer.Recommendation{}}
	if line.KnowsTensors() && axis == recommend.Batch {
		s.quick = map[int]*answer.Recommendation{}
	}
	first, smallest := s.findFirst()
	if smallest == nil {
		return answer.Largest{}, line.Refuse()
	}
	if smallest.Quota <= quota {
		if n := s.bisect(first, line.Last()); s.fits(s.ask(n)) {
			return s.describe(s.lowerToMembers(first, s.passFragmentation(source, q, n)))
		}
	}
	smallest = cmp.Or(s.ask(first), smallest)
	larger := ""
	if q.Advise && !line.KnowsTensors() && q.LimitsProcess() {
		larger = ", which fits " + smallest.DescribeFittingCards()
	}
	return answer.Largest{}, answer.ProvenanceOf(*smallest).Refusef(answer.NothingFits,
		"no %s fits %s: even length %d at batch %d needs %s%s",
		axis, quota, smallest.SeqLen, smallest.Batch, smallest.Quota, larger)
}

// findFirst returns the size at which a search begins, with its recommendation or nil. That is the smallest swept size
// if it fits, since those below it have larger margins.
func (s *search) findFirst() (int, *answer.Recommendation) {
	if swept := s.line.FirstSwept(); swept <= s.line.Last() && s.fits(s.ask(swept)) {
		return swept, s.ask(swept)
	}
	return s.findAnswered(1, s.line.Last())
}

// lowerToMembers returns the largest size from first to n that fits, and below which all swept sizes do.
func (s *search) lowerToMembers(first, n int) int {
	s.misfit, s.doubts = s.line.FindMisfit(n, s.quota)
	switch {
	case s.misfit > n:
		return n
	case s.misfit > first && s.fits(s.ask(s.misfit-1)):
		return s.misfit - 1
	}
	return s.bisect(first, max(first, s.misfit-1))
}

// AxisOf returns the dimension to search: the batch size if the question gives none, and otherwise the length.
func AxisOf(q answer.Question) recommend.Axis {
	if q.Batch == 0 {
		return recommend.Batch
	}
	return recommend.SeqLen
}

// Estimate is Find for comparing many variants of a job. With a built-in memory model it takes about four simulations
// where Find needs fifteen: it works downwards from the largest size whose tensors fit, stops close to the largest
// size that fits, and gives up on sizes below least.
func Estimate(source *recommend.Source, q answer.Question, quota proto.Bytes, least int) (answer.Largest, error) {
	line, err := source.NewLine(q, AxisOf(q), quota)
	if err != nil || !line.KnowsTensors() {
		return Find(source, q, AxisOf(q), quota)
	}
	s := &search{line: line, quota: quota, answers: map[int]*answer.Recommendation{}, quick: map[int]*answer.Recommendation{}}
	if line.Settings().Expandable {
		s.ceiling = quota // each memory limit needs its own simulation
	}
	room := quota / 100 * tensorPercent
	if q.LimitsProcess() {
		room -= source.Model(q).Outside()
	}
	n := sort.Search(line.Last(), func(i int) bool { return line.Tensors(i+1) > room })
	for ; n >= least; n = s.narrow(least-1, n, n, roughPercent) {
		if s.fits(s.askQuickly(n)) && s.fits(s.ask(n)) {
			return answer.Largest{Value: n, At: *s.ask(n)}, nil
		}
	}
	return answer.Largest{}, answer.Refusef(answer.NothingFits, "nothing fits %s", quota)
}

// passFragmentation returns a length above n that fits, if Estimate finds one, or else n. With chunks, a whole range of
// lengths can need more than longer ones, and a bisection may end below it. Advice that quotes Estimate would then
// promise more than Find gives.
func (s *search) passFragmentation(source *recommend.Source, q answer.Question, n int) int {
	isUneven := s.line.Axis == recommend.SeqLen && esmfold.BoundExcess(s.ask(n).Asked, s.line.Settings()) != nil
	if !isUneven || !s.line.KnowsTensors() {
		return n
	}
	longer, err := Estimate(source, q, s.quota, n+1)
	if err != nil {
		return n
	}
	s.answers[longer.Value] = &longer.At
	n = longer.Value
	for s.fits(s.ask(n + 1)) {
		n++
	}
	return n
}

func (s *search) fits(r *answer.Recommendation) bool { return r != nil && r.Quota <= s.quota }

// ask returns the recommendation for a length or batch size, or nil if its memory cannot be predicted.
func (s *search) ask(n int) *answer.Recommendation {
	r, seen := s.answers[n]
	if !seen {
		if got, err := s.line.Recommend(n, models.Options{Ceiling: s.ceiling}); err == nil {
			r = &got
		}
		s.answers[n] = r
	}
	return r
}

// askQuickly returns a cheap estimate for a length or batch size if that estimate is over the memory limit, or far
// below it. Otherwise it returns the full recommendation, which takes up to three simulations.
func (s *search) askQuickly(n int) *answer.Recommendation {
	if _, asked := s.answers[n]; asked || s.quick == nil {
		return s.ask(n)
	}
	if s.quick[n] == nil {
		if r, err := s.line.Recommend(n, models.Options{Ceiling: s.ceiling, SkipOtherScripts: true}); err == nil {
			s.quick[n] = &r
		}
	}
	if r := s.quick[n]; r != nil && (r.Quota > s.quota || r.Quota < s.quota/100*surelyFitsPercent) {
		return r
	}
	return s.ask(n)
}

// findAnswered returns the smallest length or batch size in the range [n, end] whose memory can be predicted, and its
// recommendation. The recommendation is nil if there is no such size.
func (s *search) findAnswered(n, end int) (int, *answer.Recommendation) {
	for range longestGap + 1 {
		if n = s.line.Next(n); n > end {
			break
		}
		if r := s.askQuickly(n); r != nil {
			return n, r
		}
		n++
	}
	return 0, nil
}

// bisect returns the largest length or batch size in the range [lo, end] that fits the memory limit; lo must fit. If
// one of the few sizes just below the result does not fit, the result moves below that size.
func (s *search) bisect(lo, end int) int {
	first, lo := lo, s.narrow(lo, end+1, lo, 0)
	below := checkedBelow
	if s.line.KnowsTensors() && s.line.Settings().Expandable {
		below = 0 // with expandable segments, memory grows smoothly and each simulation is slow
	}
	for n := lo - 1; n >= max(first, lo-below) && s.line.Next(n) == n; n-- {
		if s.quick != nil && s.ask(lo) != nil && s.line.FitsCap(n, s.ask(lo).AllocatorCap) {
			continue
		}
		if r := s.ask(n); r != nil && r.Quota > s.quota {
			lo = n - 1
		}
	}
	for lo > first && (s.line.Next(lo) != lo || !s.fits(s.ask(lo))) {
		lo--
	}
	return lo
}

// narrow returns the largest size from lo to below hi that fits, or else lo. last is a size that was tried. It stops
// early once a size fits, and the largest is expected less than the given percentage higher.
func (s *search) narrow(lo, hi, last, percent int) int {
	for mid, first := last, lo; hi-lo > 1; {
		if mid = s.guess(lo, hi, mid); lo > first && mid <= lo+lo*percent/100 {
			break
		}
		if at, r := s.findAnswered(mid, hi-1); s.fits(r) {
			lo = at
		} else {
			hi = mid
		}
	}
	return lo
}

// guess returns the next length or batch size to try in the range (lo, hi). If peak tensor memory is known, it assumes
// that the job's memory need grows in proportion to that peak. Otherwise it returns the midpoint.
func (s *search) guess(lo, hi, last int) int {
	r := cmp.Or(s.answers[last], s.quick[last])
	if !s.line.KnowsTensors() || r == nil || max(len(s.answers), len(s.quick)) > maxGuesses {
		return lo + (hi-lo)/2
	}
	peak := float64(s.line.Tensors(last)) * float64(s.quota) / float64(r.Quota)
	return lo + max(1, sort.Search(hi-lo-1, func(i int) bool { return float64(s.line.Tensors(lo+1+i)) > peak }))
}

func (s *search) describe(n int) (answer.Largest, error) {
	at, err := s.line.RecommendUpTo(n, s.quota)
	if err != nil {
		return answer.Largest{}, err
	}
	if at.Trusted {
		at = at.WithWarnings(s.doubts)
	}
	out := answer.Largest{Axis: string(s.line.Axis), Value: n, Quota: s.quota, LimitedBy: "quota", At: at, Stamp: at.Stamp}
	excess := esmfold.BoundExcess(at.Asked, s.line.Settings())
	hasUnsweptMembers := s.line.KnowsTensors() || at.HasReason(warning.BeyondSweep)
	if excess != nil && s.line.Axis == recommend.SeqLen && hasUnsweptMembers {
		out.CoversUpTo = new(sort.Search(n, func(i int) bool { return excess(i+1, at.Batch) > 0 }))
	}
	next, isAtEnd := s.findNext(n)
	out.Next = next
	if isAtEnd {
		out.LimitedBy = "domain"
		remark := wording.Remark("nothing was measured beyond %s %d, so larger ones may fit too", s.line.Axis, n)
		out.At = out.At.WithWarnings(warning.List{remark})
	}
	for _, r := range s.answers {
		if r != nil {
			out.Asked++
		}
	}
	return out, nil
}

// findNext returns the recommendation for the next size above a result, or nil. isAtEnd says that no larger size has
// one.
func (s *search) findNext(n int) (next *answer.Recommendation, isAtEnd bool) {
	after := n + 1
	if after == s.misfit {
		if s.fits(s.ask(after)) { // there were too many sizes to replay, so its formula has ended the search
			return nil, false
		}
		return s.ask(after), false
	}
	for ; next == nil && after <= n+1+longestGap && s.line.Next(after) == after; after++ {
		next = s.ask(after)
	}
	further := s.line.Next(after)
	return next, next == nil && (further == after || further == recommend.NoSize)
}
