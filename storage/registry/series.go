package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Groups that differ only in their workload's parameters take their revisions from one series of numbers. So a number
// stands for one set of parameters, and the numbers go on across the versions of a job.

// LastFitted returns the raft index at which the set was last fitted, even if that changed no term.
func (s *CoefficientSet) LastFitted() uint64 { return max(s.Index, s.Refitted) }

// hasSameFormulas reports whether a new fit tells a client nothing new: it has the same terms, and is as well checked.
func (s *CoefficientSet) hasSameFormulas(models []proto.Coefficients) bool {
	return slices.EqualFunc(s.Models, models, func(old, next proto.Coefficients) bool {
		if old.Target != next.Target || old.Domain != next.Domain {
			return false
		}
		sameVerdict := old.LimitModel().Checked.Passed() == next.LimitModel().Checked.Passed()
		return sameVerdict && slices.Equal(old.Terms, next.Terms)
	})
}

// firstAskedLocked returns CoefficientSet.Asked for a group's first fit. A job keeps its place among the variants of
// its workload when its version, driver or torch changes, even if the earlier results are removed later.
func (m *Machine) firstAskedLocked(cmd *SetCoefficients) uint64 {
	first := m.v.AppliedIndex
	group := cmd.Models[0].Group
	job := group.Workload.WithoutVersion()
	for key, set := range m.v.Coefficients {
		other := set.Models[0].Group
		isAlike := key.Origin == cmd.Key.Origin && sharesSeries(group, other, true)
		if isAlike && job.Equal(other.Workload.WithoutVersion()) {
			first = min(first, set.Asked)
		}
	}
	for _, task := range cmd.Evidence {
		record := m.v.Records.Get(KeyOfTask(task))
		if record == nil {
			continue
		}
		for _, id := range record.Sweeps {
			if sweep := m.v.Sweeps[id]; sweep != nil {
				first = min(first, sweep.Index)
			}
		}
	}
	return first
}

// lastOfSeries returns the highest number of any key that differs from this one only in the workload's parameters.
// group is one that the key stands for.
func (v View) lastOfSeries(key GroupKey, group proto.Group) (last int) {
	forAllDrivers := key.IsForAllDrivers()
	see := func(other GroupKey, fit *CoefficientSet, number int) {
		sameKind := other.Origin == key.Origin && other.QuotaKind == key.QuotaKind
		if !sameKind || number <= last || other.IsForAllDrivers() != forAllDrivers {
			return
		}
		if fit != nil && sharesSeries(group, fit.Models[0].Group, forAllDrivers) {
			last = number
		}
	}
	for other, fit := range v.Coefficients {
		see(other, fit, fit.Revision)
	}
	for other, fits := range v.History {
		see(other, fits[len(fits)-1], fits[len(fits)-1].Revision)
	}
	for other, served := range v.Served {
		newest := served[len(served)-1]
		see(other, v.anyFit(cmp.Or(newest.Base, other)), newest.Number)
	}
	return last
}

// anyFit returns one of a group's fits, or nil if it never had any.
func (v View) anyFit(key GroupKey) *CoefficientSet {
	if earlier := v.History[key]; len(earlier) > 0 {
		return earlier[0]
	}
	return v.Coefficients[key]
}

// sharesSeries reports whether two groups are equal but for their parameters, and maybe their driver and torch.
func sharesSeries(a, b proto.Group, anyDriver bool) bool {
	sameJob := a.Workload.Name == b.Workload.Name && a.ChunkSize == b.ChunkSize && maps.Equal(a.Env, b.Env)
	sameStack := a.Driver == b.Driver && a.Torch == b.Torch && a.CUDA == b.CUDA
	sameGPUs := a.GPU == b.GPU && (anyDriver || sameStack)
	return sameJob && sameGPUs
}

// changesByName returns the newest revision of each job's name under one driver, if it came after a raft index. Only
// those tell of a rollback, which makes no fit.
func (v View) changesByName(since uint64) (changes []Change) {
	for key, served := range v.Served {
		newest := served[len(served)-1]
		if !key.IsForAllVersions() || key.IsForAllDrivers() || newest.Index <= since {
			continue
		}
		if v.Coefficients[newest.Base] != nil {
			set := newest.Apply(v.fitOf(newest))
			changes = append(changes, Change{Index: set.Index, Kind: ChangeCoefficients, Coefficients: set})
		}
	}
	return changes
}
