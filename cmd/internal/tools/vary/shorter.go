package vary

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
)

// shorterSamples is how many lengths below the largest are replayed under its cap.
const shorterSamples = 16

func describeBelowRecordings(length int) string {
	return fmt.Sprintf("length %d is below all recorded ones: %s. Add it to --vary to be sure", length, memorymodel.ShortInputRisk)
}

// checkShorterLengths says which shorter inputs the cap of the largest length covers. It
// replays more of the long ones, because fragmentation can make only those fail.
func (a *Answer) checkShorterLengths(p predictor) error {
	shortest := p.Values[0]
	switch {
	case p.Name != SeqLen || a.Largest == 0:
		return nil
	case a.Largest < shortest:
		a.Notes = append(a.Notes, describeBelowRecordings(a.Largest))
		return nil
	}
	a.CoversFrom = a.Largest
	for i := 1; i <= shorterSamples && a.CoversFrom > shortest; i++ {
		length := min(a.CoversFrom-1, a.Largest-(a.Largest-shortest)*i*i/(shorterSamples*shorterSamples))
		fits, err := p.allFit(length, a.AllocatorCap, memorymodel.LikeliestScenario)
		if err != nil {
			return err
		}
		if !fits {
			a.Notes = append(a.Notes, fmt.Sprintf("the cap does not cover all shorter inputs: length %d can run out of memory under it, through fragmentation. Check yours with --predict", length))
			return nil
		}
		a.CoversFrom = length
	}
	a.Notes = append(a.Notes, fmt.Sprintf("the cap covers shorter inputs down to length %d, one to a run (a sample was replayed). It may not cover those below: %s. Add your shortest length to --vary",
		shortest, memorymodel.ShortInputRisk))
	return nil
}
