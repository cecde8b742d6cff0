package coordinator

import (
	"cmp"
	"errors"

	"github.com/oomfleet/oomfleet/coordinator/internal/catchup"
	"github.com/oomfleet/oomfleet/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/proto"
)

// catchUpTracker follows which matrices are behind, as the API of one leader does.
type catchUpTracker struct {
	catchup.Tracker
	index recommend.Index
}

func (r *rig) planBehind() *catchup.Plan {
	return r.catchUp.Plan(catchup.Fleet{View: r.replica.View(), Agents: r.known(), Index: &r.catchUp.index})
}

// listBehind returns the matrices of the finding, which are out of date or miss a GPU.
func (r *rig) listBehind() []health.Sweep {
	for _, f := range r.planBehind().Findings() {
		return *f.Sweeps
	}
	return nil
}

// outdated returns the newest sweep of each of them.
func (r *rig) outdated() []proto.MatrixID {
	var ids []proto.MatrixID
	return append(ids, lists.Map(r.listBehind(), func(s health.Sweep) proto.MatrixID { return s.Matrix.ID })...)
}

// startRemeasure does what fleetctl matrix submit --remeasure does without a file, and returns the sweeps.
func (r *rig) startRemeasure(request SubmitRequest) (started []SubmitReply) {
	r.t.Helper()
	const mostSweeps = 500
	request.Origin = cmp.Or(request.Origin, proto.OriginMeasured)
	request.Remeasure = true
	for range mostSweeps {
		reply, err := r.c.Submit(r.t.Context(), request)
		if refused, isRefused := errors.AsType[*RefusedError](err); isRefused && refused.Why == NothingOutdated {
			return started
		}
		r.must(err)
		started = append(started, reply)
		if reply.Last {
			return started
		}
	}
	r.t.Fatalf("--remeasure does not end, and has come to %s", started[len(started)-1].Matrix.ID)
	return nil
}
