package raises

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// scripts adds margins for what the user has not said about a built-in workload: how their script calls ESMFold, and
// which amino acids ESMFold2 gets.
func scripts(in Input, f boundary.Finding) boundary.Finding {
	switch {
	case in.Margin() != nil || f.IsFromFittedCurve():
		return f
	case in.Group.Workload.Name == workloads.ESMFold2:
		return coverResidues(in, f)
	case in.Twin == nil || in.Options.SkipOtherScripts:
		return f
	case in.Models.Settings.Expandable || !in.Models.CanReplay(in.Request()):
		return f
	}
	room := proto.Bytes(boundary.MostBytes) // by default, the cap must lie above every one that fails
	if in.Options.OneBatchSize && !in.LimitsProcess() && !f.UpperBound {
		room = esmfold.RoomBelowBand(f.Boundary)
	}
	need, by, above := esmfold.FindSharedNeed(replayScripts(in, f), f.Boundary, room)
	f.Allowances = f.Allowances.Add(by.Reason, need-f.Boundary, fmt.Sprintf("%s needs %s", by.Name, need))
	if above != nil {
		f = f.Remark("set exactly this cap, and only for this batch size: with real proteins, caps from %s to %s can "+
			"run out of memory", above.From, above.To)
	}
	return f
}

func replayScripts(in Input, f boundary.Finding) (replayed []esmfold.Script) {
	for _, script := range esmfold.ListScripts(in.Twin, in.Question(), in.Card.OtherModel()) {
		p, err := in.Models.ReplayBuiltIn(script.Model, in.Request(), f.Boundary+sizing.Addresses.Fixed())
		if err == nil && p.Refused == "" {
			script.Need = p.Boundary
			replayed = append(replayed, script)
		}
	}
	return replayed
}

// coverResidues makes ESMFold2 fit for any protein of the length, unless the question names the amino acids.
func coverResidues(in Input, f boundary.Finding) boundary.Finding {
	m, err := workloads.Open(in.Group.Workload.Name, in.Group.Workload.Params)
	if err != nil || in.Question().Params["residues"] != "" {
		return f
	}
	f.UpperBound = true
	margin := m.ResidueMargin(in.SeqLen, in.Batch)
	f.Allowances = f.Allowances.Add(sizing.OtherInputs, margin, "the need depends on the protein's residues")
	f = f.Remark("an upper bound for any single chain of this length, without an alignment. " +
		"The batch is num_diffusion_samples, which the published checkpoint sets to 32")
	if in.BuiltIn != nil {
		f = f.Remark("ESMFold2 was measured with random weights, in the sizes that public copies of its " +
			"configuration give; the checkpoint itself was not tried")
	}
	return f
}
