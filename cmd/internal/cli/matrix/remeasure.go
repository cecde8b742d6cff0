package matrix

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// remeasureOptions are those of submit --remeasure without a file. An empty origin is any.
type remeasureOptions struct {
	origin      proto.Origin
	again, wait bool
}

// remeasureOutdated starts the sweeps for all answers that are out of date or miss a GPU.
func (a *app) remeasureOutdated(ctx context.Context, client *api.Client, o remeasureOptions) (failed error) {
	started, leftToOthers, err := a.startOutdated(ctx, client, o)
	if err != nil {
		return a.Explain(err)
	}
	left, err := listLeftBehind(ctx, client, o.origin)
	if err != nil {
		left = []string{"some answers may still be out of date, since the fleet's findings could not be read (" +
			statustext.OneLine(err.Error()) + "); run fleetctl cluster status"}
	}
	if leftToOthers != "" && len(started)+len(left) > 0 {
		left = append(left, leftToOthers)
	}
	switch {
	case len(started) > 0:
		fmt.Fprintln(a.Err, describeEffort(started))
	case len(left) == 0:
		fmt.Fprintln(a.Err, cmp.Or(leftToOthers, coordinator.NothingOutdated))
	default:
		fmt.Fprintln(a.Err, "nothing was started")
	}
	for _, line := range left {
		fmt.Fprintln(a.Err, statustext.Fold("note: "+line))
	}
	if !o.wait {
		return nil
	}
	followed := map[proto.MatrixID]bool{}
	for _, reply := range started {
		failed = cmp.Or(failed, a.followAll(ctx, client, reply.Matrix.ID, followed))
	}
	return failed
}

// followAll waits for a sweep, unless it is among the followed ones. If it is that of a reported size, it also waits
// for those that the fleet starts after it.
func (a *app) followAll(
	ctx context.Context, client *api.Client, id proto.MatrixID, followed map[proto.MatrixID]bool,
) error {
	if followed[id] {
		return nil
	}
	followed[id] = true
	failed := a.follow(ctx, client, id, false)
	for {
		later, err := a.awaitFollowUp(ctx, client, id)
		if err != nil {
			return cmp.Or(failed, a.Explain(err))
		}
		next := slices.IndexFunc(later, func(other proto.MatrixID) bool { return !followed[other] })
		if next < 0 {
			return failed
		}
		failed = cmp.Or(failed, a.followAll(ctx, client, later[next], followed))
	}
}

// awaitFollowUp returns the sweeps that follow one of a reported size, once the fleet has started them all.
func (a *app) awaitFollowUp(ctx context.Context, client *api.Client, id proto.MatrixID) ([]proto.MatrixID, error) {
	lastAnswer := time.Now()
	hasSaidWhy := false
	for range cli.Poll(ctx, followEvery) {
		progress, err := client.Progress(ctx, id)
		switch {
		case cli.HasCode(err, api.CodeNotFound): // it was removed
			return nil, nil
		case err != nil && time.Since(lastAnswer) > silenceLimit:
			return nil, err
		case err != nil:
			continue
		case !progress.FollowUp.IsPending:
			return progress.FollowUp.Sweeps, nil
		case !hasSaidWhy:
			fmt.Fprintln(a.Err, "waiting until the fleet knows whether the whole job has changed")
			hasSaidWhy = true
		}
		lastAnswer = time.Now()
	}
	return nil, fmt.Errorf("stopped waiting for what follows %s: %w; the fleet goes on", id, context.Cause(ctx))
}

// startOutdated asks for one sweep after another, until none is left. leftToOthers names those of other teams.
func (a *app) startOutdated(
	ctx context.Context, client *api.Client, o remeasureOptions,
) (started []coordinator.SubmitReply, leftToOthers string, err error) {
	for isLast := false; !isLast; {
		s := api.Submission{
			Origin:     cmp.Or(o.origin, proto.OriginMeasured),
			OnlyOrigin: o.origin != "",
			Remeasure:  true,
			Again:      o.again,
			Request:    rand.Text(),
		}
		reply, err := submit(ctx, client, s, o.wait, a.Err)
		refusal, _ := errors.AsType[*api.Problem](err)
		if api.HasCause(err, proto.ProblemNothingOutdated) {
			if refusal.LeftToOthers {
				leftToOthers = refusal.Message
			}
			return started, leftToOthers, nil
		}
		if err != nil {
			return nil, "", err
		}
		if o.wait {
			a.submitted(a.Err, reply)
		} else if err := a.printStarted(ctx, client, reply); err != nil {
			return nil, "", err
		}
		started = append(started, reply)
		isLast = reply.Last
	}
	return started, "", nil
}

func describeEffort(started []coordinator.SubmitReply) string {
	runs := 0
	for _, reply := range started {
		runs += reply.Runs
	}
	return "started " + cli.Counted(len(started), "sweep") + "; that takes about " + cli.Counted(runs, "run")
}

// listLeftBehind returns a line for each reason for which sweeps stay behind although all has been started that can be.
func listLeftBehind(ctx context.Context, client *api.Client, origin proto.Origin) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, api.HealthTimeout)
	defer cancel()
	found, err := client.Health(ctx)
	if err != nil {
		return nil, err
	}
	var listed, left []health.Sweep
	for _, f := range found.Findings {
		if f.Sweeps != nil {
			listed = append(listed, *f.Sweeps...)
		}
	}
	isLeft := func(r health.SweepReason) bool { return r.Next != health.NextRemeasure }
	for _, sweep := range listed {
		// The findings may be a second old, and so not know of the sweeps that have just been started.
		sweep.Reasons = lists.Keep(sweep.Reasons, isLeft)
		if origin == "" || sweep.Origin == origin {
			left = append(left, sweep)
		}
	}
	return health.Finding{Sweeps: &left}.Lines(), nil
}
