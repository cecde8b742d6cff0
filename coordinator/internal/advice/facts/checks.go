package facts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Checks returns the job's finished check runs under any kind of quota, in the order of their rounds. Within a round,
// the smallest size comes first.
func (k *Knowledge) Checks() []*Fact {
	checks := slices.Collect(k.selectChecks())
	slices.SortStableFunc(checks, k.CompareRounds)
	return checks
}

func (k *Knowledge) selectChecks() iter.Seq[*Fact] {
	isCheck := func(t *Traits) bool { return t.isCheck && k.MatchesTorch(t) }
	return k.own.Select(Filter{Domain: Everywhere(), Test: isCheck})
}

// CompareRounds orders check runs by their sweeps, and then by their rounds.
func (k *Knowledge) CompareRounds(a, b *Fact) int {
	byRound := a.Check.Round - b.Check.Round
	if a.Check.Sweep == b.Check.Sweep {
		return byRound
	}
	submitted := func(f *Fact) uint64 {
		if sweep := k.reader.View.Sweeps[f.Check.Sweep]; sweep != nil {
			return sweep.Index
		}
		return 0
	}
	return cmp.Or(cmp.Compare(submitted(a), submitted(b)), byRound)
}

// MostChecksOf returns how many check runs a sweep may have in all. It is 0 once the sweep is cancelled or removed.
func (k *Knowledge) MostChecksOf(id proto.MatrixID) int {
	sweep := k.reader.View.Sweeps[id]
	if sweep == nil || sweep.Cancelled {
		return 0
	}
	return sweep.Search.Checks
}
