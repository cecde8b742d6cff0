package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// The samples of an allocation are of two kinds. Those of its variant's own recordings are certain, since these have
// the same steps. The others were matched by their likeness, and one wrong match would leave the allocation without a
// formula. So a formula must give all own samples, and the others vote.

const (
	// fewestAgreeing is how many sizes must agree on a formula for the other samples to be dropped.
	fewestAgreeing = 4
	// fewestLengthsForProduct confirm a product. Two are needed to find it, and many are tried.
	fewestLengthsForProduct = 5
	// mostKnownFormulas and mostKnownDimensions bound what is tried for each allocation.
	mostKnownFormulas, mostKnownDimensions = 512, 48
)

// knownShapes is what the variants of a job have shown so far. Its tensors have few shapes, so a variant with few
// recordings mostly has those of the others.
type knownShapes struct {
	// padding is the job's, if it is known.
	padding    jumps.Padding
	formulas   []polynomial
	dimensions []dimension
	// featureMaps are those of the formulas.
	featureMaps []featureMap
	// products are those of the dimensions, or nil until they are needed.
	products []product
}

func newKnownShapes(padding jumps.Padding) *knownShapes {
	return &knownShapes{padding: padding, dimensions: listUsualDimensions(padding)}
}

// learn notes a formula that some samples have confirmed.
func (k *knownShapes) learn(formula polynomial, s samples) {
	if !s.canOutvote(s) || len(k.formulas) == mostKnownFormulas {
		return
	}
	if slices.ContainsFunc(k.formulas, func(known polynomial) bool { return s.follow(&known) }) {
		return
	}
	k.formulas = append(k.formulas, formula)
	if r := formula.irregular; r != nil && r.strided != nil && len(k.featureMaps) < mostShapes {
		k.featureMaps = lists.AddNew(k.featureMaps, r.strided.Terms[0].featureMap)
	}
	for _, d := range formula.listDimensions() {
		if len(k.dimensions) < mostKnownDimensions && !slices.Contains(k.dimensions, d) {
			k.dimensions = append(k.dimensions, d)
			k.products = nil
		}
	}
}

// listDimensions returns those of a product or of feature maps.
func (p *polynomial) listDimensions() []dimension {
	switch r := p.irregular; {
	case r == nil:
		return nil
	case r.product != nil:
		return lists.Keep(r.product.Dimensions, func(d dimension) bool { return !d.IsFiller && d.Window == 0 })
	case r.strided != nil:
		return lists.Map(r.strided.Terms, func(t stridedTerm) dimension {
			return dimension{Stride: t.Stride, Offset: t.Offset}
		})
	}
	return nil
}

// ballot finds the formula that most samples of an allocation agree with.
type ballot struct {
	all, own samples
	// agreeing are the samples of the best formula so far.
	agreeing samples
}

// offer reports whether a formula is the best so far. Of equals, the first stays.
func (b *ballot) offer(sizeAt func(cell) int64) bool {
	for i, c := range b.own.cells {
		if sizeAt(c) != b.own.sizes[i] {
			return false
		}
	}
	spare := len(b.all.cells) - max(len(b.agreeing.cells)+1, fewestAgreeing)
	for i := 0; i < len(b.all.cells) && spare >= 0; i++ {
		if sizeAt(b.all.cells[i]) != b.all.sizes[i] {
			spare--
		}
	}
	if spare < 0 {
		return false
	}
	b.agreeing = b.all.keep(func(c cell, size int64) bool { return sizeAt(c) == size })
	return true
}

// vote holds a ballot on the known formulas, and returns the best of them or nil.
func (k *knownShapes) vote(b *ballot) (known *polynomial) {
	for i := 0; i < len(k.formulas) && len(b.agreeing.cells) < len(b.all.cells); i++ {
		if b.offer(k.formulas[i].exactlyAt) {
			known = &k.formulas[i]
		}
	}
	return known
}

// recall returns a known formula that nearly all samples agree with, which spares the search for another.
func (k *knownShapes) recall(all, own samples) (polynomial, bool) {
	b := ballot{all: all, own: own}
	known := k.vote(&b)
	if known == nil || 4*len(b.agreeing.cells) < 3*len(all.cells) || !b.agreeing.canOutvote(all) {
		return polynomial{}, false
	}
	return known.recordedAs(b.agreeing), true
}

