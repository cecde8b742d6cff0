package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// A model with variants reproduces its recordings, so those say nothing about it as they are. This file leaves out each
// in turn: its variant is chosen by the others, and its guessed tensors are guessed from theirs. The formulas stay,
// since each has more samples than it needs.

// fewestForeseen is how many recordings must lie between others, to test a model.
const fewestForeseen = 6

// Foresight says how well a model has predicted each of its recordings from the others. The zero value says nothing.
type Foresight struct {
	// Peaks says that a scenario had about the peak of each run's tensors; see tolerance.Rough.
	Peaks bool `json:"peaks,omitempty"`
	// Boundaries says that besides, one scenario had the very peak, and one was enough for the run's boundary. It takes
	// both, since wrong tensors can add up to the right peak.
	Boundaries bool `json:"boundaries,omitempty"`
	// MostBoundaries is Boundaries for all runs but one, which may have done what no other has.
	MostBoundaries bool `json:"most_boundaries,omitempty"`
	// Falls says that the model also knows where the peak falls: a rule gives each size its variant, and no tensor that
	// could make a fall is guessed.
	Falls bool `json:"falls,omitempty"`
}

// And returns what holds for two models.
func (s Foresight) And(other Foresight) Foresight {
	return Foresight{
		Peaks:          s.Peaks && other.Peaks,
		Boundaries:     s.Boundaries && other.Boundaries,
		MostBoundaries: s.MostBoundaries && other.MostBoundaries,
		Falls:          s.Falls && other.Falls,
	}
}

// Foresight returns what WithJumps has found. It is zero for any other family.
func (f *Family) Foresight() Foresight { return f.foresight }

// listModels returns those that answer between the recordings.
func (f *Family) listModels() []*Family {
	if f.sides != nil {
		return f.sides.models
	}
	return []*Family{f}
}

// findForesight takes the runs that the family was built from.
func (f *Family) findForesight(runs []specimen, rough slack, stop func() bool) Foresight {
	found := Foresight{Peaks: true, Falls: true}
	options := SweepOptions{Settings: Settings{Ties: f.ties}, Stop: stop}
	var tested, missed int
	for _, model := range f.listModels() {
		if !model.hasFormulas() {
			return Foresight{}
		}
		found.Falls = found.Falls && model.knowsFalls()
		for _, run := range runs {
			others := model.listOthers(run.cell)
			if !model.owns(run.cell) || !surround(others, run.cell) {
				continue
			}
			scenarios := forecast(others, run.cell)
			recorded := run.rebuild()
			if !coverPeak(scenarios, findPeakBytes(recorded), rough) {
				return Foresight{}
			}
			if missed <= 1 && !coverBoundary(scenarios, recorded, options) {
				missed++
			}
			tested++
		}
	}
	if tested < fewestForeseen {
		return Foresight{}
	}
	found.Boundaries = missed == 0
	found.MostBoundaries = missed <= 1 && tested-missed >= fewestForeseen
	return found
}

// hasFormulas reports whether the family has variants that follow each tensor, and do not merely scale a recording.
func (f *Family) hasFormulas() bool {
	return len(f.variants) > 0 && f.variants[0].scalable == 0
}

func (f *Family) owns(c cell) bool {
	return slices.ContainsFunc(f.variants, func(v *piece) bool { return slices.Contains(v.own, c) })
}

// listOthers is listOwned without the recording of the cell itself.
func (f *Family) listOthers(c cell) []owned {
	return lists.Keep(f.listOwned(c), func(r owned) bool { return r.cell != c })
}

// surround reports whether some runs include a smaller and a larger one than a cell, and a shorter and a longer one.
func surround(runs []owned, c cell) bool {
	isBelow := func(r owned) bool { return r.seqLen < c.seqLen && r.batch <= c.batch }
	isAbove := func(r owned) bool { return r.seqLen > c.seqLen && r.batch >= c.batch }
	return slices.ContainsFunc(runs, isBelow) && slices.ContainsFunc(runs, isAbove)
}

// forecast returns the scenarios that other runs give a recorded cell. It returns none if one cannot be built.
func forecast(others []owned, c cell) (programs []*Program) {
	if len(others) == 0 {
		return nil
	}
	for _, v := range chooseVariants(others, c) {
		values := v.withoutSample(c).listSizes(c, 0)
		for _, sizes := range slices.CompactFunc(values[:], slices.Equal) {
			program, err := v.assemble(c, sizes)
			if err != nil {
				return nil
			}
			programs = append(programs, program)
		}
	}
	return programs
}

// withoutSample returns what listSizes needs of a variant, with no guess resting on the recording of a cell.
func (p *piece) withoutSample(c cell) *piece {
	out := &piece{domain: p.domain, base: p.base, sizes: slices.Clone(p.sizes)}
	for i, size := range p.sizes {
		if !size.irregular.isGuessed() {
			continue
		}
		if rest := size.irregular.keep(func(other cell, _ int64) bool { return other != c }); len(rest.cells) > 0 {
			out.sizes[i].irregular = newIrregular(rest)
		}
	}
	return out
}

// coverPeak returns Foresight.Peaks for one run.
func coverPeak(scenarios []*Program, peak int64, rough slack) bool {
	isNear := func(p *Program) bool { return distance(findPeakBytes(p), peak) <= rough(peak) }
	return slices.ContainsFunc(scenarios, isNear)
}

// coverBoundary returns Foresight.Boundaries for one run.
func coverBoundary(scenarios []*Program, run *Program, o SweepOptions) bool {
	peak := findPeakBytes(run)
	hasPeak := func(p *Program) bool { return distance(findPeakBytes(p), peak) <= peak/tolerance.Low }
	if !slices.ContainsFunc(scenarios, hasPeak) {
		return false
	}
	need, err := searchBoundary(run, o)
	least := need - need/tolerance.Low
	isEnough := func(p *Program) bool {
		boundary, err := searchBoundary(p, o)
		return err == nil && boundary >= least
	}
	return err == nil && slices.ContainsFunc(scenarios, isEnough)
}

func findPeakBytes(p *Program) int64 {
	return caching.InspectPeak(p, func(int) bool { return true }).Bytes
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// knowsFalls returns Foresight.Falls for one model.
func (f *Family) knowsFalls() bool {
	var runs []owned
	for _, v := range f.variants {
		for _, c := range v.own {
			runs = append(runs, owned{cell: c, variant: v})
		}
	}
	lacksRule := func(alike []owned) bool { return len(listRules(alike)) == 0 }
	byBatch := lists.Group(runs, func(r owned) bool { return r.batch == 1 })
	return !slices.ContainsFunc(byBatch, lacksRule) && !slices.ContainsFunc(f.variants, (*piece).mayFallUnseen)
}

// mayFallUnseen reports whether a variant guesses a tensor whose recorded sizes fall by as much as a bend.
func (p *piece) mayFallUnseen() bool {
	return slices.ContainsFunc(p.sizes, func(size polynomial) bool {
		r := size.irregular
		return r.isGuessed() && !r.followsOrder() && slices.Max(r.sizes)-slices.Min(r.sizes) >= jumps.Least(0)/2
	})
}
