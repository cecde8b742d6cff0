package quota

import (
	"context"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

// quotaSource chooses whom a service asks. It may start before this machine's coordinator,
// so it keeps looking for one. It never goes back to the built-in data, which does not
// know the fleet's drivers.
type quotaSource struct {
	usesBuiltIn func(context.Context) bool
	openFleet   func() (*api.Client, error)

	mu    sync.Mutex
	fleet *api.Client
}

func (s *quotaSource) client(ctx context.Context) (_ *api.Client, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fleet == nil {
		if s.usesBuiltIn(context.WithoutCancel(ctx)) { // a cancelled dial would look like a fleet
			return api.BuiltInClient()
		}
		s.fleet, err = s.openFleet()
	}
	return s.fleet, err
}
