package family

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// padding rounds the input before a size formula is applied: up, as kernels do that work on tiles, or down,
// as jobs do that cut their input into whole patches.
type padding struct {
	// Length is the multiple that the length is rounded up to. Tokens is the multiple for length
	// times batch size, which then stands for the length at batch 1. Patch is the multiple that the
	// length is rounded down to. At most one of them is set.
	Length int `json:"pad_length,omitempty"`
	Tokens int `json:"pad_tokens,omitempty"`
	Patch  int `json:"patch,omitempty"`
	// Vocabulary, if set instead, makes countPartialSums stand for the length at batch 1.
	Vocabulary int `json:"vocabulary,omitempty"`
	// Job, if set instead, is the padding that was found for the whole job; see Family.WithJumps.
	Job jumps.Padding `json:"pad_job,omitzero"`
}

const maxPadding = 1024

func (p padding) apply(c cell) cell {
	if p.Vocabulary > 0 {
		c.seqLen = countPartialSums(c.seqLen*c.batch, p.Vocabulary)
		c.batch = 1
	}
	if !p.Job.IsZero() {
		c.seqLen = p.Job.Apply(c.seqLen)
	}
	if p.Patch > 0 {
		c.seqLen = max(p.Patch, c.seqLen-c.seqLen%p.Patch)
	}
	if p.Tokens > 0 {
		c.seqLen, c.batch = c.seqLen*c.batch, 1
	}
	multiple := max(p.Length, p.Tokens, 1)
	c.seqLen = (c.seqLen + multiple - 1) / multiple * multiple
	return c
}

// listPaddings returns the paddings that are tried: none, and then those that give the largest sizes first.
// Patches are powers of two, or 14 and 28 as in many vision models.
func listPaddings() []padding {
	paddings := []padding{{}}
	for multiple := maxPadding; multiple > 1; multiple /= 2 {
		paddings = append(paddings, padding{Length: multiple}, padding{Tokens: multiple})
	}
	for _, patch := range []int{2, 4, 8, 14, 16, 28, 32, 64, 128} {
		paddings = append(paddings, padding{Patch: patch})
	}
	return paddings
}

// mayBeOfEachInput reports whether a padding of the tokens gives at some cells just what a job would that pads each
// input by itself. That job needs far more at other batch sizes, so these cells do not show the padding.
func (p padding) mayBeOfEachInput(cells []cell) bool {
	hasOtherBatch := func(c cell) bool { return c.batch != cells[0].batch }
	if p.Tokens == 0 || !slices.ContainsFunc(cells, hasOtherBatch) {
		return false
	}
	paddedLength := func(c cell) int { return p.apply(c).seqLen / c.batch }
	for _, c := range cells {
		hasOtherStep := func(longer cell) bool {
			isOnStep := c.seqLen <= longer.seqLen && longer.seqLen <= paddedLength(c)
			return isOnStep && paddedLength(longer) != paddedLength(c)
		}
		isWhole := p.apply(c).seqLen%(c.batch*jumps.SmallestStep) == 0
		if !isWhole || slices.ContainsFunc(cells, hasOtherStep) {
			return false
		}
	}
	return true
}

// pairwise lists the shapes of tensors with a value for each pair of inputs in a batch, as contrastive losses have.
func pairwise() []monomial { return []monomial{{0, 2}, {1, 2}, {2, 2}} }

// padWith returns one sample for each padded cell. It reports whether the sizes depend on nothing else.
func (s samples) padWith(pad padding) (padded samples, isFunction bool) {
	for i, c := range s.cells {
		at := slices.Index(padded.cells, pad.apply(c))
		if at >= 0 && padded.sizes[at] != s.sizes[i] {
			return samples{}, false
		}
		if at < 0 {
			padded.cells = append(padded.cells, pad.apply(c))
			padded.sizes = append(padded.sizes, s.sizes[i])
		}
	}
	return padded, true
}

// fitPadded finds an exact formula in a padded input, or one that is pairwise.
func (s samples) fitPadded(monomials []monomial) (polynomial, bool) {
	for _, pad := range listPaddings() {
		padded, isFunction := s.padWith(pad)
		unchanged := !slices.ContainsFunc(s.cells, func(c cell) bool { return pad.apply(c) != c })
		isTried := unchanged && pad != padding{}
		if !isFunction || isTried || len(padded.cells) < 4 {
			continue
		}
		if pad.mayBeOfEachInput(s.cells) {
			continue
		}
		terms := monomials
		if pad.Tokens > 0 {
			terms = basis(1, false)
		} else if p, scatter := padded.fitMonomial(pairwise()); scatter < exactScatter {
			p.padding = pad
			return p, true
		}
		if unchanged {
			continue
		}
		// Two samples and a length must confirm the formula, since many paddings are tried.
		if p, isFound := padded.fitConfirmed(terms, 2); isFound && !p.hasPowerForEachLength(padded.cells) {
			p.padding = pad
			return p, true
		}
	}
	return polynomial{}, false
}

