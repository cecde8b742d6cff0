package quota

import (
	"context"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/advice/builtin"
)

// quotaSource chooses whom a service asks. It may start before this machine's coordinator,
// so it keeps looking for one. It never goes back to the built-in data, which does not
// know the fleet's drivers.
type quotaSource struct {
	usesBuiltIn func(context.Context) bool
	openFleet   func() (*api.Client, error)

	mu             sync.Mutex
	fleet, builtIn *api.Client
}

func (s *quotaSource) client(ctx context.Context) (_ *api.Client, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.fleet != nil:
		return s.fleet, nil
	case !s.usesBuiltIn(context.WithoutCancel(ctx)): // a cancelled dial would look like a fleet
		s.fleet, err = s.openFleet()
		return s.fleet, err
	case s.builtIn == nil:
		s.builtIn, err = builtin.Client()
	}
	return s.builtIn, err
}
