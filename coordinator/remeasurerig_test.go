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

func (r *Rig) PlanBehind() *catchup.Plan {
	return r.catchUp.Plan(catchup.Fleet{View: r.Replica.View(), Agents: r.known(), Index: &r.catchUp.index})
}

// listBehind returns the matrices of the finding, which are out of date or miss a GPU.
func (r *Rig) ListBehind() []health.Sweep {
	for _, f := range r.PlanBehind().Findings() {
		return *f.Sweeps
	}
	return nil
}

// outdated returns the newest sweep of each of them.
func (r *Rig) Outdated() []proto.MatrixID {
	var ids []proto.MatrixID
	return append(ids, lists.Map(r.ListBehind(), func(s health.Sweep) proto.MatrixID { return s.Matrix.ID })...)
}

// startRemeasure does what fleetctl matrix submit --remeasure does without a file, and returns the sweeps.
func (r *Rig) StartRemeasure(request SubmitRequest) (started []SubmitReply) {
	r.T.Helper()
	const mostSweeps = 500
	request.Origin = cmp.Or(request.Origin, proto.OriginMeasured)
	request.Remeasure = true
	for range mostSweeps {
		reply, err := r.Leader.Submit(r.T.Context(), request)
		if refused, isRefused := errors.AsType[*RefusedError](err); isRefused && refused.Why == NothingOutdated {
			return started
		}
		r.Must(err)
		started = append(started, reply)
		if reply.Last {
			return started
		}
	}
	r.T.Fatalf("--remeasure does not end, and has come to %s", started[len(started)-1].Matrix.ID)
	return nil
}
