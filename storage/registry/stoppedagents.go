package registry

import "slices"

// Builds up to 0.11.0 do not know Sighting.Stopped, so it needs version 11.

func (u *UpdateInventory) hasStoppedAgents() bool {
	return slices.ContainsFunc(u.Seen, func(s Sighting) bool { return s.Stopped })
}

func withoutStopped(seen []Sighting) []Sighting {
	seen = slices.Clone(seen)
	for i := range seen {
		seen[i].Stopped = false
	}
	return seen
}

func (inv Inventory) hasStoppedAgents() bool {
	for _, gpu := range inv.GPUs {
		if gpu.Stopped {
			return true
		}
	}
	return false
}
