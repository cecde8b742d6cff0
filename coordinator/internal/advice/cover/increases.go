package cover

import "github.com/oomfleet/oomfleet/proto"

// Increases are those of a whole fleet, sorted by the jobs that they apply to. The zero value has none.
type Increases struct {
	byJob map[increaseKey]IncreaseList
}

// increaseKey has no workload for the increases that apply to all.
type increaseKey struct {
	origin                proto.Origin
	gpu, driver, workload string
}

// SortIncreases prepares those of a fleet.
func SortIncreases(all IncreaseList) Increases {
	onPool := map[increaseKey]IncreaseList{}
	for _, i := range all {
		pool := increaseKey{origin: i.Origin, gpu: i.GPU, driver: i.Driver}
		onPool[pool] = append(onPool[pool], i)
	}
	byJob := map[increaseKey]IncreaseList{}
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

// For is IncreaseList.For without a look at those of other jobs.
func (all Increases) For(origin proto.Origin, gpu, driver, workload string) IncreaseList {
	if own := all.byJob[increaseKey{origin, gpu, driver, workload}]; own != nil {
		return own
	}
	return all.byJob[increaseKey{origin: origin, gpu: gpu, driver: driver}]
}
