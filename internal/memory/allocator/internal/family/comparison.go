package family

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// mostPaddedTensors is for how many different tensors, the largest first, a padding is looked for.
const mostPaddedTensors = 8

// largestWorkspace is what PyTorch gives cuBLAS on Hopper and later cards.
const largestWorkspace = 32 << 20

// comparison lays recordings over each other, to see whether the tensors at their peaks are the same.
type comparison struct {
	runs map[jumps.Size]*runAtPeak
	// peaks are sorted by compareWork.
	peaks []jumps.Run
	// padding is the job's, once it is known.
	padding jumps.Padding
	stop    func() bool
}

// runAtPeak is a recording with the blocks that are alive at its peak.
type runAtPeak struct {
	specimen
	peak int64
	// live has the steps that allocate those blocks.
	live []int
	// matched has their sizes in each run that has been laid over this one, or 0 where that lacks them.
	matched map[jumps.Size][]int64
}

func newComparison(runs []specimen, stop func() bool) (*comparison, error) {
	c := &comparison{runs: map[jumps.Size]*runAtPeak{}, stop: stop}
	for _, r := range runs {
		sortFrees(r.steps)
		run, err := findPeak(r)
		if err != nil {
			return nil, err
		}
		c.runs[r.size()] = run
		c.peaks = append(c.peaks, jumps.Run{Size: r.size(), Peak: run.peak})
	}
	return c, nil
}

func findPeak(r specimen) (*runAtPeak, error) {
	freed, err := findFrees(r.steps)
	if err != nil {
		return nil, err
	}
	run := &runAtPeak{specimen: r, matched: map[jumps.Size][]int64{}}
	released := make([]int64, len(r.steps)+1)
	var held int64
	peakStep := 0
	for i, s := range r.steps {
		held -= released[i]
		if s.Kind != caching.OpAlloc {
			continue
		}
		held += r.sizes[i]
		released[freed[i]] += r.sizes[i]
		if held > run.peak {
			run.peak = held
			peakStep = i
		}
	}
	for i, size := range r.sizes[:peakStep+1] {
		if size > 0 && int(freed[i]) > peakStep {
			run.live = append(run.live, i)
		}
	}
	return run, nil
}

func (c *comparison) listSizes() (sizes []jumps.Size) {
	for _, r := range c.peaks {
		sizes = append(sizes, r.Size)
	}
	return sizes
}

// match returns the sizes that a run's live blocks have in another run. All are 0 if the two cannot be compared.
func (c *comparison) match(run *runAtPeak, size jumps.Size) []int64 {
	if known, isKnown := run.matched[size]; isKnown {
		return known
	}
	matched := make([]int64, len(run.live))
	run.matched[size] = matched
	if c.stop != nil && c.stop() {
		return matched
	}
	template := &piece{base: run.cell, steps: run.steps}
	e := &estimator{piece: template, template: run.specimen, monomials: basis(3, true)}
	e.tensors, _ = listTensors(run.steps, run.sizes) // findPeak has checked the steps
	if o, err := e.layOver(c.runs[size].specimen); err == nil {
		for i, step := range run.live {
			matched[i] = o.sizes[step]
		}
	}
	return matched
}

// liveTensors are blocks at a run's peak that have the same size in each of some runs.
type liveTensors struct {
	samples
	// count is their number, and bytes what they hold together at that peak.
	count, bytes int64
	// isMissing says that one of the runs lacks them, as it would on the other side of a jump.
	isMissing bool
}

// listLive returns the blocks at the peak of one run with their sizes in some others, those that hold most first.
func (c *comparison) listLive(size jumps.Size, others []jumps.Size) (tensors []liveTensors) {
	run := c.runs[size]
	all := append(slices.Clone(others), size)
	slices.SortFunc(all, func(a, b jumps.Size) int { return compareWork(c.runs[a].specimen, c.runs[b].specimen) })
	var pts points
	var rooms []int64
	for _, other := range slices.Compact(all) {
		matched := c.match(run, other)
		pts.cells = append(pts.cells, cellOf(other))
		pts.sizes = append(pts.sizes, matched)
		rooms = append(rooms, c.runs[other].findRoomBeside(matched))
	}
	indexes := map[string]int{}
	var key []byte
	for i, step := range run.live {
		key = key[:0]
		for _, sizes := range pts.sizes {
			key = binary.AppendVarint(key, sizes[i])
		}
		if _, isListed := indexes[string(key)]; !isListed {
			indexes[string(key)] = len(tensors)
			s := pts.samplesAt(i)
			isMissing := s.endsWithin(pts.cells) || s.lacksRoomIn(pts.cells, rooms)
			tensors = append(tensors, liveTensors{samples: s, isMissing: isMissing})
		}
		same := &tensors[indexes[string(key)]]
		same.count++
		same.bytes += run.sizes[step]
	}
	slices.SortStableFunc(tensors, func(a, b liveTensors) int { return cmp.Compare(b.bytes, a.bytes) })
	return tensors
}

// endsWithin reports whether one of some cells has no sample, and does not lie between two that have. A job seldom
// switches there and back, so a tensor that seems to be missing between them has mostly failed to be matched.
func (s samples) endsWithin(cells []cell) bool {
	return slices.ContainsFunc(cells, func(c cell) bool {
		isBelow := func(other cell) bool { return other.size().IsAtMost(c.size()) }
		isAbove := func(other cell) bool { return c.size().IsAtMost(other.size()) }
		return !slices.ContainsFunc(s.cells, isBelow) || !slices.ContainsFunc(s.cells, isAbove)
	})
}

