package family

import (
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

const (
	// maxStride is the largest product of strides that is looked for. Speech models reach 320.
	maxStride = 512
	// maxShrink bounds how many positions unpadded convolutions may cut off a feature map.
	maxShrink = 64
	// fewestSides is how many different sides confirm a shape. Three are needed to find it.
	fewestSides = 5
	// mostShapes bounds the shapes of one variant, since every pair of them is tried for a workspace.
	mostShapes = 48
	// alignmentBytes is how far a workspace may lie below its formula, because its parts are aligned.
	alignmentBytes = 1024
)

// featureMap is the shape of the output of convolutions and pooling. Each makes floor((L + 2p - k) / s) + 1 of a
// side L, and any chain of them comes to floor((L + Offset) / Stride).
type featureMap struct {
	Stride int `json:"stride"`
	Offset int `json:"offset"`
	// Sides is 1 for sound, 2 for square pictures and 3 for cubes.
	Sides int `json:"sides"`
}

func (m featureMap) side(seqLen int) int { return max(1, (seqLen+m.Offset)/m.Stride) }

// positions returns the positions of a whole batch.
func (m featureMap) positions(c cell) float64 {
	return monomial{m.Sides, 1}.value(cell{seqLen: m.side(c.seqLen), batch: c.batch})
}

// strided is a size made of feature maps. A tensor has one. A convolution's workspace may hold its input, its
// output and a constant for its filter.
type strided struct {
	Constant int64         `json:"constant,omitempty"`
	Terms    []stridedTerm `json:"terms"`
}

type stridedTerm struct {
	featureMap
	Bytes int64 `json:"bytes"` // for each position
}

func (s *strided) at(c cell) int64 {
	sum := float64(s.Constant)
	for _, t := range s.Terms {
		sum += float64(float64(t.Bytes) * t.positions(c))
	}
	return int64(min(sum, caching.AddressEnd))
}

func (s *strided) isValid() bool {
	return s.Constant >= 0 && len(s.Terms) > 0 && len(s.Terms) <= 2 && !slices.ContainsFunc(s.Terms, func(t stridedTerm) bool {
		return t.Bytes < 1 || t.Stride < 1 || t.Stride > maxStride || t.Sides < 1 || t.Sides > 3 ||
			t.Offset < -maxShrink*maxStride || t.Offset > (maxShrink+1)*maxStride
	})
}

// fitStrided returns a formula for each size that is made of feature maps, and nil for the others. known are
// those of the job's other tensors.
func fitStrided(fits []sizeFit, known []featureMap) []*strided {
	found, options := make([]*strided, len(fits)), make([][]shapeRange, len(fits))
	var tensors []int
	for i, f := range fits {
		if options[i] = f.listShapes(); len(options[i]) > 0 {
			tensors = append(tensors, i)
		}
	}
	// Short strides go first, since a few samples settle them.
	slices.SortStableFunc(tensors, func(a, b int) int { return options[a][0].Stride - options[b][0].Stride })
	shapes := slices.Clone(known)
	for _, i := range tensors {
		m := chooseShape(options[i], shapes)
		if found[i] = fits[i].scaleShape(m); len(shapes) < mostShapes && !slices.Contains(shapes, m) {
			shapes = append(shapes, m)
		}
	}
	for i, f := range fits {
		if found[i] == nil && f.quality != fitExact {
			found[i] = f.fitWorkspace(shapes)
		}
	}
	return found
}

// shapeRange is a feature map that fits a tensor's samples, as it does with any smaller offset down to leastOffset.
type shapeRange struct {
	featureMap
	leastOffset int
}

// chooseShape settles what the samples leave open. A layer's side steps up only where that of its input does, so the
// best shape follows from the longest known stride. After that come the strides at which "same" padding or whole
// patches fit, and then the longer ones. The offset is as large as it can be, which errs towards more memory.
func chooseShape(options []shapeRange, known []featureMap) (best featureMap) {
	bestRank := 0
	for _, o := range options {
		for _, input := range append(slices.Clip(known), featureMap{Stride: 1}) {
			m, rank := o.featureMap, 2*input.Stride
			if o.leastOffset <= 0 && o.Offset >= 0 || o.leastOffset < o.Stride && o.Offset >= o.Stride-1 {
				rank++
			}
			m.Offset -= ((m.Offset-input.Offset)%input.Stride + input.Stride) % input.Stride
			if m.Stride%input.Stride == 0 && m.Offset >= o.leastOffset && rank > bestRank {
				best, bestRank = m, rank
			}
		}
	}
	return best
}

// listShapes returns all shapes that a tensor with these samples may have, the longest stride first.
func (s samples) listShapes() (shapes []shapeRange) {
	if s.countPerInput() < fewestSides {
		return nil
	}
	perInput := map[int]float64{}
	for i, c := range s.cells {
		perInput[c.seqLen] = float64(s.sizes[i] / int64(c.batch))
	}
	lengths := slices.Sorted(maps.Keys(perInput))
	first, last := lengths[0], lengths[len(lengths)-1]
	for sides := 1; sides <= 3; sides++ {
		growth := func(length int) float64 { return math.Pow(perInput[length]/perInput[first], 1/float64(sides)) }
		rise := growth(last) - 1
		for stride := min(maxStride, last-first); stride > 0; stride-- {
			for _, steps := range []int{(last - first) / stride, (last-first)/stride + 1} {
				side := float64(steps) / rise // at the first length
				if isWhole := math.Abs(side-math.Round(side)) < 1e-4; !isWhole || side < 0.5 || math.Abs(side-float64(first/stride)) > maxShrink {
					continue
				}
				r := shapeRange{featureMap{stride, math.MaxInt, sides}, math.MinInt}
				for _, length := range lengths {
					offset := int(math.Round(side*growth(length)))*stride - length
					r.leastOffset, r.Offset = max(r.leastOffset, offset), min(r.Offset, offset+stride-1)
				}
				if least, most := s.findRests(s.scaleShape(r.featureMap)); r.leastOffset <= r.Offset && least == 0 && most == 0 {
					shapes = append(shapes, r)
				}
			}
		}
	}
	slices.SortStableFunc(shapes, func(a, b shapeRange) int { return b.Stride - a.Stride })
	return shapes
}

// scaleShape returns the tensor of a shape that has the size of the first sample.
func (s samples) scaleShape(m featureMap) *strided {
	return &strided{Terms: []stridedTerm{{m, int64(float64(s.sizes[0]) / m.positions(s.cells[0]))}}}
}

// countPerInput returns how many different sizes the samples have for one input of their batch.
func (s samples) countPerInput() int {
	sizes := map[int64]bool{}
	for i, c := range s.cells {
		sizes[s.sizes[i]/int64(c.batch)] = true
	}
	return len(sizes)
}

// findRests returns the least and the most by which the samples exceed a formula.
func (s samples) findRests(f *strided) (least, most int64) {
	least, most = math.MaxInt64, math.MinInt64
	for i, c := range s.cells {
		rest := s.sizes[i] - f.at(c)
		least, most = min(least, rest), max(most, rest)
	}
	return least, most
}

// fitWorkspace finds a constant plus one or two of the job's feature maps, by least squares.
func (s samples) fitWorkspace(shapes []featureMap) *strided {
	if s.countPerInput() <= fewestSides {
		return nil
	}
	rise := func(m featureMap, i int) float64 { return m.positions(s.cells[i]) - m.positions(s.cells[0]) }
	for apart := range shapes { // single shapes first, then those of neighbouring layers
		for k, a := range shapes[apart:] {
			b := shapes[k]
			var aa, ab, bb, ay, by float64
			for i := range s.cells {
				u, v, y := rise(a, i), rise(b, i), float64(s.sizes[i]-s.sizes[0])
				aa, ab, bb, ay, by = aa+u*u, ab+u*v, bb+v*v, ay+u*y, by+v*y
			}
			term := func(m featureMap, bytes float64) stridedTerm {
				if math.IsNaN(bytes) || bytes < 0 || bytes >= caching.AddressEnd {
					bytes = 0
				}
				return stridedTerm{m, int64(math.Round(bytes))}
			}
			found := &strided{Terms: []stridedTerm{term(a, ay/aa)}}
			if determinant := aa*bb - ab*ab; apart > 0 {
				found.Terms = []stridedTerm{term(a, (ay*bb-by*ab)/determinant), term(b, (by*aa-ay*ab)/determinant)}
			}
			least, most := s.findRests(found)
			if found.Constant = most; found.isValid() && most-least <= min(alignmentBytes, slices.Min(s.sizes)/alignmentBytes) {
				return found
			}
		}
	}
	return nil
}
