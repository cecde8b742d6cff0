package cover

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Pool is the GPUs of one model and driver, online or not. It never changes, and the zero value has none.
type Pool struct {
	Groups []Group
	// FormerTorches are the versions that its agents had before their present ones.
	FormerTorches []string
	// Increases are those of the whole fleet.
	Increases Increases
	// contextTorch is the Claim.ContextTorch of the results that it is compared with.
	contextTorch string
}

// IsZero reports whether there is nothing to compare results with.
func (p Pool) IsZero() bool { return len(p.Groups) == 0 && len(p.Increases.byJob) == 0 }

// ForTorch returns the pool for a job that runs under a version of torch.
func (p Pool) ForTorch(torch string) Pool {
	p.contextTorch = ""
	if slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Torch == torch && !g.isLeftOut() }) {
		p.contextTorch = torch
	}
	return p
}

// HasTorch reports whether one of the GPUs' agents has a version of torch.
func (p Pool) HasTorch(torch string) bool {
	return slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Torch == torch })
}

// HasOnlyTorch reports whether there are GPUs, and all their agents have a version of torch.
func (p Pool) HasOnlyTorch(torch string) bool {
	return p.HasTorch(torch) && !slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Torch != torch })
}

// HadTorch reports whether one of the GPUs' agents has a version of torch, or had it before its present one.
func (p Pool) HadTorch(torch string) bool {
	return p.HasTorch(torch) || slices.Contains(p.FormerTorches, torch)
}

// Change is what a result needs so that it holds on all GPUs of a pool that can be covered.
type Change struct {
	// Adjustment has the largest amounts that any of them calls for.
	Adjustment
	// Host is that of the GPU which needs the most outside the allocator, if its context shows that.
	Host string
	// Usable is the memory that the job can use on the smallest of them, or 0 if its run does not tell.
	Usable proto.Bytes
	// Outdated says that measuring the result again would change answers.
	Outdated bool
}

// Compare holds a measurement against every GPU. One that is nil shows no change.
func (p Pool) Compare(claim Claim, m *Measurement) Change {
	if m == nil {
		return Change{}
	}
	change, matches := p.compareRun(claim, m.describe(p.Increases))
	noGPUIsTheSame := matches[MatchChanged] && !matches[MatchSame]
	// Only a larger context has a host. Without one, the raise is an increase that release 0.6.0 stored.
	needsStoredIncrease := change.Outside > 0 && change.Host == ""
	hasGrown := m.increasesSince(p.Increases).Inside(0) > 0
	hasChanged := noGPUIsTheSame || needsStoredIncrease || hasGrown
	change.Outdated = hasChanged && p.canMeasureAgain(m)
	return change
}

// RaiseInside returns how much more a job needs inside the allocator, which does not depend on where it was measured.
func (p Pool) RaiseInside(claim Claim) proto.Bytes {
	change, _ := p.compareRun(claim, Run{})
	return change.Inside
}

// compareRun also returns which matches there were.
func (p Pool) compareRun(claim Claim, run Run) (change Change, matches [MatchChanged + 1]bool) {
	claim.ContextTorch = p.contextTorch
	claim.Workload = proto.Workload{} // the amounts do not depend on its version, and finding that out takes time
	result := Result{Claim: claim, Run: run}
	for _, group := range p.groupsOrStandIn() {
		coverage := Check(result, group.GPU)
		matches[coverage.Match] = true
		change.Inside = max(change.Inside, coverage.Inside)
		change.LessUsable = max(change.LessUsable, coverage.LessUsable)
		if coverage.Outside <= change.Outside {
			continue
		}
		change.Outside = coverage.Outside
		change.Host = ""
		if larger, _ := contextChange(result.Run, group.GPU); larger == coverage.Outside {
			change.Host = group.Members[0].Host
		}
	}
	change.Usable = run.Usable.Bytes() - change.LessUsable
	return change, matches
}

// groupsOrStandIn returns the groups or, if none counts, a GPU of which nothing is known. So the stored increases
// still apply after all GPUs have been forgotten.
func (p Pool) groupsOrStandIn() []Group {
	if slices.ContainsFunc(p.Groups, func(g Group) bool { return !g.isLeftOut() }) {
		return p.Groups
	}
	return []Group{{}}
}

// canMeasureAgain reports whether a measurement is a sweep's cell that can run again.
func (p Pool) canMeasureAgain(m *Measurement) bool { return m.IsSwept && p.CanRun(m.Cell) }

// CanRun reports whether a GPU still has the torch and the version of the job that a cell names.
func (p Pool) CanRun(c *proto.Cell) bool {
	return (c.Torch == "" || p.HasTorch(c.Torch)) && p.mayRun(c.Workload)
}

// mayRun reports whether a version of a job may still be on one of the pool's GPUs.
func (p Pool) mayRun(w proto.Workload) bool {
	mayHaveIt := func(g Group) bool { return g.Installed == nil || g.Installed.MayRun(w) }
	return len(p.Groups) == 0 || slices.ContainsFunc(p.Groups, mayHaveIt)
}
