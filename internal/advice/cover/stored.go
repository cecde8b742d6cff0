package cover

import "github.com/oomfleet/oomfleet/storage/registry"

// This is all that the package takes from the registry: plain values, which refer to no run.

type (
	// IncreaseList says by how much some jobs have come to need more than they used to.
	IncreaseList = registry.Increases
	// GrownRun is the run that showed such an increase.
	GrownRun = registry.GrownRun
)

const tolerance = registry.Tolerance