// lacksRoomIn reports whether one of some cells has no sample, and no room at its peak for that of a smaller cell. Then
// the tensor has not merely failed to be matched. rooms has an entry for each cell.
func (s samples) lacksRoomIn(cells []cell, rooms []int64) bool {
	for i, c := range cells {
		if slices.Contains(s.cells, c) {
			continue
		}
		for k, smaller := range s.cells {
			if smaller.size().IsAtMost(c.size()) && s.sizes[k] > rooms[i] {
				return true
			}
		}
	}
	return false
}

// findRoomBeside returns by how much the run's peak exceeds some blocks.
func (r *runAtPeak) findRoomBeside(blocks []int64) int64 {
	room := r.peak
	for _, size := range blocks {
		room -= size
	}
	return max(room, 0)
}

// mayBeWorkspace reports whether the samples may be cuBLAS's workspace, which newer releases of torch allocate for each
// operation. It is at the peak of some runs and not of others.
func (s samples) mayBeWorkspace() bool {
	return slices.Max(s.sizes) == slices.Min(s.sizes) && s.sizes[0] <= largestWorkspace
}

// findUnexplained is jumps.Job.Unexplained. A tensor that is near a formula counts with its distance from it.
func (c *comparison) findUnexplained(size jumps.Size, others []jumps.Size) (bytes int64) {
	var irregular []sizeFit
	var amounts []int64
	for _, t := range c.listLive(size, others) {
		if t.count == 1 && t.mayBeWorkspace() {
			continue
		}
		if t.isMissing {
			bytes += t.bytes
			continue
		}
		if _, isPadded := t.fitWithPadding(c.padding); isPadded || t.isExact() || t.levelsOff() {
			continue
		}
		_, scatter := t.fitMonomial(basis(3, true))
		irregular = append(irregular, sizeFit{samples: t.samples, quality: fitGuessed})
		amounts = append(amounts, t.bytes-int64(float64(t.bytes)/scatter))
	}
	// Strides explain the steps of pictures. Along a single axis, some stride would also fit a few buckets by chance.
	for i, shape := range fitStrided(irregular, nil) {
		if shape == nil || shape.Terms[0].Sides == 1 {
			bytes += amounts[i]
		}
	}
	return bytes
}

// isExact reports whether the samples follow a polynomial in the length and the batch size.
func (s samples) isExact() bool {
	_, quality := s.fitFormula(basis(3, true))
	return quality == fitExact
}

// levelsOff reports whether the samples grow in proportion until they reach a limit, as the buffers of reductions and
// embeddings do. That is a bend, and no jump.
func (s samples) levelsOff() bool {
	limit := slices.Max(s.sizes)
	var below samples
	for i, size := range s.sizes {
		if size < limit {
			below.cells = append(below.cells, s.cells[i])
			below.sizes = append(below.sizes, size)
		}
	}
	if len(countEqual(below.sizes)) < 2 || len(s.sizes)-len(below.sizes) < 2 {
		return false
	}
	growth, scatter := below.fitMonomial(basis(3, true))
	for i, c := range s.cells {
		if size, _ := growth.at(c); s.sizes[i] == limit && size < limit {
			return false
		}
	}
	return scatter <= closeEnough
}

// explains reports whether some runs explain the peaks of the first, the last and the highest of them. The last has the
// most tokens, but may be too short for a jump. What they leave open must be less than a share of the smallest jump
// that counts.
func (c *comparison) explains(sizes []jumps.Size, share float64) bool {
	explainsPeak := func(size jumps.Size) bool {
		return float64(c.findUnexplained(size, sizes)) < share*float64(jumps.Least(c.runs[size].peak))
	}
	last := sizes[len(sizes)-1]
	if !explainsPeak(sizes[0]) || !explainsPeak(last) {
		return false
	}
	highest := slices.MaxFunc(sizes, func(a, b jumps.Size) int { return cmp.Compare(c.runs[a].peak, c.runs[b].peak) })
	return highest == last || explainsPeak(highest)
}

// findPadding returns the padding that explains most of the largest run's peak. It is zero unless its steps are high
// enough to count as jumps in some run.
func (c *comparison) findPadding() (best jumps.Padding) {
	sizes := c.listSizes()
	largest := sizes[len(sizes)-1]
	tensors := slices.DeleteFunc(c.listLive(largest, sizes), func(t liveTensors) bool { return t.isExact() })
	tensors = tensors[:min(len(tensors), mostPaddedTensors)]
	var mostBytes int64
	for _, p := range jumps.ListPaddings(c.peaks) {
		padded := selectPadded(tensors, p)
		bytes := int64(padded.sumAt(largest))
		if bytes > mostBytes && jumps.HasHighStep(p, c.peaks, padded.sumAt) {
			best = p
			mostBytes = bytes
		}
	}
	return best
}

// paddedTensors has some formulas, each with the number of tensors that follow it.
type paddedTensors struct {
	formulas []polynomial
	counts   []int64
}

// selectPadded returns those of some tensors that follow a padding.
func selectPadded(tensors []liveTensors, p jumps.Padding) (padded paddedTensors) {
	for _, t := range tensors {
		if formula, fits := t.fitWithPadding(p); fits {
			padded.formulas = append(padded.formulas, formula)
			padded.counts = append(padded.counts, t.count)
		}
	}
	return padded
}

func (p paddedTensors) sumAt(size jumps.Size) (bytes float64) {
	for i := range p.formulas {
		each, _ := p.formulas[i].at(cellOf(size)) // 0 if the tensor would be empty
		bytes += float64(p.counts[i] * each)
	}
	return bytes
}
