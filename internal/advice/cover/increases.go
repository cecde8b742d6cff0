package cover

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Increases are those of a whole fleet, sorted by the jobs that they apply to. The zero value has none.
type Increases struct {
	byJob map[increaseKey]registry.Increases
}

// increaseKey has no workload for the increases that apply to all.
type increaseKey struct {
	origin                proto.Origin
	gpu, driver, workload string
}

// SortIncreases prepares those of a fleet.
func SortIncreases(all registry.Increases) Increases {
	onPool := map[increaseKey]registry.Increases{}
	for _, i := range all {
		pool := increaseKey{origin: i.Origin, gpu: i.GPU, driver: i.Driver}
		onPool[pool] = append(onPool[pool], i)
	}
	byJob := map[increaseKey]registry.Increases{}
	for key, increases := range onPool {
		for _, i := range increases {
			key.workload = i.Workload
			if byJob[key] == nil {
				byJob[key] = increases.For(key.origin, key.gpu, key.driver, key.workload)
			}
		}
	}
	return Increases{byJob}
}

// For is registry.Increases.For without a look at those of other jobs.
func (all Increases) For(origin proto.Origin, gpu, driver, workload string) registry.Increases {
	if own := all.byJob[increaseKey{origin, gpu, driver, workload}]; own != nil {
		return own
	}
	return all.byJob[increaseKey{origin: origin, gpu: gpu, driver: driver}]
}
