package formulaset

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// AddShare raises a cap or reserve by a share of what it gives beyond its CUDA context and a fixed amount.
func AddShare(c proto.Coefficients, share float64, fixed proto.Bytes) proto.Coefficients {
	c.Terms = slices.Clone(c.Terms)
	scaleGrowth(c.Terms, 1+share)
	return Add(c, "slack", share*float64(c.Bytes(0, 0)-Context(c)-fixed))
}
