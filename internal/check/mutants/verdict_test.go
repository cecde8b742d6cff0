package mutants

import (
	"math"
	"testing"
)

const (
	// wantedShare is the share of all faults that the tests must catch.
	wantedShare = 0.85
	// falseAlarms is how often a sample may fail although the tests catch the wanted share.
	falseAlarms = 0.01
)

// fewestCaught returns how many faults must be caught. A sample may fall short of the wanted share
// by as much as chance explains, according to the binomial distribution.
func fewestCaught(faults int, isSample bool) int {
	if !isSample {
		return int(math.Ceil(wantedShare * float64(faults)))
	}
	logFactorial := func(n int) float64 {
		value, _ := math.Lgamma(float64(n + 1))
		return value
	}
	chance := 0.0
	for caught := range faults {
		missed := faults - caught
		chance += math.Exp(logFactorial(faults) - logFactorial(caught) - logFactorial(missed) +
			float64(caught)*math.Log(wantedShare) + float64(missed)*math.Log(1-wantedShare))
		if chance > falseAlarms {
			return caught
		}
	}
	return faults
}

func TestOnlyASampleMayFallShortOfTheWantedShare(t *testing.T) {
	for _, c := range []struct{ faults, ofAll, ofSample int }{{20, 17, 13}, {100, 85, 76}, {3001, 2551, 2505}} {
		if all, sample := fewestCaught(c.faults, false), fewestCaught(c.faults, true); all != c.ofAll || sample != c.ofSample {
			t.Errorf("%+v: got %d of all and %d of a sample", c, all, sample)
		}
	}
}
