package memorymodel

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Likeliest returns the allocations that a run of this size most likely makes. It extrapolates to inputs larger than
// the model covers, as the methods Highest and Passes do.
func (m Model) Likeliest(s Size) (*allocator.Program, error) {
	return m.Family.Likeliest(s.SeqLen, s.Batch, s.Chunk)
}

// Trace returns the allocator trace that a run of this size most likely produces with default allocator settings.
func (m Model) Trace(s Size) ([]allocator.Event, error) {
	return m.Family.Trace(s.SeqLen, s.Batch, s.Chunk)
}

// Highest returns the memory limit that this input size needs in the worst of its possible allocation sequences.
func (m Model) Highest(s Size, o allocator.SweepOptions) (proto.Bytes, error) {
	_, boundary, err := m.Family.FindWorst(s.SeqLen, s.Batch, s.Chunk, o)
	return proto.Bytes(boundary), err
}

// Certainty says which of a run's possible allocation sequences must fit: the likeliest, all, or at least one.
type Certainty int

// The values of Certainty. A scenario is one possible sequence of a run's allocations.
const (
	LikeliestScenario Certainty = iota
	EveryScenario
	AnyScenario
)

// Passes reports whether a run of this size fits under each of the given allocator limits, which must be in ascending
// order. Only Settings and Stop of the options are used.
func (m Model) Passes(s Size, caps []proto.Bytes, c Certainty, o allocator.SweepOptions) (bool, error) {
	for program, err := range m.Family.Scenarios(s.SeqLen, s.Batch, s.Chunk) {
		switch {
		case o.Stop != nil && o.Stop():
			return false, allocator.ErrStopped
		case errors.Is(err, allocator.ErrOutOfDomain): // the tensor sizes overflow
			return false, nil
		case err != nil:
			return false, err
		}
		var r allocator.ReplayResult
		for _, limit := range caps {
			// A run that never makes the allocator retry passes under any larger cap too.
			if r = program.Replay(o.Settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: max(1, int64(limit))}}); r.OOM || r.Retries == 0 {
				break
			}
		}
		if c == LikeliestScenario || r.OOM == (c == EveryScenario) {
			return !r.OOM, nil
		}
	}
	return c == EveryScenario, nil
}

// Events counts the allocations and frees in all possible runs of this size, to estimate the cost of simulating them.
// A replay skips the layers and steps that only repeat earlier ones. With skipRepeats, those count an eighth.
func (m Model) Events(s Size, skipRepeats bool) (n int) {
	uncapped := allocator.SweepOptions{Settings: allocator.Settings{Ties: m.Family.TieRules()}, Floor: math.MaxInt64 / 2, OneLayout: true}
	for program, err := range m.Family.Scenarios(s.SeqLen, s.Batch, s.Chunk) {
		switch {
		case err != nil:
		case skipRepeats:
			r, _ := program.Sweep(uncapped)
			n += max(r.Steps, program.Events()/8, 1)
		default:
			n += program.Events()
		}
	}
	return n
}

// Growth returns the bytes that are live at the peak of a run of this size and do not grow with the input, such as
// weights and optimizer state. degree is the highest power of the length in any tensor, or 0 if that is unknown.
func (m Model) Growth(s Size) (fixed proto.Bytes, degree int, err error) {
	bytes, degree, err := m.Family.Growth(s.SeqLen, s.Batch, s.Chunk)
	return proto.Bytes(bytes), degree, err
}

// Gap is the range of input sizes between two recorded runs that are adjacent when sorted by length times batch size.
type Gap struct{ From, To Size }

// Middle returns an input size halfway through the gap. It prefers an odd length, since round lengths hide padding.
func (g Gap) Middle() Size {
	mean := func(a, b int) float64 { return math.Sqrt(float64(a) * float64(b)) }
	batch := math.Round(mean(g.From.Batch, g.To.Batch))
	length := int(math.Round(mean(g.From.SeqLen*g.From.Batch, g.To.SeqLen*g.To.Batch)/batch)) | 1
	return Size{min(max(length, min(g.From.SeqLen, g.To.SeqLen)), max(g.From.SeqLen, g.To.SeqLen)), int(batch), g.From.Chunk}
}

// Gaps returns the ranges between recorded input sizes in which the model is unsure of the job's allocations. The range
// whose predicted peak memory is the most uncertain comes first. An exact model has no gaps.
func (m Model) Gaps() (gaps []Gap) {
	var recorded []Size
	for _, d := range m.Family.Domains() {
		for length, batch := range d.Recorded() {
			recorded = append(recorded, Size{length, batch, d.Chunk})
		}
	}
	slices.SortFunc(recorded, func(a, b Size) int {
		return cmp.Or(a.Chunk-b.Chunk, a.SeqLen*a.Batch-b.SeqLen*b.Batch, a.SeqLen-b.SeqLen)
	})
	recorded = slices.Compact(recorded)
	spread := map[Gap]float64{}
	for i := 1; i < len(recorded); i++ {
		gap := Gap{recorded[i-1], recorded[i]}
		s := gap.Middle()
		var peaks []int64
		for program, err := range m.Family.Scenarios(s.SeqLen, s.Batch, s.Chunk) {
			if err == nil {
				r := program.Replay(allocator.Settings{Ties: m.Family.TieRules()}, allocator.ReplayOptions{})
				peaks = append(peaks, r.PeakAllocated+r.PeakReserved)
			}
		}
		if len(peaks) > 1 && gap.From.Chunk == gap.To.Chunk && !slices.Contains(recorded, s) {
			gaps, spread[gap] = append(gaps, gap), float64(slices.Max(peaks))/float64(slices.Min(peaks))
		}
	}
	slices.SortStableFunc(gaps, func(a, b Gap) int { return cmp.Compare(spread[b], spread[a]) })
	return gaps
}