// findAgreeing returns the samples of an allocation that agree with its own ones, and the known formula or else the
// product that they agree on. If too few do, it returns the own samples alone.
func (k *knownShapes) findAgreeing(all, own samples) (agreeing samples, known *polynomial, shape *product) {
	b := ballot{all: all, own: own}
	known = k.vote(&b)
	if k.products == nil {
		k.products = listProducts(k.dimensions)
	}
	for i := 0; i < len(k.products) && len(b.agreeing.cells) < len(all.cells); i++ {
		if tried, exists := k.products[i].passThrough(own); exists && b.offer(tried.at) {
			known = nil
			shape = new(tried)
		}
	}
	if !b.agreeing.canOutvote(all) {
		return own, nil, nil
	}
	return b.agreeing, known, shape
}

// fitAgreeing returns the formula of an allocation whose samples follow none as a whole, and the samples that it has.
func (e *estimator) fitAgreeing(f sizeFit, known *knownShapes) (polynomial, samples, bool) {
	own := e.keepOwn(f.samples)
	if len(own.cells) == 0 {
		return polynomial{}, own, false
	}
	agreeing, borrowed, shape := known.findAgreeing(f.samples, own)
	if borrowed != nil {
		return borrowed.recordedAs(agreeing), agreeing, true
	}
	if !agreeing.canOutvote(f.samples) {
		return polynomial{}, agreeing, false
	}
	if len(agreeing.cells) < len(f.cells) {
		rest := sizeFit{samples: agreeing, role: f.role}
		formula, quality := rest.fitFormula(e.monomials)
		if quality == fitExact {
			return formula, agreeing, true
		}
		if formula, isFound := rest.fitRounded(e.monomials, known.padding); isFound {
			return formula, agreeing, true
		}
	}
	if shape == nil || agreeing.countLengths() < fewestLengthsForProduct || !shape.isShownBy(agreeing) {
		return polynomial{}, agreeing, false
	}
	return agreeing.asProduct(shape), agreeing, true
}

// fitAttention finds the shape of an attention's cache or mask. Their rules are known, so a few samples settle them.
// Those of other variants may be wrong matches, and are left out if it takes that.
func (e *estimator) fitAttention(all samples) (polynomial, bool) {
	for _, s := range []samples{all, e.keepOwn(all)} {
		if shape, isFound := s.fitWindow(); isFound {
			return s.asProduct(shape), true
		}
		if shape, isFound := s.fitAlignedMask(); isFound {
			return s.asProduct(shape), true
		}
	}
	return polynomial{}, false
}

// mayFitByChance reports whether a sum of terms may pass through wrong matches. Runs that lie close together confirm
// almost any sum, so it must look like a tensor's shape.
func (p *piece) mayFitByChance(formula *polynomial, s samples) bool {
	isLikeShape := formula.hasWholeCoefficients() && !slices.ContainsFunc(s.cells, formula.cancelsAt)
	return len(formula.terms) > 1 && !isLikeShape && len(p.keepOwn(s).cells) < len(s.cells)
}

// keepOwn returns the samples from the recordings that the piece reproduces.
func (p *piece) keepOwn(s samples) samples {
	return s.keep(func(c cell, _ int64) bool { return slices.Contains(p.own, c) })
}

// recordedAs returns the formula for another allocation, which has these samples.
func (p polynomial) recordedAs(s samples) polynomial {
	if r := p.irregular; r != nil {
		p.irregular = newIrregular(s)
		p.irregular.strided = r.strided
		p.irregular.product = r.product
	}
	return p
}

// canOutvote reports whether some of an allocation's samples are enough, and show how it grows as well as all of them
// could. Round lengths alone would hide a padding.
func (s samples) canOutvote(all samples) bool {
	countBatches := func(s samples) int { return len(lists.Distinct(s.cells, func(c cell) int { return c.batch })) }
	isUneven := func(c cell) bool { return c.seqLen%jumps.SmallestStep != 0 }
	hasLengths := s.countLengths() >= min(jumps.FewestLengths, all.countLengths())
	// Batches of one have their own variants.
	isForSingles := !slices.ContainsFunc(s.cells, func(c cell) bool { return c.batch > 1 })
	hasBatches := isForSingles || countBatches(s) >= min(2, countBatches(all))
	hasUneven := slices.ContainsFunc(s.cells, isUneven) || !slices.ContainsFunc(all.cells, isUneven)
	isVaried := hasLengths && hasBatches && hasUneven
	return isVaried && len(countEqual(s.cells)) >= fewestAgreeing
}

// keep returns the samples that pass a test.
func (s samples) keep(test func(c cell, size int64) bool) (kept samples) {
	for i, c := range s.cells {
		if test(c, s.sizes[i]) {
			kept.cells = append(kept.cells, c)
			kept.sizes = append(kept.sizes, s.sizes[i])
		}
	}
	return kept
}

func (s samples) countLengths() int {
	return len(lists.Distinct(s.cells, func(c cell) int { return c.seqLen }))
}
