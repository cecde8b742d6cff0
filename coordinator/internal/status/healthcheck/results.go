package healthcheck

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// stack is a GPU model with a driver.
type stack struct {
	origin      proto.Origin
	gpu, driver string
}

func (s stack) pool() string { return string(proto.PoolOf(s.origin, s.gpu, s.driver)) }

// reportUnmeasuredDrivers reports each installed driver without cells, if its GPU model has cells under another driver
// and some sweep needs it. driver=all then answers for it from that other driver's results.
func reportUnmeasuredDrivers(view registry.View, behind *standing.Plan) (found []health.Finding) {
	if len(behind.Behind) == 0 {
		return nil
	}
	const anyDriver = ""
	swept := map[stack]bool{}
	for key, r := range view.Records.All() {
		if r.State() != proto.CellCancelled {
			swept[stack{key.Origin, r.Cell.GPU, r.Cell.Driver}] = true
			swept[stack{key.Origin, r.Cell.GPU, anyDriver}] = true
		}
	}
	hosts := map[stack][]string{}
	for _, gpu := range view.Inventory.GPUs {
		s := stack{gpu.Origin, gpu.Stack.GPU, gpu.Stack.Driver}
		if !swept[s] && swept[stack{s.origin, s.gpu, anyDriver}] {
			hosts[s] = append(hosts[s], cmp.Or(gpu.Host, string(gpu.ID)))
		}
	}
	for s, names := range hosts {
		if next := behind.NextOn(s.origin, s.gpu, s.driver); next != "" {
			found = append(found, health.UnmeasuredDriver(s.pool(), s.gpu, s.driver, names).WithStep(next))
		}
	}
	return found
}

// listFailedCells leaves out the cells that are too large for their card, because that is a result, and those
// whose matrices are all dismissed.
func listFailedCells(view registry.View, behind *standing.Plan) (failed []health.FailedCell) {
	for _, r := range view.Records.All() {
		isFailure := r.State() == proto.CellFailed && !r.IsCheck() && r.FilledCard() == nil
		if !isFailure || len(r.Runs) == 0 || len(r.Sweeps) == 0 {
			continue
		}
		isInUse := func(id proto.MatrixID) bool { return !behind.IsDismissed(r.Key.Origin, view.Sweeps[id].Name) }
		if !slices.ContainsFunc(r.Sweeps, isInUse) {
			continue
		}
		failed = append(failed, health.FailedCell{
			Sweep:  string(r.Sweeps[len(r.Sweeps)-1]),
			Reason: r.Settled.Reason,
			At:     r.Runs[len(r.Runs)-1].AppliedTime,
		})
	}
	return failed
}
