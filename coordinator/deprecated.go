package coordinator

import (
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// BaseOf returns the sweep and driver that a sweep is compared with.
//
// Deprecated: Use rollout.BaseOf.
func BaseOf(v registry.View, s *registry.Sweep) (base *registry.Sweep, driver string, newer bool) {
	return rollout.BaseOf(v, s)
}
