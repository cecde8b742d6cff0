package cover

import "github.com/oomfleet/oomfleet/storage/registry"

// This is all that the package takes from the registry: plain values, which refer to no run.

// IncreaseList says by how much some jobs have come to need more than they used to.
type IncreaseList = registry.Increases

const tolerance = registry.Tolerance
