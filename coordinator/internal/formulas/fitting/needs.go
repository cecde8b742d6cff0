package fitting

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Refreshed returns a group's finished formulas with the needs that a quick survey finds today. Their terms stay, and
// so does their revision. Package lift raises those that are too low, until the next fit has finished.
func (f *Fit) Refreshed(served *registry.CoefficientSet) ([]proto.Coefficients, error) {
	earlier := formulaset.Set(served.Models).ReadSurvey()
	stored := earlier.Needs
	// Around a run that the formulas do not include yet, package lift adds its excess to the stored needs itself.
	var lifted formulaset.Sizes
	for _, higher := range f.answers.Higher() {
		surplus := raises.FindSurplus(f.answers.Finder, higher.Need).Bytes
		if surplus > higher.IncludedIn(stored) {
			lifted = append(lifted, higher.Reach()...)
		}
	}
	needs := lists.Keep(f.listNeeds(f.draft()), func(need formulaset.Need) bool {
		return !lifted.Contains(need.SeqLen, need.Batch)
	})
	isSurveyed := map[facts.Size]bool{}
	for _, need := range needs {
		isSurveyed[need.Size] = true
	}
	needs = append(needs, lists.Keep(stored, func(old formulaset.Need) bool { return !isSurveyed[old.Size] })...)
	survey := f.describeSurvey(needs)
	survey.IsNewerThanFit = true
	survey.Noise = min(earlier.Noise, findNoiseLeft(served.Models, survey))
	return formulaset.Set(served.Models).WithNeeds(survey)
}

// findNoiseLeft returns how much of a survey's noise older formulas still have room for. Whatever a cap lacks of a
// size's quota has come out of that room, as when the job has grown by less than its noise. Package lift adds the rest.
func findNoiseLeft(formulas formulaset.Set, survey formulaset.Survey) proto.Bytes {
	bySize := func(a, b formulaset.Need) int { return a.Compare(b.Size) }
	needs := slices.SortedFunc(slices.Values(survey.Needs), bySize)
	var shortfall proto.Bytes
	for _, piece := range formulas.Target(proto.TargetCap) {
		for _, need := range formulaset.ListNeedsIn(needs, piece.Domain) {
			shortfall = max(shortfall, need.Cap-piece.Bytes(need.SeqLen, need.Batch))
		}
	}
	return max(0, survey.Noise-shortfall)
}

func (f *Fit) describeSurvey(needs []formulaset.Need) formulaset.Survey {
	survey := formulaset.Survey{Needs: needs, Noise: f.answers.Noise()}
	if f.IsOutdated {
		survey.OldestRun = f.answers.OldestRun()
	}
	return survey
}

// listNeeds returns what the sizes of some formulas need, and how much of that is for runs that took more than others.
func (f *Fit) listNeeds(formulas []envelope.Formula) []formulaset.Need {
	bySize := map[facts.Size]formulaset.Need{}
	for _, formula := range formulas {
		for _, point := range formula.Needs {
			size := point.Size
			boundary := float64(point.Evidence.AllocatorNeed())
			bySize[size] = formulaset.Need{
				Size:  size,
				Bytes: proto.Bytes(boundary * (1 + point.Evidence.Missed)),
				Cap:   sizing.Size(point.Evidence, cards.Card{}).Cap,
			}
		}
	}
	for _, higher := range f.answers.Higher() {
		surplus := raises.FindSurplus(f.answers.Finder, higher.Need).Bytes
		if surplus <= 0 {
			continue
		}
		bySize[higher.Size] = cmp.Or(bySize[higher.Size], formulaset.Need{Size: higher.Size})
		for size, need := range bySize {
			if higher.Reach().Contains(size.SeqLen, size.Batch) {
				need.Excess = max(need.Excess, surplus)
				bySize[size] = need
			}
		}
	}
	return slices.Collect(maps.Values(bySize))
}
