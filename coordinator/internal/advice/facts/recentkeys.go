package facts

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// keyedGroup is a group with the keys of its entry in the index.
type keyedGroup struct {
	proto.Group
	workload workloadKey
	variant  variantKey
}

func withKeys(origin proto.Origin, g proto.Group) keyedGroup {
	workload, variant := keysOf(origin, g)
	return keyedGroup{g, workload, variant}
}

// recentKeys spares the cells of a large sweep the work of making the same few keys again and again. They share their
// maps of parameters and variables, so those can be compared by their addresses. The zero value is ready.
type recentKeys struct {
	groups [16]keyedGroup
	made   int
}

func (r *recentKeys) find(origin proto.Origin, g proto.Group) keyedGroup {
	for i := range min(r.made, len(r.groups)) {
		known := &r.groups[i]
		hasSameMaps := registry.Same(known.Workload.Params, g.Workload.Params) && registry.Same(known.Env, g.Env)
		hasSameStack := known.GPU == g.GPU && known.Driver == g.Driver
		isSameJob := known.workload == workloadKey{origin, g.Workload.Name} && known.ChunkSize == g.ChunkSize
		if hasSameMaps && hasSameStack && isSameJob {
			return keyedGroup{g, known.workload, known.variant}
		}
	}

	keyed := withKeys(origin, g)
	r.groups[r.made%len(r.groups)] = keyed
	r.made++
	return keyed
}
