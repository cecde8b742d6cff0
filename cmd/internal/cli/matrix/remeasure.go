package matrix

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/fleet/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// remeasureOptions are those of submit --remeasure without a file. An empty origin is any.
type remeasureOptions struct {
	origin      proto.Origin
	again, wait bool
}

// remeasureOutdated starts the sweeps for all answers that are out of date or miss a GPU.
func (a *app) remeasureOutdated(ctx context.Context, client *api.Client, o remeasureOptions) (failed error) {
	started, err := a.startOutdated(ctx, client, o)
	if err != nil {
		return a.Explain(err)
	}
	left, err := listLeftBehind(ctx, client, o.origin)
	if err != nil {
		left = []string{"some answers may still be out of date, since the fleet's findings could not be read (" +
			statustext.OneLine(err.Error()) + "); run fleetctl cluster status"}
	}
	switch {
	case len(started) > 0:
		fmt.Fprintln(a.Err, describeEffort(started))
	case len(left) == 0:
		fmt.Fprintln(a.Err, coordinator.NothingOutdated)
	default:
		fmt.Fprintln(a.Err, "nothing was started")
	}
	for _, line := range left {
		fmt.Fprintln(a.Err, statustext.Fold("note: "+line))
	}
	if !o.wait {
		return nil
	}
	for _, reply := range started {
		failed = cmp.Or(failed, a.follow(ctx, client, reply.Matrix.ID, false))
	}
	return failed
}

// startOutdated asks for one sweep after another, until none is left.
func (a *app) startOutdated(
	ctx context.Context, client *api.Client, o remeasureOptions,
) (started []coordinator.SubmitReply, err error) {
	for isLast := false; !isLast; {
		s := api.Submission{
			Origin:     cmp.Or(o.origin, proto.OriginMeasured),
			OnlyOrigin: o.origin != "",
			Remeasure:  true,
			Again:      o.again,
			Request:    rand.Text(),
		}
		reply, err := submit(ctx, client, s, o.wait, a.Err)
		if api.HasCause(err, proto.ProblemNothingOutdated) {
			break
		}
		if err != nil {
			return nil, err
		}
		if o.wait {
			a.submitted(a.Err, reply)
		} else if err := a.printStarted(ctx, client, reply); err != nil {
			return nil, err
		}
		started = append(started, reply)
		isLast = reply.Last
	}
	return started, nil
}

func describeEffort(started []coordinator.SubmitReply) string {
	runs := 0
	for _, reply := range started {
		runs += reply.Runs
	}
	text := "started " + cli.Counted(len(started), "sweep")
	if runs == 0 { // a coordinator before 0.12.0 does not say
		return text
	}
	return text + "; that takes about " + cli.Counted(runs, "run")
}

// listLeftBehind returns a line for each reason for which sweeps stay behind although all has been started that can be.
func listLeftBehind(ctx context.Context, client *api.Client, origin proto.Origin) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, api.HealthTimeout)
	defer cancel()
	found, err := client.Health(ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(found.Findings, func(f api.Finding) bool { return f.Sweeps != nil })
	if at < 0 {
		return nil, nil
	}
	isLeft := func(r health.SweepReason) bool { return r.Next != health.NextRemeasure }
	var left []health.Sweep
	for _, sweep := range *found.Findings[at].Sweeps {
		// The findings may be a second old, and so not know of the sweeps that have just been started.
		sweep.Reasons = lists.Keep(sweep.Reasons, isLeft)
		if origin == "" || sweep.Origin == origin {
			left = append(left, sweep)
		}
	}
	return health.Finding{Sweeps: &left}.Lines(), nil
}