// fitLimited finds an exact multiple of a padded input that stops growing at the largest size. Reductions have
// such buffers once they use every multiprocessor, and embeddings once there are more tokens than words.
func (s samples) fitLimited(monomials []monomial) (polynomial, bool) {
	limit := slices.Max(s.sizes)
	below := s.keep(func(_ cell, size int64) bool { return size < limit })
	if len(countEqual(below.sizes)) < 3 { // two samples must confirm the formula
		return polynomial{}, false
	}

	for _, pad := range listPaddings() {
		p, scatter := samples{lists.Map(below.cells, pad.apply), below.sizes}.fitMonomial(monomials)
		p.padding = pad
		p.limit = limit
		if scatter < exactScatter && s.follow(&p) && !pad.mayBeOfEachInput(s.cells) {
			return p, true
		}
	}
	return polynomial{}, false
}

// follow reports whether a formula gives every sample.
func (s samples) follow(p *polynomial) bool {
	for i, c := range s.cells {
		if p.exactlyAt(c) != s.sizes[i] {
			return false
		}
	}
	return true
}

// irregular holds the recorded sizes of an allocation that follows no polynomial.
type irregular struct {
	samples
	// strided, if set, gives the other sizes. Builds that do not know it guess them from the samples.
	strided *strided
	// product, if set, does the same. At most one of the two is set.
	product *product
	// order is the power of length and batch size with which the sizes rise most steadily.
	order monomial
	// scatter is the largest factor by which a size differs from the line between its two neighbours in that order.
	scatter float64
	// largestFall is the most by which a size exceeds one that comes no earlier in that order.
	largestFall int64
	// perInput is set if the sizes are in proportion to the batch size.
	perInput *perInput
}

// isGuessed reports whether there are recorded sizes, and no shape that gives the others.
func (r *irregular) isGuessed() bool { return r != nil && r.strided == nil && r.product == nil }

// exactlyAt returns a size that is not guessed, or 0 if the tensor would be empty.
func (p *polynomial) exactlyAt(c cell) int64 {
	if r := p.irregular; r != nil && !r.isGuessed() {
		return r.shapeAt(c)
	}
	size, _ := p.at(c)
	return size
}

// shapeAt returns a size that is not guessed.
func (r *irregular) shapeAt(c cell) int64 {
	if r.product != nil {
		return r.product.at(c)
	}
	return r.strided.at(c)
}

func newIrregular(s samples) *irregular {
	r := chooseOrder(s)
	r.perInput = s.findPerInput()
	return r
}

// chooseOrder returns the samples with the order in which they rise most steadily.
func chooseOrder(s samples) *irregular {
	best := &irregular{samples: s}
	leastFall := math.Inf(1)
	for _, m := range []monomial{{1, 1}, {1, 0}, {0, 1}, {2, 1}, {2, 0}, {1, 2}} {
		r, fall := putInOrder(s, m)
		if r.followsOrder() {
			fall = r.scatter - closeEnough // better than any order in which the sizes merely rise
		}
		if fall < leastFall {
			best = r
			leastFall = fall
		}
	}
	return best
}

// putInOrder returns the samples with one order, and the sum of all the falls of their sizes in it.
func putInOrder(s samples, m monomial) (r *irregular, fall float64) {
	r = &irregular{samples: s, order: m, scatter: 1}
	inner := map[float64]bool{}
	ranks := lists.Map(s.cells, m.value)
	others := samples{make([]cell, 0, len(ranks)), make([]int64, 0, len(ranks))}
	for i, a := range s.cells {
		others.cells = others.cells[:0]
		others.sizes = others.sizes[:0]
		for j, b := range s.cells {
			if s.sizes[i] > s.sizes[j] && ranks[i] <= ranks[j] {
				fall += float64(s.sizes[i] - s.sizes[j])
				r.largestFall = max(r.largestFall, s.sizes[i]-s.sizes[j])
			}
			if ranks[i] == ranks[j] {
				r.scatter = max(r.scatter, float64(s.sizes[i])/float64(s.sizes[j]))
			} else {
				others.cells = append(others.cells, b)
				others.sizes = append(others.sizes, s.sizes[j])
			}
		}
		if low, high, line := others.interpolate(m, a); low > 0 && high > 0 {
			r.scatter = max(r.scatter, line/float64(s.sizes[i]), float64(s.sizes[i])/line)
			inner[ranks[i]] = true
		}
	}
	if len(inner) < 2 { // too few to tell
		r.scatter = math.Inf(1)
	}
	return r, fall
}

