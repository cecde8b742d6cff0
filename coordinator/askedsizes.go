package coordinator

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/measuring"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A question is measured in sweeps of the kind that a job's report starts, and not as a matrix, because a matrix of one
// size says that its job has no other. The price is a sweep for each driver, and that new settings have to borrow the
// doubts of the nearest matrix; see singlesizes.go in package facts.

// askedSweepName is the name of each sweep of a size that somebody has asked for.
const askedSweepName = "asked-size"

// submitQuestion submits the cells that measure a question, as far as they have not been tested. Each has a sweep of
// its own, like a reported size, so it is no matrix that could change what the job's matrices say. It fails with a
// *answer.Refusal if the question cannot be measured.
func (c *Coordinator) submitQuestion(ctx context.Context, q answer.Question, by string) (SubmitReply, error) {
	online, err := c.queue.Agents(ctx)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("%w: %w", ErrAgentsUnknown, err)
	}
	fleet := c.openFleet(online)
	plan, err := measuring.NewPlan(fleet, q, fleet.Agents())
	if err != nil {
		return SubmitReply{}, err
	}

	asked := &matrix.Expansion{Cells: plan.Cells}
	for _, driver := range plan.LeftOut {
		message := fmt.Sprintf("no agent could run it under driver %.64s, so it is not measured there", driver)
		asked.Notices = append(asked.Notices, matrix.Problem{Message: message})
	}
	versions, err := c.forInstalledJob(ctx, plan.Origin, asked, online)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("measure %s: %w", q.Workload, err)
	}

	c.awaitVersions(ctx)
	complete := func(sweep *registry.AddSweep) {
		sweep.By = by
		sweep.Reported.Limit = c.findTrustedLimit(ctx, plan.Origin, sweep.Cells[0])
	}
	reply, err := c.addAskedSizes(ctx, plan.Origin, slices.Concat(versions...), online, complete)
	reply.Notices = asked.Notices
	return reply, err
}

// findTrustedLimit returns the cap that the fleet vouches for at a cell's size, or 0 if it vouches for none. It leaves
// out the margin for other orders of the job's inputs, which the cell's runs do not have.
//
// With a limit, the size is treated like a reported one. If the agents watch the job, it runs without an anchor, which
// would be a fresh run and end the warm interpreter. Only if it needs more does a spot check look at the old sizes.
func (c *Coordinator) findTrustedLimit(ctx context.Context, origin proto.Origin, cell proto.Cell) proto.Bytes {
	q := questionAbout(origin, cell, cell.SeqLen, cell.Batch)
	a, err := c.answerWith(ctx, (*quota.Index)(&c.catchUp.index), c.registry.View(), q)
	if err != nil || !a.Trusted {
		return 0
	}
	return a.AllocatorCap - sizing.Margins(a.Margins).Total(sizing.InputOrders)
}

// openFleet returns the facts as they are now, with the GPUs that the fleet knows.
func (c *Coordinator) openFleet(online []proto.AgentInfo) *parts.Fleet {
	view := c.registry.View()
	agents := inventory.List(view, online, c.queue.SignedOff(), c.now())
	fleet := c.catchUp.index.Open(view).Fleet
	fleet.Now = c.now()
	fleet.Agents = func() []proto.AgentInfo { return agents }
	return fleet
}

// addAskedSizes commits a sweep for each of some cells that needs a run. complete may add to each before that.
func (c *Coordinator) addAskedSizes(
	ctx context.Context, origin proto.Origin, cells []proto.Cell, online []proto.AgentInfo,
	complete func(*registry.AddSweep),
) (SubmitReply, error) {
	fleet := c.openFleet(online)
	all := SubmitReply{Origin: origin, Index: fleet.View.AppliedIndex}
	for _, cell := range cells {
		record := fleet.View.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()})
		isOutdated := record != nil && isOutdatedSize(fleet, record)
		if record != nil && isTested(record) && !isOutdated {
			all.Settled++
			continue
		}

		sweep := planAskedSweep(origin, cell)
		sweep.RecordAll = !fleet.View.HasMatrixOf(record) // in a matrix's cell, that would mark its job as changed
		sweep.Remeasure = isOutdated
		sweep.KeepVariation = isOutdated
		complete(&sweep)

		// While the cell is in work, whoever asks again gets the same sweep. One that has failed needs a new one.
		reply, err := c.add(ctx, sweep, record != nil && record.Settled != nil)
		if err != nil {
			return SubmitReply{}, fmt.Errorf("measure %s at %s: %w", cell.Workload.Name, cell, err)
		}
		c.log.Info("measuring a size that was asked for", "workload", cell.Workload.Name, "cell", cell.String(),
			"sweep", reply.Matrix.ID)

		if len(all.Sweeps) == 0 {
			all.Matrix = reply.Matrix
		}
		all.Sweeps = append(all.Sweeps, reply.Matrix.ID)
		all.New += reply.New
		all.Known += 1 - reply.New
		all.Index = reply.Index
	}
	return all, nil
}

// planAskedSweep returns a sweep that tests a cell's boundary. It makes no runs at other sizes.
func planAskedSweep(origin proto.Origin, cell proto.Cell) registry.AddSweep {
	asked := matrix.Expansion{
		Name:   askedSweepName,
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges},
		Cells:  []proto.Cell{cell},
	}
	return registry.AddSweep{
		ID:       rollout.SweepID(origin, &asked),
		Name:     asked.Name,
		Origin:   origin,
		Search:   asked.Search,
		Cells:    asked.Cells,
		Rollout:  &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: registry.TriggerQuestion}},
		Reported: &registry.ReportedSize{},
	}
}

// isTested reports whether runs have shown all that there is to know of a cell: its boundary, or that it does not fit.
func isTested(r *registry.Record) bool {
	return r.Settled != nil && !r.IsCheck() && (facts.Read(r).IsTested() || r.FilledCard() != nil)
}

// isOutdatedSize reports whether a cell that no matrix has ran before its job grew or its GPUs changed. The cells of a
// matrix are measured again with that.
func isOutdatedSize(fleet *parts.Fleet, r *registry.Record) bool {
	if r.Settled == nil || !fleet.View.IsOnlyReported(r) {
		return false
	}
	gpus := fleet.Inventory.Pool(r.Key.Origin, r.Cell.GPU, r.Cell.Driver).ForTorch(r.Group().Torch)
	claim := cover.Claim{Workload: r.Cell.Workload, Driver: r.Cell.Driver}
	return fleet.View.Inventory.Increases.Outdate(r) || gpus.Compare(claim, facts.Measure(r)).Outdated
}

// followRollouts measures the sizes that were asked for wherever their job's matrix has been swept since.
func (t *reportTerm) followRollouts(ctx context.Context) error {
	online := t.dispatch.Online()
	for _, due := range t.rollouts.ListDue(t.registry.View(), online) {
		if err := t.followRollout(ctx, due, online); err != nil {
			return err
		}
		t.rollouts.MarkFollowed(due)
	}
	return nil
}

func (t *reportTerm) followRollout(ctx context.Context, due jobstatus.SizesToFollow, online []proto.AgentInfo) error {
	// Only a submission makes a new version of a job with parameters that no matrix has.
	if !due.HasMatrix {
		var err error
		online, err = t.addUnknownCopies(ctx, due.Origin, &matrix.Expansion{Cells: due.Cells}, online)
		if err != nil {
			return err
		}
	}

	versions := forKnownVersions(t.registry.View(), due.Origin, due.Cells, online)
	_, err := t.addAskedSizes(ctx, due.Origin, slices.Concat(versions...), online, func(*registry.AddSweep) {})
	return err
}
