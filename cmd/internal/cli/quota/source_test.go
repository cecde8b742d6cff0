package quota

import (
	"context"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func TestSourceFindsALateFleetAndKeepsIt(t *testing.T) {
	fleet := new(api.Client)
	s := quotaSource{openFleet: func() (*api.Client, error) { return fleet, nil }}
	for i, down := range []bool{true, false, true} {
		s.usesBuiltIn = func(context.Context) bool { return down }
		if got, err := s.client(t.Context()); err != nil || got == nil || (got == fleet) != (i > 0) {
			t.Errorf("question %d: asks the fleet: %v, error: %v", i, got == fleet, err)
		}
	}
}
