package child

import (
	"cmp"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
)

// observed is an observation whose sizes have yet to be checked against the card.
type observed struct {
	probe.Observation
	sampler *sampler
	// outsideFell is runner.Meters.OutsideFell.
	outsideFell *int64
	// took is by the clock, even on a virtual GPU.
	took, processorTime time.Duration
	loads               []forking.Load
	// interpreter is the number of the warm interpreter that it was forked from, or 0.
	interpreter int
	// refusesAbsolutePaths is that of its sandbox.
	refusesAbsolutePaths bool
}

// takeMeters copies what the runner or the recorder has read over what was known.
func (o *observed) takeMeters(from runner.Meters) {
	mergeMeters(&o.Evidence.Meters, from)
	o.outsideFell = cmp.Or(from.OutsideFell, o.outsideFell)
}
