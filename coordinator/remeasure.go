package coordinator

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// NothingOutdated is why a request to measure again is refused if it has no matrix, and no sweep needs it.
const NothingOutdated = "no result is known to be out of date: name a matrix file to measure its cells again, or " +
	"look for a change with fleetctl agents check --all"

// catchUpWatch keeps what saves work from one plan to the next. It stays empty until somebody asks for one.
type catchUpWatch struct {
	tracker standing.Tracker
	index   recommend.Index
}

// planCatchUp says which of the caller's sweeps are behind on today's GPUs.
func (c *Coordinator) planCatchUp(ctx context.Context, online []proto.AgentInfo) *standing.Plan {
	view := c.registry.View()
	agents := inventory.List(view, online, c.queue.SignedOff(), c.now())
	fleet := standing.Fleet{View: view, Agents: agents, Index: &c.catchUp.index}
	if caller := ownership.CallerOf(ctx); !caller.MayChangeAll() {
		fleet.IsOthers = func(origin proto.Origin, name string) bool {
			_, err := caller.ClaimMatrix(view, origin, name)
			return err != nil
		}
	}
	return c.catchUp.tracker.Plan(fleet)
}

// describeLeftToOthers names the matrices that stay behind because they are not the caller's, or returns "".
func (c *Coordinator) describeLeftToOthers(ctx context.Context, online []proto.AgentInfo) string {
	const mostNamed = 5
	if ownership.CallerOf(ctx).MayChangeAll() {
		return ""
	}
	names := c.planCatchUp(ctx, online).LeftToOthers
	if len(names) == 0 {
		return ""
	}
	const form = "this token measures only the matrices of the team %s again; " +
		"%s must wait for their own teams, or an admin"
	return fmt.Sprintf(form, ownership.CallerOf(ctx).Team, lists.JoinFirst(names, mostNamed))
}

// takesOrigin reports whether a request without a matrix is for the sweeps of an origin.
func (r SubmitRequest) takesOrigin(origin proto.Origin) bool {
	return !r.OnlyOrigin || origin == r.Origin
}

// remeasureOutdated starts the next sweep for answers that are out of date or miss a GPU, or else for a size at which
// jobs have reported trouble.
func (c *Coordinator) remeasureOutdated(ctx context.Context, r SubmitRequest) (SubmitReply, error) {
	if made := c.registry.View().Requested(r.Request); made != nil {
		if made.Remeasured || made.CatchUp != nil || made.IsForReport() {
			return c.made(made)
		}
		return SubmitReply{}, otherRequest(made)
	}
	online, err := c.queue.Agents(ctx)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("%w: %w", ErrAgentsUnknown, err)
	}
	online, notices, err := c.addChangedCopies(ctx, r, online)
	if err != nil {
		return SubmitReply{}, err
	}
	orders := c.listOrders(ctx, r, online)
	if len(orders) == 0 {
		return c.measureWaitingSize(ctx, r, c.describeLeftToOthers(ctx, online))
	}
	reply, err := c.startOrder(ctx, r, orders[0], online)
	if err != nil {
		return SubmitReply{}, err
	}
	reply.Notices = notices
	// With Again, cells that have failed in the meantime would be due once more.
	isLastOrder := len(orders) == 1 || len(c.listOrders(ctx, r, online)) == 0
	reply.Last = isLastOrder && len(c.listWaitingSizesFor(ctx, r)) == 0
	if !reply.Last {
		return reply, nil
	}
	if left := c.describeLeftToOthers(ctx, online); left != "" {
		reply.Notices = append(reply.Notices, matrix.Problem{Message: left})
	}
	return reply, nil
}

func (c *Coordinator) listOrders(ctx context.Context, r SubmitRequest, online []proto.AgentInfo) []standing.Order {
	orders := c.planCatchUp(ctx, online).Orders(r.Again)
	return lists.Keep(orders, func(o standing.Order) bool { return r.takesOrigin(o.Of.Origin) })
}

func (c *Coordinator) listWaitingSizesFor(ctx context.Context, r SubmitRequest) []jobstatus.Inquiry {
	view := c.registry.View()
	return lists.Keep(c.newReportTerm().listWaitingSizes(ctx, view), func(i jobstatus.Inquiry) bool {
		return r.takesOrigin(i.Origin) && ownership.CallerOf(ctx).HasJob(view, i.Origin, i.Size.Cell.Workload)
	})
}

// addChangedCopies makes a version of each changed job that is behind, as the submission of its matrix would. It
// returns the agents' newest announcements.
func (c *Coordinator) addChangedCopies(
	ctx context.Context, r SubmitRequest, online []proto.AgentInfo,
) (_ []proto.AgentInfo, notices matrix.Problems, err error) {
	changed := lists.Keep(c.planCatchUp(ctx, online).Changed(), func(job standing.Copy) bool {
		return r.takesOrigin(job.Origin)
	})
	for _, jobs := range lists.Group(changed, func(job standing.Copy) proto.Origin { return job.Origin }) {
		asked := matrix.Expansion{Cells: lists.Map(jobs, func(job standing.Copy) proto.Cell { return job.Like })}
		online, err = c.addUnknownCopies(ctx, jobs[0].Origin, &asked, online)
		if err != nil {
			return nil, nil, fmt.Errorf("store the changed jobs: %w", err)
		}
		notices = slices.Concat(notices, asked.Notices)
	}
	return online, notices, nil
}

