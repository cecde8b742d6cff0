package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// keptLimits has the upper limits of all workloads, as they were read from some sweeps.
type keptLimits struct {
	sweeps     map[proto.MatrixID]*registry.Sweep
	byWorkload map[workloadKey]variant.Limits
}

// UpperLimits returns those of a workload. A parameter is one if any matrix says so, in the form in which that was last
// submitted. One matrix is enough, because runs test the claim.
func (r Reader) UpperLimits(origin proto.Origin, workload string) variant.Limits {
	key := workloadKey{origin, workload}
	x := r.Index
	if x == nil {
		return readUpperLimits(r.View)[key]
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if !registry.Same(x.limits.sweeps, r.View.Sweeps) {
		x.limits = keptLimits{r.View.Sweeps, readUpperLimits(r.View)}
	}
	return x.limits.byWorkload[key]
}

func readUpperLimits(view registry.View) map[workloadKey]variant.Limits {
	names := listLimitNames(view)
	if len(names) == 0 {
		return nil
	}

	byWorkload := map[workloadKey]variant.Limits{}
	for key, ofWorkload := range names {
		slices.Sort(ofWorkload)
		byWorkload[key] = variant.Limits{Names: ofWorkload, Listed: map[string]bool{}}
	}
	for _, s := range view.Sweeps {
		limits, hasLimits := byWorkload[workloadOf(view, s)]
		if !hasLimits || !s.IsByHand() {
			continue
		}
		for _, job := range view.JobsOf(s) {
			if !s.OnlyTestsLimit(job) {
				limits.Listed[variant.Key(job)] = true
			}
		}
	}
	return byWorkload
}

// listLimitNames returns the names of each workload's upper limits, in no order.
func listLimitNames(view registry.View) map[workloadKey][]string {
	type matrixName struct {
		origin proto.Origin
		name   string
	}
	declaring := map[matrixName]bool{}
	for _, s := range view.Sweeps {
		if len(s.UpperLimits) > 0 {
			declaring[matrixName{s.Origin, s.Name}] = true
		}
	}

	names := map[workloadKey][]string{}
	for matrix := range declaring {
		last := view.LastSubmitted(matrix.origin, matrix.name)
		if last == nil {
			continue
		}
		key := workloadOf(view, last)
		for _, limit := range last.UpperLimits {
			names[key] = lists.AddNew(names[key], limit.Name)
		}
	}
	return names
}

// workloadOf returns the one that all cells of a sweep have.
func workloadOf(view registry.View, s *registry.Sweep) workloadKey {
	if len(s.Cells) == 0 {
		return workloadKey{}
	}
	return workloadKey{s.Origin, view.RecordOf(s, s.Cells[0]).Cell.Workload.Name}
}

// UpperLimits returns the job's own values of its workload's upper limits.
func (k *Knowledge) UpperLimits() map[string]int {
	limits := k.reader.UpperLimits(k.Origin, k.Group.Workload.Name)
	if len(limits.Names) == 0 {
		return nil
	}
	return limits.Read(k.Group.Workload.Params)
}
