package family

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// sides is the model of a job whose memory jumps, for the sizes within the span of its recordings.
type sides struct {
	jumps.Map
	// models has one for each side.
	models []*Family
	fixed  fixedTensors
	// roundsUp is only kept for the models that releases up to 0.15.0 have stored. Nothing reads it.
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
				peaks[side] = findPeakBytes(program)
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
		return s.bound(side, c)
	}
	return func(yield func(*Program, error) bool) {
		// The end of a step has the largest tensors, but a shorter input may split the segments less favourably.
		for _, length := range lists.AddNew(nil, s.standIn(side, c).seqLen, c.seqLen) {
			for program, err := range s.models[side].sharedScenarios(length, c.batch, 0) {
				if !yield(program, err) {
					return
				}
			}
		}
	}
}

// standIn returns the cell that the model of a side is asked about. If that model does not know the job's padding, a
// cell gets what the end of its step needs.
func (s *sides) standIn(side int, c cell) cell {
	model := s.models[side]
	domain, err := model.Domain(c.seqLen, c.batch, 0)
	wasRecorded := slices.Contains(s.Sides[side], c.size())
	if err == nil && !wasRecorded && !model.hasFormulaWith(s.Padding) {
		c.seqLen = min(s.Padding.EndOfStep(c.seqLen), domain.SeqLenTo)
	}
	return c
}

// hasFormulaWith reports whether the model of a side knows which tensors a padding applies to. It cannot if the side
// has too few recordings, or has them only at the ends of steps.
func (f *Family) hasFormulaWith(job jumps.Padding) bool {
	isPadded := func(size polynomial) bool {
		r := size.irregular
		isProduct := r != nil && r.product != nil
		return size.padding.Job == job || (isProduct && r.product.stepsWith(job))
	}
	return slices.ContainsFunc(f.listRecordedPieces(), func(p *piece) bool {
		return slices.ContainsFunc(p.sizes, isPadded)
	})
}

// bound yields upper bounds for a side whose recordings do not show how it grows. It scales up the nearest of them.
// That one may lack tensors which others have, so it does the same with the nearest size that the side's model covers.
func (s *sides) bound(side int, c cell) iter.Seq2[*Program, error] {
	starts := []cell{s.findNearestRecorded(side, c)}
	box := spanOf(lists.Map(s.Sides[side], cellOf))
	edge := cell{
		seqLen: min(max(c.seqLen, box.SeqLenFrom), box.SeqLenTo),
		batch:  min(max(c.batch, box.BatchFrom), box.BatchTo),
	}
	if edge != starts[0] && s.reaches(side, edge) {
		starts = append(starts, edge)
	}
	return func(yield func(*Program, error) bool) {
		for _, from := range starts {
			for program, err := range s.models[side].Scenarios(from.seqLen, from.batch, 0) {
				if err == nil {
					program = s.scaleUp(program, s.findFactor(from, c))
				}
				if !yield(program, err) {
					return
				}
			}
		}
	}
}

// findNearestRecorded returns the recorded size of a side that gives the lowest bound for a cell.
func (s *sides) findNearestRecorded(side int, c cell) cell {
	reach := func(from cell) float64 {
		return monomial{2, 1}.value(cell{seqLen: max(from.seqLen, c.seqLen), batch: max(from.batch, c.batch)})
	}
	return slices.MinFunc(lists.Map(s.Sides[side], cellOf), func(a, b cell) int {
		return cmp.Or(cmp.Compare(reach(a), reach(b)), cmp.Compare(s.findFactor(a, c), s.findFactor(b, c)))
	})
}

// findFactor returns how much a tensor may grow between two cells: with the batch size and with the square of the
// length. None shrinks.
func (s *sides) findFactor(from, to cell) float64 {
	padded := float64(s.Padding.Apply(to.seqLen)) / float64(s.Padding.Apply(from.seqLen))
	longer := max(1, padded, float64(to.seqLen)/float64(from.seqLen))
	return longer * longer * max(1, float64(to.batch)/float64(from.batch))
}

// scaleUp multiplies the sizes of all tensors that are not fixed.
func (s *sides) scaleUp(program *Program, factor float64) *Program {
	run := specimen{streams: caching.LanesOf(program), places: caching.PlacesOf(program)}
	run.steps, run.sizes = caching.ShapeOf(program)
	for i, grows := range s.fixed.listGrowing(run.sizes) {
		if grows {
			run.sizes[i] = scaleSize(run.sizes[i], factor)
		}
	}
	return run.rebuild()
}

func scaleSize(size int64, factor float64) int64 {
	return int64(min(math.Ceil(float64(size)*factor), caching.AddressEnd))
}

// guessesAt returns the guesses of all sides that a cell may be on.
func (s *sides) guessesAt(c cell) Guesses {
	first, last := s.SidesAt(c.size())
	all := Guesses{KnowsSteps: true}
	for side := first; side <= last; side++ {
		g := s.models[side].GuessesAt(s.standIn(side, c).seqLen, c.batch)
		all = Guesses{
			Ending:         all.Ending || g.Ending,
			Round:          all.Round || g.Round,
			LargestTensor:  max(all.LargestTensor, g.LargestTensor),
			Doubt:          max(all.Doubt, g.Doubt),
			WideDoubt:      max(all.WideDoubt, g.WideDoubt),
			WorkspaceDoubt: max(all.WorkspaceDoubt, g.WorkspaceDoubt),
			KnowsSteps:     all.KnowsSteps && g.KnowsSteps,
			Scaled:         all.Scaled || !s.reaches(side, c),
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
