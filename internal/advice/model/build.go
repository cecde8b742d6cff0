package model

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
)

// Recording is a run without a cap, and the tie rules of the PyTorch version that made it.
type Recording struct {
	allocator.Recording
	Ties allocator.TieRules
}

// Built is a new model, with what its recordings say about its quality.
type Built struct {
	Model
	// Holdouts are recordings that were left out as a test, and predicted from the others.
	Holdouts []allocator.Holdout
	// Limited, if not nil, is the reason why the model covers only the sizes between its recordings.
	Limited error
}

// Build makes a model from all recordings of one job; their order does not matter. At a recorded size the model
// is that recording. It covers every length and batch size between the recorded ones, and larger ones too if
// the sizes follow formulas closely enough. The error wraps allocator.ErrTooFewTraces if more sizes are needed.
func Build(recordings []Recording, stop func() bool) (Built, error) {
	runs, ties := sortRecordings(recordings)
	fitted, holdouts, limited := allocator.FitFamilyWithTies(runs, ties, stop)
	if limited != nil {
		// Between recordings in chunks, only the fit can say how often the loops turn.
		if errors.Is(limited, allocator.ErrStopped) || slices.ContainsFunc(runs, func(r allocator.Recording) bool { return r.Chunk > 0 }) {
			return Built{}, limited
		}
		fitted = new(allocator.Family).WithTies(ties)
	}
	family, err := fitted.WithRecordings(runs, stop)
	switch {
	case err != nil && (limited != nil || errors.Is(err, allocator.ErrStopped)):
		return Built{}, err
	case err != nil: // the recordings are too long to keep, so the fit answers alone
		family = fitted
	}
	return Built{Model{Family: family}, holdouts, limited}, nil
}

// sortRecordings orders the recordings by their content, the cheapest first, and returns the tie rules that all follow.
func sortRecordings(recordings []Recording) (runs []allocator.Recording, ties allocator.TieRules) {
	var rules []allocator.TieRules
	for _, r := range recordings {
		runs, rules = append(runs, r.Recording), append(rules, r.Ties)
	}
	cost := func(r allocator.Recording) float64 { return float64(r.Batch) * math.Pow(float64(r.SeqLen), 3) }
	slices.SortFunc(runs, func(a, b allocator.Recording) int {
		if order := cmp.Or(cmp.Compare(cost(a), cost(b)), a.SeqLen-b.SeqLen, a.Chunk-b.Chunk); order != 0 {
			return order
		}
		return slices.CompareFunc(a.Events, b.Events, func(x, y allocator.Event) int {
			return cmp.Or(cmp.Compare(x.Action, y.Action), cmp.Compare(x.Size, y.Size), cmp.Compare(x.Addr, y.Addr))
		})
	})
	return runs, allocator.SharedTieRules(rules)
}

// EnoughRecordings is how many recordings determine sizes that are cubic in the length, with one left to test them.
// Sizes in chunks are at most quadratic, and need one recording less.
const EnoughRecordings = 5

// BuildExact makes a model that predicts every allocation to the byte, for a workload that is known to have one.
// Short runs may not fit: a loop that turns once does not show its body, and small sizes take other kernels. So the
// cheapest recordings are left out as long as enough remain, and the model begins above them. If that fails, any
// one recording but the longest is left out, since the order of frees can differ from run to run. needMore reports
// whether further recordings may help.
func BuildExact(recordings []Recording, stop func() bool) (m Model, needMore bool, err error) {
	runs, ties := sortRecordings(recordings)
	enough := EnoughRecordings
	if len(runs) > 0 && runs[0].Chunk > 0 {
		enough--
	}
	choices := [][]allocator.Recording{runs}
	for from := 1; len(runs)-from >= enough; from++ {
		choices = append(choices, runs[from:])
	}
	tails := len(choices)
	for odd := 1; odd < len(runs)-1 && len(runs) > enough; odd++ {
		choices = append(choices, slices.Delete(slices.Clone(runs), odd, odd+1))
	}
	for i, choice := range choices {
		if stop != nil && stop() {
			return Model{}, false, allocator.ErrStopped
		}
		family, failed := allocator.BuildFamily(choice)
		if failed == nil {
			return Model{Family: family.WithTies(ties)}, false, nil
		}
		err, needMore = cmp.Or(err, failed), needMore || i < tails && errors.Is(failed, allocator.ErrTooFewTraces)
	}
	return Model{}, needMore || len(runs) <= enough, err
}
