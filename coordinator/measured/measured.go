// Package measured exists only for released names. It publishes the built-in boundaries of ESMFold.
package measured

import (
	"github.com/oomfleet/oomfleet/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Open gives the view of what was measured. Programs may be nil, since a quota.Adviser
// with Carried set has memory models of its own. Else it is the text of a family that
// holds for the same card, which the view names by its digest.
func Open(programs []byte) (registry.View, error) { return builtin.OpenWithModels(programs) }
