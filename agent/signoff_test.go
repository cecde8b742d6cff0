package agent_test

import (
	"context"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/proto"
)

// lastWords is a queue that keeps an agent's last announcement, which its sign-off repeats.
type lastWords struct {
	agent.Queue
	last proto.AgentInfo
}

func (q *lastWords) Announce(ctx context.Context, a proto.AgentInfo, ttl time.Duration) error {
	q.last = a
	return q.Queue.Announce(ctx, a, ttl)
}

func TestSignOffSaysWhetherTheAgentIsMeantToRun(t *testing.T) {
	for name, c := range map[string]struct {
		idleTimeout     time.Duration
		onDemand        bool
		isDrained, want bool
	}{
		"stopped":                       {want: true},
		"scaled to 0":                   {onDemand: true},
		"drained":                       {isDrained: true},
		"a batch job at its time limit": {idleTimeout: time.Hour},
	} {
		inFleet(t, func(f *fleet) {
			deps := f.deps()
			q := &lastWords{Queue: deps.Queue}
			deps.Queue = q
			cfg := agent.Config{WorkDir: f.workDir, IdleTimeout: c.idleTimeout, OnDemand: c.onDemand}
			a, err := agent.New(cfg, deps)
			if err != nil {
				f.Fatal(err)
			}
			ended := make(chan error)
			go func() { ended <- a.Run(f.Context()) }()
			f.pass(time.Minute)
			if c.isDrained {
				f.tell(f.task(1, proto.TaskProbe), proto.Control{Drain: []proto.AgentID{f.says().ID}})
			} else {
				a.Drain("its process received a stop signal", time.Minute)
			}
			if err := <-ended; err != nil || q.last.MeantToRun != c.want {
				f.Errorf("%s: meant to run is %v, and the error %v", name, q.last.MeantToRun, err)
			}
		})
	}
}
