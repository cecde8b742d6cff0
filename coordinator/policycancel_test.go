package coordinator

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
)

// agentsFunc lists agents with a function.
type agentsFunc func() []proto.AgentInfo

func (list agentsFunc) Agents(context.Context) ([]proto.AgentInfo, error) { return list(), nil }

func TestAPolicyThatEndsWhileAgentsAreListedStartsNothing(t *testing.T) {
	w := newTown(t)
	w.settleIn(driver, 0)
	policy := w.order(matrixWithPolicy("[64, 66]", "{on: new-stack}"))
	w.settled(policy)
	cancelThenList := func() []proto.AgentInfo {
		if _, err := w.c.Cancel(w.ctx, policy); err != nil {
			t.Fatal(err)
		}
		stack := proto.Stack{GPU: gpu, Driver: newDriver}
		return []proto.AgentInfo{{ID: "late", Origin: proto.OriginMeasured, Stack: stack}}
	}
	rollouts, err := rollout.New(rollout.Deps{
		Registry: w.c.registry, Agents: agentsFunc(cancelThenList), Panics: w.c.panics,
		Log: slog.New(slog.DiscardHandler), Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := rollouts.Begin().StartSweeps(w.ctx); err != nil {
		t.Fatal(err)
	}
	if sweeps := len(w.registry.View().Sweeps); sweeps != 1 {
		t.Errorf("there are %d sweeps, want only that of the policy", sweeps)
	}
}
