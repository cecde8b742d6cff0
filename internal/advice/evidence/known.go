package evidence

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// FindOrigin returns the origin under which the fleet has results or cells of a workload. If none is wanted, it prefers
// the one that an answer would.
func FindOrigin(x *Index, view registry.View, workload string, wanted proto.Origin) (_ proto.Origin, isKnown bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.followLocked(view)
	for _, origin := range []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported} {
		if (wanted == "" || wanted == origin) && len(x.subjects[workloadKey{origin, workload}]) > 0 {
			return origin, true
		}
	}
	return "", false
}

// ListWorkloads returns the origins of each workload of which the fleet has results or cells, in no order.
func ListWorkloads(x *Index, view registry.View) map[string][]proto.Origin {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.followLocked(view)
	origins := map[string][]proto.Origin{}
	for workload, variants := range x.subjects {
		if len(variants) > 0 {
			origins[workload.name] = append(origins[workload.name], workload.origin)
		}
	}
	return origins
}
