package matrix

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// brokenQueue is a fleet that takes some time to find that its queue does not answer. Its inventory has a simulated GPU
// that was online until then, and a real one that was not.
type brokenQueue struct{ delay time.Duration }

func (q brokenQueue) Agents(ctx context.Context) (api.AgentList, error) {
	select {
	case <-time.After(q.delay):
		return api.AgentList{}, &api.Problem{Code: api.CodeUnavailable}
	case <-ctx.Done():
		return api.AgentList{}, ctx.Err()
	}
}

func (brokenQueue) AllAgents(ctx context.Context) (api.AgentList, error) {
	if ctx.Err() != nil {
		return api.AgentList{}, ctx.Err()
	}
	return api.AgentList{Agents: []proto.AgentInfo{
		{Origin: proto.OriginSimulated, State: proto.AgentIdle},
		{Origin: proto.OriginMeasured, State: proto.AgentOffline},
	}}, nil
}

func TestOriginsComeFromTheInventoryWhileTheQueueIsAwayOrSlow(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			got := onlineOrigins(t.Context(), brokenQueue{delay})
			if !slices.Equal(got, []string{string(proto.OriginSimulated)}) {
				t.Errorf("if the fleet answers after %s, the origins are %q", delay, got)
			}
		})
	}
}
