package coordinator

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// protectOtherTeams keeps a submission from ending another job's rollout policy unless that was confirmed, and tells
// the submitter if requests need a parameter to get the new results. The cells are swept either way.
func protectOtherTeams(view registry.View, r SubmitRequest, spec *matrix.Spec, expansion *matrix.Expansion) {
	notify := func(message string) {
		expansion.Notices = append(expansion.Notices, matrix.Problem{Message: message})
	}
	previous := rollout.PolicyNamed(view, r.Origin, expansion.Name)
	if previous != nil && expansion.Rollout != nil && !r.ReplacePolicy {
		if job := describeOtherJob(previous, spec.Variants()); job != "" {
			expansion.Rollout = nil
			notify(fmt.Sprintf("no rollout policy was set, because %s has this name and is for %.200s: "+
				"give your matrix another name, or add --yes to replace that policy", previous.ID, job))
		}
	}
	own := expansion.Cells[0].Workload
	first, found := findEarlierVariant(view, r.Origin, expansion.Cells)
	if found && differsBeyondLimits(view, r.Origin, spec, first, own) {
		notify(fmt.Sprintf("%s was first swept with %.200s, and requests keep getting that unless they name %.200s",
			first.Name, proto.EnvString(variant.Difference(first, own)),
			proto.EnvString(variant.Difference(own, first))))
	}
}

// differsBeyondLimits reports whether two variants differ in a parameter that is no upper limit, neither of a new
// matrix nor of an earlier one. A request that names no value for an upper limit gets the largest, and not the first.
func differsBeyondLimits(view registry.View, origin proto.Origin, spec *matrix.Spec, a, b proto.Workload) bool {
	difference := facts.Reader{View: view}.UpperLimits(origin, a.Name).Omit(variant.Difference(a, b))
	for _, limit := range spec.UpperLimits {
		delete(difference, limit.Name)
	}
	return len(difference) > 0
}

// describeOtherJob names a job that a policy sweeps and that is not among these variants, or returns "".
func describeOtherJob(policy *registry.Sweep, variants []proto.Workload) string {
	spec, err := matrix.Parse([]byte(policy.Source), matrix.Options{Set: policy.Set})
	switch {
	case err != nil:
		return "a matrix that this release cannot read"
	case spec.Workload.Name != variants[0].Name:
		return "the workload " + spec.Workload.Name
	}
	kept := lists.Map(variants, variant.Key)
	for _, job := range spec.Variants() {
		if !slices.Contains(kept, variant.Key(job)) && !isReplacedCommand(job, variants[0]) {
			return job.Name + " with " + proto.EnvString(variant.Difference(job, variants[0]))
		}
	}
	return ""
}

// isReplacedCommand reports whether a command has other parameters than it had. Its old job cannot run any more.
func isReplacedCommand(old, now proto.Workload) bool {
	_, isCommand := now.Command()
	namesOf := func(w proto.Workload) []string { return slices.Sorted(maps.Keys(w.WithoutVersion().Params)) }
	return isCommand && !slices.Equal(namesOf(old), namesOf(now))
}

// findEarlierVariant returns the variant that requests for the cells' workload, GPU model and chunk size stand for. It
// returns false if there is no single one, or if a variant of the cells has formulas already.
func findEarlierVariant(view registry.View, origin proto.Origin, cells []proto.Cell) (proto.Workload, bool) {
	type job struct {
		workload, gpu string
		chunkSize     int
	}
	swept := map[job]bool{}
	for _, cell := range cells {
		swept[job{cell.Workload.Name, cell.GPU, cell.ChunkSize}] = true
	}
	var sets []*registry.CoefficientSet
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		group := view.Coefficients[key].Models[0].Group
		if key.Origin == origin && swept[job{group.Workload.Name, group.GPU, group.ChunkSize}] {
			sets = append(sets, view.Coefficients[key])
		}
	}
	workloadOf := func(set *registry.CoefficientSet) proto.Workload { return set.Models[0].Group.Workload }
	if slices.ContainsFunc(lists.Map(sets, workloadOf), jobchange.VersionsOf(cells).Has) {
		return proto.Workload{}, false
	}
	first, _ := variant.KeepFirst(sets, workloadOf, func(set *registry.CoefficientSet) uint64 { return set.Asked })
	if len(lists.Distinct(lists.Map(first, workloadOf), variant.Key)) != 1 {
		return proto.Workload{}, false
	}
	return workloadOf(first[0]), true
}
