package matrix

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
)

// agentsReturnWithin is how long agents take to announce themselves to a queue that is back: twice the time between
// two announcements. A matrix that asks for what is installed would miss some of them before that.
const agentsReturnWithin = 10 * time.Second

// submitter is the part of api.Client that a submission needs.
type submitter interface {
	Submit(ctx context.Context, s api.Submission) (coordinator.SubmitReply, error)
	Agents(ctx context.Context) (api.AgentList, error)
}

// submit sends a submission, which counts once however often it is sent. For a user who waits anyway, it rides out a
// queue that is away for less than silenceLimit, and says so on w.
func submit(
	ctx context.Context, client submitter, s api.Submission, wait bool, w io.Writer,
) (coordinator.SubmitReply, error) {
	send := func(ctx context.Context) (coordinator.SubmitReply, error) { return client.Submit(ctx, s) }
	reply, err := cli.UntilLeader(ctx, send)
	if !wait || !cli.HasCode(err, api.CodeUnavailable) {
		return reply, err
	}
	fmt.Fprintf(w, "%v; trying again for a minute\n", err)
	deadline := time.Now().Add(silenceLimit)
	for cli.HasCode(err, api.CodeUnavailable) && time.Now().Before(deadline) {
		if !awaitAgents(ctx, client, deadline) {
			break
		}
		reply, err = cli.UntilLeader(ctx, send)
	}
	if err != nil && ctx.Err() != nil {
		return reply, context.Cause(ctx)
	}
	return reply, err
}

// awaitAgents waits until the queue answers, and its agents have had time to return. It is false if the queue does
// not answer a question that was asked after the deadline, or when ctx ends.
func awaitAgents(ctx context.Context, client submitter, deadline time.Time) bool {
	for range cli.Poll(ctx, time.Second) {
		isLastTry := time.Now().After(deadline)
		if _, err := client.Agents(ctx); err == nil {
			break
		}
		if isLastTry {
			return false
		}
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(agentsReturnWithin):
		return true
	}
}
