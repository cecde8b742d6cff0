package facts

import (
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fit is the stored formulas of one group. Each part of it is decoded when it is first needed.
type Fit struct {
	// Key names the group, with its origin and kind of quota.
	Key registry.GroupKey
	// Set has the formulas as they are stored. The caller must not change them.
	Set formulaset.Set
	// Revision counts the group's fits from 1. Index and Fitted are the raft index and the time of this one.
	Revision int
	Index    uint64
	Fitted   time.Time
	// LastFitted is the raft index of the last fit that gave these terms, which may be a later one.
	LastFitted uint64
	// Items returns the formulas as answers show them. The caller must not change them.
	Items func() []proto.Coefficients
	// Needs returns what the sizes needed when they were fitted. A fit of release 0.10.0 or earlier has none.
	Needs func() []formulaset.Need
	// UnevenSteps returns the margin that the caps and reserves get for those, or nil if the fit has none.
	UnevenSteps func() *proto.StepsMargin
	// Curve returns an item for a peak as a curve that can be evaluated.
	Curve []func() (fit.Model, error)

	stored *registry.CoefficientSet
	survey func() formulaset.Survey
	// programs returns the memory models that the caps were made from.
	programs func() []proto.Digest
	above    cache.Cache[pieceKey, []formulaset.Need]
}

type pieceKey struct {
	terms  string
	domain proto.Domain
}

// mostPieces is for how many of its own and of pinned pieces a Fit remembers the needs above them.
const mostPieces = 256

// newFit prepares to decode a stored set, which must have a formula.
func newFit(set *registry.CoefficientSet) *Fit {
	f := &Fit{
		Key:        set.Key,
		Set:        set.Models,
		Revision:   set.Revision,
		Index:      set.Index,
		Fitted:     set.Fitted,
		LastFitted: set.LastFitted(),
		stored:     set,
	}
	f.Items = sync.OnceValue(func() []proto.Coefficients { return lists.Map(set.Items(), formulaset.WithoutNeeds) })
	f.survey = sync.OnceValue(f.Set.ReadSurvey)
	f.Needs = func() []formulaset.Need { return f.survey().Needs }
	f.programs = sync.OnceValue(func() []proto.Digest { return set.Models[len(set.Models)-1].LimitModel().Programs })
	f.UnevenSteps = sync.OnceValue(func() *proto.StepsMargin {
		return set.Models[len(set.Models)-1].LimitModel().UnevenSteps
	})
	for _, c := range set.Models {
		f.Curve = append(f.Curve, sync.OnceValues(func() (fit.Model, error) { return formulaset.CurveOf(c) }))
	}
	return f
}

// NeedsAbove returns those of Needs that reach what a cap, or a reserve without its context, gives for their size or
// for its largest. The caller must not change them.
func (f *Fit) NeedsAbove(piece proto.Coefficients) []formulaset.Need {
	d := piece.Domain
	search := func() ([]formulaset.Need, int, error) {
		context := formulaset.Context(piece)
		atLargest := piece.Bytes(d.SeqLen[1], d.Batch[1])
		return lists.Keep(f.Needs(), func(n formulaset.Need) bool {
			return d.Contains(n.SeqLen, n.Batch) && n.Bytes >= min(piece.Bytes(n.SeqLen, n.Batch), atLargest)-context
		}), 0, nil
	}
	needs, _ := f.above.Load(pieceKey{nameTerms(piece), d}, cache.Limit{Values: mostPieces}, search)
	return needs
}

// Since returns the raft index from which the fit knows its job. Outdated runs that went into it count until it is made
// again, even if they have been replaced.
func (f *Fit) Since() uint64 { return Lowest(f.LastFitted, f.survey().OldestRun) }

// Group returns what the formulas hold for.
func (f *Fit) Group() proto.Group { return f.Set[0].Group }

// IsDraft reports whether the caps and reserves are quick ones, which a finished fit will replace.
func (f *Fit) IsDraft() bool { return f.stored.IsDraft() }

// HasCapLike reports whether there is a cap for a version of the job, with the GPU, driver and settings of a fit.
func (r Reader) HasCapLike(fit *Fit, version proto.Workload) bool {
	like := fit.Set[0]
	like.Group.Workload = version
	set := r.View.Coefficients[registry.KeyOf(like)]
	return set != nil && slices.ContainsFunc(set.Models, proto.Coefficients.IsLimit)
}

// FitOf returns a stored set as a Fit. If it is its group's newest, what has been decoded of it is kept.
func (r Reader) FitOf(set *registry.CoefficientSet) *Fit {
	like := set.Models[0]
	for _, f := range r.TableOf(like.Origin, like.Group).fits[KeyOf(like.Group.Env)] {
		if f.stored == set {
			return f
		}
	}
	return newFit(set)
}
