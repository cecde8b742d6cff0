package family

import "slices"

// Most tensors have a batch dimension. One whose length follows no formula is then still known at every batch size, as
// far as any batch size has shown it. No single order finds that: by its tokens, a short input in a large batch lies
// beside a long one in a small batch, although the first may be padded to twice its length.

// perInput holds the bytes that an allocation has for each input of a batch.
type perInput struct {
	// irregular has them for each recorded length, as if at batch 1.
	*irregular
	// smallestBatch is 2 if a batch of one does not follow the others, and otherwise 1.
	smallestBatch int
}

// findPerInput returns nil unless the samples have shown a batch dimension.
func (s samples) findPerInput() *perInput {
	for _, smallest := range []int{1, 2} {
		batches := s.keep(func(c cell, _ int64) bool { return c.batch >= smallest })
		if divided, isShown := batches.divideByBatch(); isShown {
			return &perInput{irregular: chooseOrder(divided), smallestBatch: smallest}
		}
	}
	return nil
}

// divideByBatch returns one sample for each length. It reports whether some length has run at several batch sizes, and
// all that have are in proportion to those.
func (s samples) divideByBatch() (divided samples, isShown bool) {
	var firstBatches []int
	for i, c := range s.cells {
		single := cell{seqLen: c.seqLen, batch: 1, chunk: c.chunk}
		bytes := s.sizes[i] / int64(c.batch)
		at := slices.Index(divided.cells, single)
		switch {
		case s.sizes[i]%int64(c.batch) != 0:
			return samples{}, false
		case at < 0:
			divided.cells = append(divided.cells, single)
			divided.sizes = append(divided.sizes, bytes)
			firstBatches = append(firstBatches, c.batch)
		case divided.sizes[at] != bytes:
			return samples{}, false
		case firstBatches[at] != c.batch:
			isShown = true
		}
	}
	return divided, isShown
}

// raise returns some guesses for a cell, each at least as high as what its inputs add up to.
func (p *perInput) raise(guesses [3]int64, c cell, estimate int64) [3]int64 {
	if p == nil || c.batch < p.smallestBatch {
		return guesses
	}
	batch := int64(c.batch)
	single := cell{seqLen: c.seqLen, batch: 1, chunk: c.chunk}
	for n, bytes := range p.guessAt(single, estimate/batch) {
		guesses[n] = max(guesses[n], bytes*batch)
	}
	return guesses
}

// findLevel returns a guessed size between two lengths at which it is the same for each input, if it never falls as the
// length grows. A cache is like that once it fills its window, even if too few runs lie below that to show its shape.
func (r *irregular) findLevel(c cell) (size int64, isLevel bool) {
	p := r.perInput
	if p == nil || c.batch < p.smallestBatch || !r.isGuessed() {
		return 0, false
	}
	byLength := monomial{l: 1}
	low, high, _ := p.interpolate(byLength, c)
	onlyRises := p.order.l > 0 && p.largestFall == 0
	hasTwoLengths := countEqual(p.sizes)[int64(low)] > 1
	return int64(low) * int64(c.batch), low == high && onlyRises && hasTwoLengths
}
