package family

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

const (
	// mostDimensions is how many of a tensor's dimensions may follow the length.
	mostDimensions = 2
	// mostBatchPower is that of a tensor with a value for each pair of inputs.
	mostBatchPower = 2
)

// product is the size of a tensor whose dimensions follow the length, each in its own way. The mask of an attention,
// for example, has a row for each token, and each row is padded to a multiple of 8.
type product struct {
	Bytes int64 `json:"bytes"`
	// BatchPower is how many of its dimensions are the batch size.
	BatchPower int         `json:"batch_power,omitempty"`
	Dimensions []dimension `json:"dimensions"`
}

// dimension is floor((L + Offset) / Stride) of a length L. A length that is padded to blocks is their number, and
// their size is part of the product's bytes.
type dimension struct {
	Stride int `json:"stride"`
	Offset int `json:"offset,omitempty"`
	// IsFiller makes it the padding itself instead: what the length lacks of a multiple of Stride.
	IsFiller bool `json:"filler,omitempty"`
	// Window, if not 0, is the value at which it stops growing.
	Window int `json:"window,omitempty"`
}

// countBlocks returns the dimension of a length that is padded to a multiple of some block.
func countBlocks(block int) dimension { return dimension{Stride: block, Offset: block - 1} }

func (d dimension) at(seqLen int) int {
	if d.IsFiller {
		return max(1, d.Stride-1-(seqLen+d.Offset)%d.Stride)
	}
	count := max(1, (seqLen+d.Offset)/d.Stride)
	if d.Window > 0 {
		return min(count, d.Window)
	}
	return count
}

func (p *product) countElements(c cell) float64 {
	count := monomial{b: p.BatchPower}.value(c)
	for _, d := range p.Dimensions {
		count *= float64(d.at(c.seqLen))
	}
	return count
}

func (p *product) at(c cell) int64 {
	return int64(min(float64(p.Bytes)*p.countElements(c), caching.AddressEnd))
}

// haveShape reports whether a product gives every sample.
func (s samples) haveShape(p *product) bool {
	for i, c := range s.cells {
		if p.at(c) != s.sizes[i] {
			return false
		}
	}
	return true
}

// asProduct returns the formula of samples that have a shape.
func (s samples) asProduct(shape *product) polynomial {
	formula := s.scaleLast(monomial{l: len(shape.Dimensions), b: shape.BatchPower})
	formula.irregular = newIrregular(s)
	formula.irregular.product = shape
	return formula
}

func (p *product) isValid() bool {
	isInvalid := func(d dimension) bool {
		return d.Stride < 1 || max(d.Stride, d.Offset) > math.MaxInt32 || d.Offset < math.MinInt32
	}
	hasValidPowers := p.BatchPower >= 0 && p.BatchPower <= mostBatchPower && len(p.Dimensions) <= mostDimensions
	return p.Bytes > 0 && hasValidPowers && !slices.ContainsFunc(p.Dimensions, isInvalid)
}

// stepsWith reports whether a dimension rises just where a padded length does.
func (p *product) stepsWith(job jumps.Padding) bool {
	return slices.ContainsFunc(p.Dimensions, func(d dimension) bool {
		return !d.IsFiller && d.Stride == job.Multiple && (d.Offset+1-job.Offset)%d.Stride == 0
	})
}

// isShownBy reports whether some samples have enough values of each dimension. With fewer, a job that switches at some
// length would look like one that pads.
func (p *product) isShownBy(s samples) bool {
	return !slices.ContainsFunc(p.Dimensions, func(d dimension) bool {
		return len(lists.Distinct(s.cells, func(c cell) int { return d.at(c.seqLen) })) < jumps.FewestSteps
	})
}

// listUsualDimensions returns those that any job may have. The length itself comes first, and then those that pad
// most, so that a choice between equals errs towards more memory.
func listUsualDimensions(job jumps.Padding) []dimension {
	dimensions := []dimension{{Stride: 1}}
	if job.Multiple > 0 {
		dimensions = append(dimensions, dimension{Stride: job.Multiple, Offset: job.Multiple - 1 + job.Offset})
	}
	for stride := maxPadding; stride > 1; stride /= 2 {
		dimensions = lists.AddNew(dimensions, countBlocks(stride))
	}
	for stride := 2; stride <= maxPadding; stride *= 2 {
		dimensions = append(dimensions, dimension{Stride: stride})
	}
	return dimensions
}

// listProducts returns the shapes that some dimensions make, without their bytes. Those with fewer come first.
func listProducts(dimensions []dimension) (shapes []product) {
	choices := [][]dimension{nil}
	for _, d := range dimensions {
		choices = append(choices, []dimension{d})
		if d.Stride >= jumps.SmallestStep && d == countBlocks(d.Stride) {
			d.IsFiller = true
			choices = append(choices, []dimension{d})
		}
	}
	for _, first := range dimensions {
		for _, last := range dimensions {
			choices = append(choices, []dimension{first, last})
		}
	}
	for _, choice := range choices {
		for power := range mostBatchPower + 1 {
			shapes = append(shapes, product{BatchPower: power, Dimensions: choice})
		}
	}
	return shapes
}

// passThrough returns the product of this shape that has the first of some samples, and reports whether there is one.
// If another sample differs in the last dimension, a constant is added to that so that it has both, as for a window or
// a class token.
func (p product) passThrough(s samples) (product, bool) {
	first := s.cells[0]
	bytes := float64(s.sizes[0]) / p.countElements(first)
	other := -1
	last := len(p.Dimensions) - 1
	if last >= 0 {
		d := p.Dimensions[last]
		other = slices.IndexFunc(s.cells, func(c cell) bool { return d.at(c.seqLen) != d.at(first.seqLen) })
	}
	added := 0.0
	if other >= 0 {
		rest := product{BatchPower: p.BatchPower, Dimensions: p.Dimensions[:last]}
		perRow := func(i int) float64 { return float64(s.sizes[i]) / rest.countElements(s.cells[i]) }
		rows := func(i int) float64 { return float64(p.Dimensions[last].at(s.cells[i].seqLen)) }
		bytes = (perRow(other) - perRow(0)) / (rows(other) - rows(0))
		added = perRow(0)/bytes - rows(0)
	}
	if bytes < 1 || bytes != math.Floor(bytes) || math.Abs(added) > maxPadding {
		return p, false
	}
	if added != 0 && !p.Dimensions[last].IsFiller {
		p.Dimensions = slices.Clone(p.Dimensions)
		p.Dimensions[last].Offset += int(added) * p.Dimensions[last].Stride
	}
	p.Bytes = int64(bytes)
	return p, true
}
