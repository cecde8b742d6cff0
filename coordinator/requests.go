package coordinator

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// add commits a sweep that somebody asked for, under its id or the first free one
// behind it. Two requests that come at once and take the same id for free make two
// sweeps all the same, where each is to have its own. It fails with a RefusedError
// and as Registry.Propose does.
func (c *Coordinator) add(ctx context.Context, sweep registry.AddSweep, own bool) (SubmitReply, error) {
	for {
		try := sweep
		try.ID = freeID(c.registry.View(), sweep, own)
		reply, err := c.registry.Propose(ctx, registry.Command{AddSweep: &try})
		if err != nil {
			return SubmitReply{}, err
		}
		made := c.registry.View().Sweeps[try.ID]
		if own && !reply.Accepted && made != nil && (sweep.Request == "" || made.Request != sweep.Request) {
			continue // another request came in between: those without a key are others too
		}
		if reply.Refused != "" {
			return SubmitReply{}, &RefusedError{Why: reply.Refused}
		}
		return SubmitReply{Matrix: proto.MatrixRef{Name: sweep.Name, ID: reply.Sweep},
			New: reply.New, Known: reply.Known, Settled: reply.Settled, Index: reply.Index}, nil
	}
}

// made answers a request that has made its sweep already.
func (c *Coordinator) made(s *registry.Sweep) (SubmitReply, error) {
	v := c.registry.View()
	c.log.Info("duplicate request, returning the existing sweep", "sweep", s.ID)
	sum := new(registry.Tally).Summary(v, s)
	return SubmitReply{Matrix: sum.Matrix, Known: sum.Counts.Total - sum.Counts.Settled(), Settled: sum.Counts.Settled(), Index: v.AppliedIndex}, nil
}

func otherRequest(made *registry.Sweep) error {
	return &RefusedError{Why: fmt.Sprintf("idempotency key %s was already used for a different sweep, %s: use a key for one request only", made.Request, made.ID)}
}

// Acknowledge closes the rollouts of a sweep, as they stand in seen. by is the name of the operator's token, if there
// is one. It fails with a RefusedError and as Registry.Propose does; only the leader can do it.
func (c *Coordinator) Acknowledge(ctx context.Context, id proto.MatrixID, by string, seen []proto.Severity) error {
	cmd := registry.Command{Acknowledge: &registry.Acknowledge{ID: id, Acknowledgement: proto.Acknowledgement{By: by, Seen: seen}}}
	if _, err := c.request(ctx, cmd); err != nil {
		return fmt.Errorf("acknowledge %s: %w", id, err)
	}
	c.log.Info("rollout acknowledged", "sweep", id)
	return nil
}

// CountOpenRolloutsWith gives the metric of open rollouts its source; see rollout.CountOpen.
func (c *Coordinator) CountOpenRolloutsWith(count rollout.CountOpen) { c.rollout.CountOpenWith(count) }
