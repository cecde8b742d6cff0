package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// limitToModel returns those of some sizes that a job's memory model covers, unless its check runs have tested
// estimates too. A job can jump in ways that only the model knows, so runs say little of estimates that stand in for
// it. That happens while a model is built again: after it was deleted or contradicted, or for a wider sweep.
func limitToModel(known *facts.Knowledge, checks []*facts.Fact, sizes formulaset.Sizes) formulaset.Sizes {
	isRecorded := func(f *facts.Fact) bool { return f.Recording != nil }
	if esmfold.TraitsOf(known.Group.Workload.Name).ExactModel || !slices.ContainsFunc(checks, isRecorded) {
		return sizes
	}
	var tested formulaset.Sizes
	for _, batches := range []proto.Range{facts.Only(1), facts.From(2)} {
		all := formulaset.Sizes{{SeqLen: facts.From(1), Batch: batches}}
		programs := known.ListPrograms(batches[0])
		usable := lists.Keep(programs, (*facts.Program).Usable)
		modelled := listModelled(usable, all)
		wasNeverBuilt := len(programs) == 0 && !known.MayHaveLostPrograms()
		wasRefused := len(usable) == 0 && slices.ContainsFunc(programs, isRefused)
		hasTestedEstimate := func(f *facts.Fact) bool {
			wasEstimated := f.Check.Estimated || !modelled.Contains(f.SeqLen, f.Batch)
			return isTest(f) && all.Contains(f.SeqLen, f.Batch) && wasEstimated
		}
		goesBeyondModel := len(usable) > 0 && slices.ContainsFunc(checks, hasTestedEstimate)
		if wasNeverBuilt || wasRefused || goesBeyondModel {
			modelled = all
		}
		tested = append(tested, modelled...)
	}
	return sizes.Without(sizes.Without(tested...)...)
}

// listModelled returns those of some sizes that one of some models covers.
func listModelled(programs []*facts.Program, sizes formulaset.Sizes) (modelled formulaset.Sizes) {
	for _, p := range programs {
		for _, d := range p.Domains {
			modelled = append(modelled, sizes.Within(proto.Domain{SeqLen: d.SeqLen, Batch: d.Batch})...)
		}
	}
	return modelled
}

func isRefused(p *facts.Program) bool { return p.Refused != "" }
