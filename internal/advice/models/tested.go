package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// limitToModel returns those of some sizes that a job's memory model covers, if its check runs have tested nothing
// else. A job can jump in ways that only the model knows, so they say little of the estimates that stand in for it.
// That happens while a model is built again: after it was deleted or contradicted, or for a wider sweep.
func limitToModel(view registry.View, job *facts.Job, checks []*facts.Fact, sizes formulaset.Sizes) formulaset.Sizes {
	hasTestedModel := func(f *facts.Fact) bool { return f.Recording != nil && !f.Check.Estimated }
	if esmfold.TraitsOf(job.Group.Workload.Name).ExactModel || !slices.ContainsFunc(checks, hasTestedModel) {
		return sizes
	}
	var covered formulaset.Sizes
	for i, batches := range []proto.Range{facts.Only(1), facts.From(2)} {
		programs := listPrograms(view, job, 1+i)
		usable := lists.Keep(programs, (*registry.Program).Usable)
		all := formulaset.Sizes{{SeqLen: facts.From(1), Batch: batches}}
		wasNeverBuilt := len(programs) == 0 && view.Removed == 0
		wasRefused := len(usable) == 0 && slices.ContainsFunc(programs, isRefused)
		if wasNeverBuilt || wasRefused { // then there have only been estimates
			covered = append(covered, all...)
		}
		for _, p := range usable {
			for _, d := range p.Domains {
				covered = append(covered, all.Within(proto.Domain{SeqLen: d.SeqLen, Batch: d.Batch})...)
			}
		}
	}
	hasTestedEstimate := func(f *facts.Fact) bool { return f.Check.Estimated && !covered.Contains(f.SeqLen, f.Batch) }
	hasNoRecording := func(f *facts.Fact) bool { return isTest(f) && f.Recording == nil }
	if slices.ContainsFunc(checks, hasTestedEstimate) || slices.ContainsFunc(checks, hasNoRecording) {
		return sizes
	}
	return sizes.Without(sizes.Without(covered...)...)
}

func isRefused(p *registry.Program) bool { return p.Refused != "" }
