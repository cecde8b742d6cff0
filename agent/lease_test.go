package agent_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// Fault: an agent is cut off in the middle of a run, comes back, and is then stopped. Then: it gives the task back only
// if the lease has held, since otherwise another agent may have it.
func TestTaskIsGivenBackOnlyWithinItsLease(t *testing.T) {
	for cutOffFor, want := range map[time.Duration]string{lease / 2: "retry", 2 * lease: ""} {
		inFleet(t, func(f *fleet) {
			f.card.set(func(c *card) {
				c.run = func(ctx context.Context, _ proto.Task) (probe.Observation, error) {
					<-ctx.Done()
					return probe.Observation{}, ctx.Err()
				}
			})
			a := f.start(f.deps())
			f.publish(f.task(1, proto.TaskProbe))
			f.pass(3 * lease)
			f.failing(func(string) error { return errors.New("no answer") })
			f.pass(cutOffFor)
			f.failing(nil)
			f.pass(3 * lease)
			a.stop()
			if got := f.steps("retry"); got != want {
				t.Errorf("after %s without NATS, the agent's last word is %q, want %q", cutOffFor, got, want)
			}
		})
	}
}
