package registry

import "slices"

// A checked cell's Noise needs version 11.

func hasNoise(cells []CheckedCell) bool {
	return slices.ContainsFunc(cells, func(c CheckedCell) bool { return c.Noise > 0 })
}

func (c Command) startsNoisyChecks() bool {
	isNoisy := func(start StartCheck) bool { return hasNoise(start.Cells) }
	return c.UpdateInventory != nil && slices.ContainsFunc(c.UpdateInventory.Start, isNoisy)
}

func (c Command) withoutNoise() Command {
	if !c.startsNoisyChecks() {
		return c
	}
	c.UpdateInventory = new(*c.UpdateInventory)
	starts := slices.Clone(c.UpdateInventory.Start)
	for i := range starts {
		starts[i].Cells = slices.Clone(starts[i].Cells)
		for k := range starts[i].Cells {
			starts[i].Cells[k].Noise = 0
		}
	}
	c.UpdateInventory.Start = starts
	return c
}

func (v View) hasNoisyChecks() bool {
	isNoisy := func(check *GPUCheck) bool { return check != nil && hasNoise(check.Cells) }
	for _, gpu := range v.Inventory.GPUs {
		if isNoisy(gpu.Check) || isNoisy(gpu.Previous) {
			return true
		}
	}
	return false
}
