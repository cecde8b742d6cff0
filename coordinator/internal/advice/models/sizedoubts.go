package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// SizeDoubt is a doubt whether a job has really run at the sizes that it was given.
type SizeDoubt struct {
	// Except are the ranges that are not in doubt, and alsoExcept further single sizes.
	Except     formulaset.Sizes
	alsoExcept []facts.Size
	warning    warning.Warning
}

// SizeDoubts are all those about one job. Like ListHabitWarnings, they are no part of ListDoubts.
type SizeDoubts []SizeDoubt

// FindSizeDoubts returns those of a job. Settings that were measured only at single sizes also have those of the
// job's matrix, since it takes several sizes to see them.
func FindSizeDoubts(known *facts.Knowledge) SizeDoubts {
	doubts := findOwnSizeDoubts(known)
	if relative := known.FindSweptRelative(); relative != nil {
		doubts = append(doubts, findOwnSizeDoubts(relative)...)
	}
	return doubts
}

func findOwnSizeDoubts(known *facts.Knowledge) (doubts SizeDoubts) {
	unused := known.UnusedAxes()
	reach := known.StepReach()
	isSound := unused == (facts.UnusedAxes{}) && len(reach.Shortfalls) == 0
	if isSound || known.ChangedFiles().ChangesNextRun() { // then most of its runs have measured nothing
		return nil
	}
	if unused != (facts.UnusedAxes{}) {
		alone := known.ListSweptAlone(unused)
		doubts = append(doubts, SizeDoubt{Except: alone, warning: describeUnused(known.Group.Workload, unused, alone)})
	}
	if len(reach.Shortfalls) > 0 {
		doubt := SizeDoubt{alsoExcept: reach.Reached, warning: wording.FellShort(reach.Shortfalls)}
		if below, hasSizes := reach.Below(); hasSizes {
			doubt.Except = formulaset.Sizes{below}
		}
		doubts = append(doubts, doubt)
	}
	return doubts
}

func describeUnused(job proto.Workload, unused facts.UnusedAxes, alone formulaset.Sizes) warning.Warning {
	switch {
	case unused.Length && unused.Batch:
		return wording.SameAtAllSizes(job, alone)
	case unused.Length:
		lengths := lists.Map(alone, func(d proto.Domain) int { return d.SeqLen[0] })
		return wording.UnusedSize(job, "length", "seq_len", lengths)
	}

	batches := lists.Map(alone, func(d proto.Domain) int { return d.Batch[0] })
	return wording.UnusedSize(job, "batch size", "batch", batches)
}

// In returns the warnings for some sizes.
func (doubts SizeDoubts) In(d proto.Domain) (warnings warning.List) {
	isDomain := func(size facts.Size) bool { return size.Domain() == d }
	for _, doubt := range doubts {
		if !doubt.Except.Covers(d) && !slices.ContainsFunc(doubt.alsoExcept, isDomain) {
			warnings = warnings.With(doubt.warning)
		}
	}
	return warnings
}