func (c *Coordinator) startOrder(
	ctx context.Context, r SubmitRequest, order standing.Order, online []proto.AgentInfo,
) (SubmitReply, error) {
	sweep := rollout.SweepOf(c.registry.View(), order)
	sweep.Request = r.Request
	sweep.By = r.By
	if !order.Remeasure {
		sweep = withJobChange(c.registry.View(), sweep, online)
	}
	reply, err := c.add(ctx, sweep, true)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("measure %s again: %w", sweep.Name, err)
	}
	c.log.Info("matrix measured again", "sweep", reply.Matrix.ID, "origin", sweep.Origin, "cells", len(sweep.Cells))
	return c.describeStart(reply), nil
}

// catchUpAfter measures what a reported size has shown to be out of date, as another request of its operator would.
func (c *Coordinator) catchUpAfter(ctx context.Context, reported *registry.Sweep) error {
	online, err := c.queue.Agents(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAgentsUnknown, err)
	}
	record := c.registry.View().ReportedRecord(reported)
	request := SubmitRequest{Origin: reported.Origin, OnlyOrigin: true, By: reported.By}
	isOfWorkload := func(o standing.Order) bool { return o.Cells[0].Workload.Name == record.Cell.Workload.Name }
	listDue := func() []standing.Order { return lists.Keep(c.listOrders(ctx, request, online), isOfWorkload) }
	for range listDue() {
		orders := listDue() // starting one may change the others
		if len(orders) == 0 {
			break
		}
		if _, err := c.startOrder(ctx, request, orders[0], online); err != nil {
			return err
		}
	}
	hasRun := slices.ContainsFunc(record.Runs, func(run registry.Run) bool { return run.Index > reported.Index })
	if record.Check == nil || hasRun {
		return nil
	}
	// The sweep has only made a cell of a check run, and the next one records it.
	return c.measureWaitingSizesOf(ctx, reported.Origin, jobchange.VersionsOf([]proto.Cell{record.Cell}))
}

// remeasureUnnamedTwins runs the cells again that differ from a sweep's only in naming no torch, and that ran under the
// one that it names. An upgrade in mid-sweep leaves such twins, whose results would otherwise hold the answers up.
func (c *Coordinator) remeasureUnnamedTwins(ctx context.Context, of registry.AddSweep) (notices matrix.Problems) {
	view := c.registry.View()
	var twins []*registry.Record
	for _, named := range of.Cells {
		cell := named
		cell.Torch = ""
		cell.CUDA = ""
		twin := view.Records.Get(registry.Key{Origin: of.Origin, Cell: cell.ID()})
		isFinished := twin != nil && twin.Settled != nil && len(twin.Sweeps) > 0
		hasNamedTorch := func(run registry.Run) bool { return run.Stack.Torch == named.Torch }
		if named.Torch != "" && isFinished && slices.ContainsFunc(twin.Runs, hasNamedTorch) {
			twins = append(twins, twin)
		}
	}
	ownerOf := func(r *registry.Record) proto.MatrixID { return standing.FindOwner(view, r).ID }
	for _, owned := range lists.Group(twins, ownerOf) {
		cells := lists.Map(owned, func(r *registry.Record) proto.Cell { return r.Cell })
		order := standing.Order{Of: view.Sweeps[ownerOf(owned[0])], Cells: cells, Remeasure: true}
		sweep := rollout.SweepOf(view, order)
		sweep.KeepVariation = of.KeepVariation
		sweep.By = of.By
		reply, err := c.add(ctx, sweep, true)
		message := fmt.Sprintf("earlier results under this torch are measured again in the sweep %s", reply.Matrix.ID)
		if err != nil {
			message = fmt.Sprintf("cannot measure the earlier results under this torch again: %v", err)
		}
		notices = append(notices, matrix.Problem{Message: message})
	}
	return notices
}

// describeStart adds what a client has to be told of a sweep that it has not chosen itself.
func (c *Coordinator) describeStart(reply SubmitReply) SubmitReply {
	view := c.registry.View()
	if sweep := view.Sweeps[reply.Matrix.ID]; sweep != nil {
		reply.Origin = sweep.Origin
		reply.Runs = plan.EstimateRuns(view, sweep, c.now())
	}
	return reply
}

// Dismiss takes a sweep's matrix off the list of those that are out of date or miss a GPU, until the next change. Its
// results stay. by is the name of the operator's token, if there is one. It reports whether the matrix is dismissed,
// which it is not if it was never on that list. It fails with ErrUnknownSweep, and as Registry.Propose does.
func (c *Coordinator) Dismiss(ctx context.Context, id proto.MatrixID, by string) (isDismissed bool, err error) {
	sweep := c.registry.View().Sweeps[id]
	if sweep == nil {
		return false, fmt.Errorf("dismiss %q: %w", id, ErrUnknownSweep)
	}
	online, err := c.queue.Agents(ctx)
	if err != nil {
		online = inventory.LastOnline(c.registry.View())
	}
	behind := c.planCatchUp(ctx, online)
	listed, isListed := behind.Find(sweep.Origin, sweep.Name)
	if !isListed {
		return behind.IsDismissed(sweep.Origin, sweep.Name), nil
	}
	dismiss := registry.Dismiss{ID: listed.Newest.ID, Dismissal: registry.Dismissal{By: by, Setups: listed.Setups}}
	if _, err := c.request(ctx, registry.Command{Dismiss: &dismiss}); err != nil {
		return false, fmt.Errorf("dismiss %s: %w", sweep.Name, err)
	}
	c.log.Info("matrix dismissed until the next change", "sweep", dismiss.ID)
	return true, nil
}