// followsOrder reports whether the sizes are nearly a constant plus a multiple of r.order that outweighs the constant.
func (r *irregular) followsOrder() bool {
	low, high := math.Inf(1), 0.0
	for _, c := range r.cells {
		low, high = min(low, r.order.value(c)), max(high, r.order.value(c))
	}
	return r.scatter <= closeEnough && float64(slices.Max(r.sizes))/float64(slices.Min(r.sizes)) > math.Pow(high/low, 0.75)
}

// bracket returns the nearest values of m among the cells that are at most and at least m's value at c; 0 if there is none.
func (m monomial) bracket(cells []cell, c cell) (below, above float64) {
	at := m.value(c)
	for _, other := range cells {
		value := m.value(other)
		if value <= at {
			below = max(below, value)
		}
		if value >= at && (above == 0 || value < above) {
			above = value
		}
	}
	return below, above
}

// interpolate returns the sizes in the next smaller and the next larger recording by m, 0 where there
// is none, and the value at c of the line between them.
func (s samples) interpolate(m monomial, c cell) (low, high, line float64) {
	below, above := m.bracket(s.cells, c)
	for i, other := range s.cells {
		if m.value(other) == below {
			low = max(low, float64(s.sizes[i]))
		}
		if m.value(other) == above {
			high = max(high, float64(s.sizes[i]))
		}
	}
	if above <= below {
		return low, high, low
	}
	return low, high, low + (high-low)*(m.value(c)-below)/(above-below)
}

// findPowerBelow returns the power of r.order, from 1 to 2, by which the size grew just before it reached a recorded point.
func (r *irregular) findPowerBelow(point, size float64) float64 {
	before, power := 0.0, 1.0
	for i, c := range r.cells {
		if value := r.order.value(c); value > before && value < point {
			before, power = value, math.Log(size/float64(r.sizes[i]))/math.Log(point/value)
		}
	}
	return min(max(power, 1), 2)
}

// guessAt returns three sizes that the allocation may have at a cell.
func (r *irregular) guessAt(c cell, estimate int64) [3]int64 {
	if size, isLevel := r.findLevel(c); isLevel {
		return [3]int64{size, size, size}
	}
	guesses := r.guessInOrder(c, estimate)
	if !r.isGuessed() || slices.Contains(r.cells, c) {
		return guesses
	}
	return r.perInput.raise(guesses, c, estimate)
}

// guessInOrder goes by the recordings next to a cell in r.order. Its first guess is the next smaller recording's size
// scaled up, which is right for a buffer with an upper limit. The second is the next larger recording's size. The third
// is that size scaled down, which is right for a buffer with a lower limit. If all recordings lie near the lines
// between their neighbours, so do the guesses. Above the recordings, estimate is used.
func (r *irregular) guessInOrder(c cell, estimate int64) [3]int64 {
	recorded := int64(0)
	for i, other := range r.cells {
		if other == c {
			recorded = max(recorded, r.sizes[i])
		}
	}
	if recorded == 0 && !r.isGuessed() {
		size := r.shapeAt(c)
		return [3]int64{size, size, size}
	}
	low, high, line := r.interpolate(r.order, c)
	if recorded == 0 && (high == 0 || slices.Min(r.sizes) == slices.Max(r.sizes)) {
		recorded = max(int64(low), int64(high), estimate)
	}
	if recorded > 0 {
		return [3]int64{recorded, recorded, recorded}
	}
	if low == 0 {
		return [3]int64{int64(line), int64(high), int64(line)}
	}
	room := r.scatter * r.scatter
	largest, smallest := min(max(low, high), line*room), max(min(low, high), line/room)
	limit := func(size float64) int64 { return int64(math.Ceil(min(max(size, smallest), largest))) }
	at := r.order.value(c)
	below, above := r.order.bracket(r.cells, c)
	if high < low/closeEnough { // the job changes its path somewhere in between, and the size may grow until then
		largest = low * math.Pow(at/below, r.findPowerBelow(below, low))
	}
	return [3]int64{limit(low * at / below), limit(largest), limit(high * at / above)}
}

// findDoubt returns by how much the guesses of a size differ. Above the recordings, it may not have grown at all. If
// it goes up and down, two neighbours that agree say little.
func (r *irregular) findDoubt(c cell, estimate int64) int64 {
	if _, isLevel := r.findLevel(c); isLevel || slices.Contains(r.cells, c) {
		return 0
	}
	guesses := r.guessAt(c, estimate)
	least := min(slices.Min(guesses[:]), slices.Max(r.sizes))
	doubt := slices.Max(guesses[:]) - least
	if r.followsOrder() {
		return doubt
	}
	return max(doubt, r.largestFall)
}
