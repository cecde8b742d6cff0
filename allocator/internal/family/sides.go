package family

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
)

// sides is the model of a job whose memory jumps, for the sizes within the span of its recordings.
type sides struct {
	jumps.Map
	// models has one for each side.
	models []*Family
	fixed  fixedTensors
	// roundsUp says that no formula has the padding, which shows only in the peaks.
	roundsUp bool
}

// fixedTensors says which allocations are the same in all recordings.
type fixedTensors struct {
	// Loading is how many allocations all recordings begin with.
	Loading int `json:"loading"`
	// Sizes are those that all recordings have equally often, sorted.
	Sizes []int64 `json:"sizes"`
}

// listGrowing says for each of a run's steps whether it allocates a tensor that depends on the input.
func (f fixedTensors) listGrowing(sizes []int64) []bool {
	grows := make([]bool, len(sizes))
	allocations := 0
	for i, size := range sizes {
		if size == 0 {
			continue
		}
		allocations++
		_, isFixed := slices.BinarySearch(f.Sizes, size)
		grows[i] = allocations > f.Loading && !isFixed
	}
	return grows
}

// Jumps returns what WithJumps has found.
func (f *Family) Jumps() jumps.Map {
	if f.sides == nil {
		return jumps.Map{}
	}
	return f.sides.Map
}

func (c cell) size() jumps.Size { return jumps.Size{SeqLen: c.seqLen, Batch: c.batch} }

func cellOf(size jumps.Size) cell { return cell{seqLen: size.SeqLen, batch: size.Batch} }

func (s *sides) covers(c cell) bool {
	return s != nil && c.chunk == 0 && s.Span().Contains(c.seqLen, c.batch)
}

func (s *sides) domain() Domain {
	var cells []cell
	for _, size := range s.Recorded() {
		cells = append(cells, cellOf(size))
	}
	return estimatedDomain(spanOf(cells))
}

// withOutliers passes those of a family on to the models of its sides.
func (s *sides) withOutliers(sizes [][2]int) *sides {
	if s == nil {
		return nil
	}
	out := *s
	out.models = nil
	for _, model := range s.models {
		out.models = append(out.models, model.WithOutliers(sizes))
	}
	return &out
}

// scenarios yields those of each side that a cell may be on. The side with the most tensors comes first, because a
// quick search may stop at the first scenario.
func (s *sides) scenarios(c cell) iter.Seq2[*Program, error] {
	return func(yield func(*Program, error) bool) {
		for _, side := range s.rank(c) {
			for program, err := range s.scenariosOf(side, c) {
				if !yield(program, err) {
					return
				}
			}
		}
	}
}

// rank returns the sides that a cell may be on, the one with the highest peak first.
func (s *sides) rank(c cell) (ranked []int) {
	first, last := s.SidesAt(c.size())
	if first == last {
		return []int{first}
	}
	peaks := map[int]int64{}
	for side := first; side <= last; side++ {
		ranked = append(ranked, side)
		for program, err := range s.scenariosOf(side, c) {
			if err == nil {
				peaks[side] = caching.InspectPeak(program, func(int) bool { return true }).Bytes
			}
			break
		}
	}
	slices.SortStableFunc(ranked, func(a, b int) int { return cmp.Compare(peaks[b], peaks[a]) })
	return ranked
}

// reaches reports whether the model of a side covers a cell.
func (s *sides) reaches(side int, c cell) bool {
	_, err := s.models[side].Domain(c.seqLen, c.batch, 0)
	return err == nil
}

func (s *sides) scenariosOf(side int, c cell) iter.Seq2[*Program, error] {
	if !s.reaches(side, c) {
		return func(yield func(*Program, error) bool) { yield(s.scaleUp(side, c)) }
	}
	model := s.models[side]
	hasFormulas := !s.roundsUp && (len(model.variants) == 0 || model.variants[0].scalable == 0)
	if !hasFormulas && !slices.Contains(s.Sides[side], c.size()) { // it gets what the end of its step needs
		domain, _ := model.Domain(c.seqLen, c.batch, 0)
		c.seqLen = min(s.Padding.EndOfStep(c.seqLen), domain.SeqLenTo)
	}
	return model.sharedScenarios(c.seqLen, c.batch, 0)
}

// scaleUp returns an upper bound for a side whose recordings do not show how it grows. It takes the nearest of them,
// and lets all tensors that are not fixed grow with the batch size and with the square of the length. None shrinks.
func (s *sides) scaleUp(side int, c cell) (*Program, error) {
	reach := func(from jumps.Size) float64 {
		return monomial{2, 1}.value(cell{seqLen: max(from.SeqLen, c.seqLen), batch: max(from.Batch, c.batch)})
	}
	factor := func(from jumps.Size) float64 {
		padded := float64(s.Padding.Apply(c.seqLen)) / float64(s.Padding.Apply(from.SeqLen))
		longer := max(1, padded, float64(c.seqLen)/float64(from.SeqLen))
		return longer * longer * max(1, float64(c.batch)/float64(from.Batch))
	}
	nearest := slices.MinFunc(s.Sides[side], func(a, b jumps.Size) int {
		return cmp.Or(cmp.Compare(reach(a), reach(b)), cmp.Compare(factor(a), factor(b)))
	})
	recorded, err := s.models[side].Likeliest(nearest.SeqLen, nearest.Batch, 0)
	if err != nil {
		return nil, err
	}
	run := specimen{streams: caching.LanesOf(recorded), places: caching.PlacesOf(recorded)}
	run.steps, run.sizes = caching.ShapeOf(recorded)
	for i, grows := range s.fixed.listGrowing(run.sizes) {
		if grows {
			run.sizes[i] = int64(min(math.Ceil(float64(run.sizes[i])*factor(nearest)), caching.AddressEnd))
		}
	}
	return run.rebuild(), nil
}

// guessesAt returns the guesses of all sides that a cell may be on.
func (s *sides) guessesAt(c cell) Guesses {
	first, last := s.SidesAt(c.size())
	all := Guesses{KnowsSteps: true}
	for side := first; side <= last; side++ {
		g := s.models[side].GuessesAt(c.seqLen, c.batch)
		all = Guesses{
			Ending:        all.Ending || g.Ending,
			Round:         all.Round || g.Round,
			LargestTensor: max(all.LargestTensor, g.LargestTensor),
			KnowsSteps:    all.KnowsSteps && g.KnowsSteps,
			Scaled:        all.Scaled || !s.reaches(side, c),
		}
	}
	return all
}

// inspect returns the peak of a program. A tensor that changes only at a jump counts as growing.
func (s *sides) inspect(program *Program) caching.Peak {
	_, sizes := caching.ShapeOf(program)
	grows := s.fixed.listGrowing(sizes)
	return caching.InspectPeak(program, func(i int) bool { return grows[i] })
}
