package memorymodel

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Recording holds the allocations of a run without a memory limit, and the rules by which its PyTorch version chooses
// between free blocks of equal size.
type Recording struct {
	allocator.Recording
	Ties allocator.TieRules
	// Noise is by how many bytes the job's runs of one size are known to differ.
	Noise int64
	// Adapts says that the job has gone on with a smaller workspace where one was refused.
	Adapts bool
}

// Built is a newly built memory model, with information on how far its predictions can be relied on.
type Built struct {
	Model
	// Holdouts are the results of leaving out a recorded run and predicting it from the remaining runs.
	Holdouts []allocator.Holdout
	// Limited, if not nil, says why the model cannot predict input sizes beyond those that were recorded.
	Limited error
}

// Build makes a memory model from the recorded runs of one job, in any order. The model reproduces each recorded run,
// and predicts every length and batch size in between. It predicts larger inputs too if the tensor sizes follow
// formulas closely enough. The error wraps allocator.ErrTooFewTraces if more input sizes must be recorded.
func Build(recordings []Recording, stop func() bool) (Built, error) {
	runs, ties := sortRecordings(recordings)
	fitted, holdouts, limited := allocator.FitFamilyWithTies(runs, ties, stop)
	if limited != nil {
		// With chunking, the number of loop iterations depends on the input size, and only fitted formulas predict it.
		if errors.Is(limited, allocator.ErrStopped) || slices.ContainsFunc(runs, func(r allocator.Recording) bool { return r.Chunk > 0 }) {
			return Built{}, limited
		}
		fitted = new(allocator.Family).WithTies(ties)
	}
	family, err := fitted.WithRecordings(runs, stop)
	switch {
	case err != nil && (limited != nil || errors.Is(err, allocator.ErrStopped)):
		return Built{}, err
	case err != nil: // the recordings are too long to store, so use only the fitted formulas
		family = fitted
	}
	return Built{Model{Family: family}, holdouts, limited}, nil
}

// BuildWithJumps is Build for a fleet, whose check runs can locate a job's jumps. Each side of a jump gets a model of
// its own; see allocator.Family.WithJumps. The model of a job that adapts leaves out the workspaces that leap.
func BuildWithJumps(recordings []Recording, stop func() bool) (Built, error) {
	recordings, leaps := removeLeaps(recordings)
	built, err := Build(recordings, stop)
	if err != nil {
		return Built{}, err
	}
	runs, _ := sortRecordings(recordings)
	var noise int64
	for _, r := range recordings {
		noise = max(noise, r.Noise)
	}
	built.Family, err = built.Family.WithNoise(noise).WithLeaps(leaps).WithJumps(runs, stop)
	return built, err
}

func removeLeaps(recordings []Recording) ([]Recording, allocator.Leaps) {
	if !slices.ContainsFunc(recordings, func(r Recording) bool { return r.Adapts }) {
		return recordings, allocator.Leaps{}
	}
	whole := lists.Map(recordings, func(r Recording) allocator.Recording { return r.Recording })
	runs, leaps := allocator.RemoveLeaps(whole)
	rest := slices.Clone(recordings)
	for i, run := range runs {
		rest[i].Recording = run
	}
	return rest, leaps
}

// sortRecordings sorts recorded runs in a reproducible order, smallest input first. It also returns the rules for
// choosing between equal free blocks that hold for all of the runs.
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

// EnoughRecordings is how many runs it takes to fit tensor sizes that are cubic in the sequence length, plus one run to
// test the fit. With chunking at batch 1, tensor sizes are at most quadratic, so one run fewer is enough.
const EnoughRecordings = 5

// BuildExact makes a memory model that predicts every allocation to the byte, for a workload known to allow that. Short
// inputs may break the pattern, since they use other kernels or run a loop only once. So it drops the smallest runs
// while enough remain, and the model starts above them. If that fails, it drops one of the middle runs, since the order
// of frees can vary between runs. needMore reports whether recording more runs may help.
func BuildExact(recordings []Recording, stop func() bool) (m Model, needMore bool, err error) {
	runs, ties := sortRecordings(recordings)
	enough := EnoughRecordings
	mayBeCubic := func(r allocator.Recording) bool { return r.Chunk == 0 || r.Batch > 1 }
	if !slices.ContainsFunc(runs, mayBeCubic) {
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
