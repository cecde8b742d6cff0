package predict

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/phasefit"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// listSamples returns the peak of each size.
func (p *peakFit) listSamples(answers recommend.Group) []phasefit.Sample {
	points := lists.Keep(p.points, func(point fit.Point) bool { return point.Allocated > 0 })
	size := func(point fit.Point) facts.Size { return facts.Size{SeqLen: point.SeqLen, Batch: point.Batch} }
	return lists.Map(lists.Group(points, size), func(ofSize []fit.Point) phasefit.Sample {
		return p.sample(ofSize[0], answers)
	})
}

// sample asks the memory model what a point's tensors request, because no sum follows the allocator's rounding of
// blocks. Without a model, the allocated peak must do.
func (p *peakFit) sample(point fit.Point, answers recommend.Group) phasefit.Sample {
	sample := phasefit.Sample{SeqLen: point.SeqLen, Batch: point.Batch, Bytes: proto.Bytes(point.Allocated)}
	family := answers.Models.FindFamily(facts.Size{SeqLen: point.SeqLen, Batch: point.Batch})
	if family == nil {
		return sample
	}
	peak, err := family.Peak(point.SeqLen, point.Batch, point.Chunk)
	if err != nil || peak.Bytes == 0 {
		return sample
	}
	domain, err := family.Domain(point.SeqLen, point.Batch, point.Chunk)
	sample.IsGuess = point.Predicted && (err != nil || domain.Estimated)
	sample.Bytes = proto.Bytes(peak.Bytes)
	sample.Fixed = proto.Bytes(peak.Fixed)
	sample.PhaseName = phasefit.NamePhase(peak, p.weights)
	return sample
}

// listSides returns the largest box of sizes on each side of a job's jumps, or nil if a side has none to itself.
func listSides(m jumps.Map) (sides []proto.Domain) {
	if m.Count() == 0 {
		return nil
	}
	byArea := func(a, b proto.Domain) int { return cmp.Compare(formulaset.Area(a), formulaset.Area(b)) }
	regions := m.Regions()
	for side := range m.Sides {
		boxes := models.SizesOfSide(regions, side)
		if len(boxes) == 0 {
			return nil
		}
		sides = append(sides, slices.MaxFunc(boxes, byArea))
	}
	return sides
}

// fitPhases returns the fit as it is stored, and whether the single sum of the allocated peaks agrees with it.
func (p *peakFit) fitPhases(allocated proto.Coefficients) formulaset.StoredFit {
	job := phasefit.Job{Samples: p.samples, Weights: p.weights, Context: p.outside}
	phases, tellsOverhead := phasefit.Fit(job)
	phases.RunsOnly = phases.RunsOnly || p.hasGaps
	switch {
	case tellsOverhead:
	case job.PeaksWhileLoading(): // so would every smaller size
		phases.AddSize = formulaset.ChooseLargerSize(phases.Domain)
	default:
		phases.AddSize = formulaset.ChooseSizeToAdd(phases.Domain)
	}
	fixed := phases.Phases[0].Fixed()
	overhead := float64(p.outside + max(0, fixed-p.weights))
	agrees := math.Abs(float64(allocated.Bytes(0, 0)-fixed)) <= phasefit.OverheadTolerance*overhead
	isOneSum := len(phases.Phases) == 1 && agrees
	sides := phasefit.FitSides(job, p.sides, phases)
	return formulaset.StoredFit{Fit: &phases, Sides: sides, HasNoSplit: !tellsOverhead || !isOneSum}
}
