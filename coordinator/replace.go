package coordinator

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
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
		if job := describeOtherJob(previous, spec.Workload); job != "" {
			expansion.Rollout = nil
			notify(fmt.Sprintf("no rollout policy was set, because %s has this name and is for %.200s: "+
				"give your matrix another name, or add --yes to replace that policy", previous.ID, job))
		}
	}
	if first, found := findEarlierVariant(view, r.Origin, expansion.Cells); found {
		notify(fmt.Sprintf("%s was first swept with %.200s, and requests keep getting that unless they name %.200s",
			first.Name, proto.EnvString(variant.Difference(first, spec.Workload)),
			proto.EnvString(variant.Difference(spec.Workload, first))))
	}
}

// describeOtherJob names what a policy sweeps, or returns "" if that is the given workload with the same parameters.
func describeOtherJob(policy *registry.Sweep, workload proto.Workload) string {
	spec, err := matrix.Parse([]byte(policy.Source), matrix.Options{Set: policy.Set})
	switch {
	case err != nil:
		return "a matrix that this release cannot read"
	case spec.Workload.Name != workload.Name:
		return "the workload " + spec.Workload.Name
	case variant.Key(spec.Workload) != variant.Key(workload):
		return workload.Name + " with " + proto.EnvString(variant.Difference(spec.Workload, workload))
	}
	return ""
}

// findEarlierVariant returns the variant that requests for the cells' workload, GPU model and chunk size stand for. It
// returns false if there is none, or if the cells' own variant has formulas already.
func findEarlierVariant(view registry.View, origin proto.Origin, cells []proto.Cell) (proto.Workload, bool) {
	type job struct {
		workload, gpu string
		chunkSize     int
	}
	swept := map[job]bool{}
	for _, cell := range cells {
		swept[job{cell.Workload.Name, cell.GPU, cell.ChunkSize}] = true
	}
	var first *registry.CoefficientSet
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		set := view.Coefficients[key]
		group := set.Models[0].Group
		if key.Origin != origin || !swept[job{group.Workload.Name, group.GPU, group.ChunkSize}] {
			continue
		}
		if variant.Key(group.Workload) == variant.Key(cells[0].Workload) {
			return proto.Workload{}, false
		}
		if first == nil || set.Asked < first.Asked {
			first = set
		}
	}
	if first == nil {
		return proto.Workload{}, false
	}
	return first.Models[0].Group.Workload, true
}
