package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// When a run shows that a job has grown, a policy for its workload has the older results measured again. That includes
// those of other matrices, since the policy's own answers rest on them too. Each cell is tried once for each growth.

// SweepOf returns the submission for some cells that are missing or out of date.
func SweepOf(v registry.View, order standing.Order) registry.AddSweep {
	add := order.Sweep(v)
	add.ID = SweepID(add.Origin, &matrix.Expansion{Name: add.Name, Search: add.Search, Cells: add.Cells})
	return add
}

// growth is an increase that a policy answers for, on the stack of an agent that is online.
type growth struct {
	registry.Increase
	order *registry.Sweep
	stack proto.Stack
}

// listGrowth returns the last growth of each policy's workload on each stack. Growth that showed in a sweep for
// earlier growth is left out, or a job that keeps growing would be measured for ever.
func listGrowth(v registry.View, agents []proto.AgentInfo) (list []growth) {
	increases := v.Inventory.Increases.Keep(func(i registry.Increase) bool {
		return i.ForSteps || (i.HasRun() && !isForGrowth(v.Sweeps[i.Run.Sweep]))
	})
	if len(increases) == 0 {
		return nil
	}
	for _, order := range standingOrders(v) {
		policy := DescribePolicy(order)
		workload := proto.Workload{Name: policy.Workload}
		for _, n := range newStacks(order.Origin, agents) {
			like := proto.Cell{GPU: n.stack.GPU, Driver: n.stack.Driver, Workload: workload}
			last := increases.NewestOf(order.Origin, &like)
			if last.Index > 0 && policy.Covers(order.Origin, like.GPU) {
				list = append(list, growth{last, order, n.stack})
			}
		}
	}
	return list
}

// isForGrowth reports whether a policy has started a sweep because its job had grown. The sweep may be nil.
func isForGrowth(s *registry.Sweep) bool {
	return s != nil && Trigger(s) != nil && Trigger(s).Growth != 0
}

// isDue reports whether a cell's result is older than the growth, and no sweep has tried to replace it since.
func (g growth) isDue(v registry.View, r *registry.Record) bool {
	if r.Key.Origin != g.Origin || !r.Cell.RunsOn(g.stack) {
		return false
	}
	hasTried := func(id proto.MatrixID) bool { return v.Sweeps[id].Remeasured && v.Sweeps[id].Index >= g.Index }
	return registry.Increases{g.Increase}.Outdate(r) && !slices.ContainsFunc(r.Sweeps, hasTried)
}

// dropOtherTorch leaves out the cells that name no torch, if they are from before an upgrade. They would run under the
// new version, beside the cells that name it.
func (g growth) dropOtherTorch(v registry.View, records []*registry.Record) []*registry.Record {
	namesNone := func(r *registry.Record) bool { return r.Cell.Torch == "" && r.Cell.Workload.UsesAgentsTorch() }
	cells := lists.Map(lists.Keep(records, namesNone), func(r *registry.Record) proto.Cell { return r.Cell })
	if !haveFamilyOnOtherTorch(v, g.Origin, cells, g.stack) {
		return records
	}
	return slices.DeleteFunc(records, namesNone)
}

// isInWork reports whether the job is being checked, or a sweep still waits for cells on the growth's model and driver.
func (g growth) isInWork(v registry.View, s *registry.Sweep) bool {
	return g.awaitsSpotCheck(v) || slices.ContainsFunc(s.Cells, func(id proto.CellID) bool {
		r := v.RecordOf(s, id)
		return r.Settled == nil && r.Cell.GPU == g.GPU && r.Cell.Driver == g.Driver
	})
}

// awaitsSpotCheck reports whether a spot check of the job runs, or may follow a reported size. If it finds a new
// version, the policy sweeps that, and nobody needs the old version's results any more.
func (g growth) awaitsSpotCheck(v registry.View) bool {
	pool := g.stack.Pool(g.Origin)
	isRunning := func(c *registry.SpotCheck) bool {
		return c.IsRunning() && c.Pool() == pool && c.Workload.Name == g.Workload
	}
	mayLeadToOne := func(s *registry.Sweep) bool {
		cell := v.ReportedRecord(s).Cell
		isOfJob := proto.PoolOf(s.Origin, cell.GPU, cell.Driver) == pool && cell.Workload.Name == g.Workload
		isOpen := s.Reported.Ended == 0 || (s.Reported.Missed && !s.Reported.Compared)
		return isOfJob && isOpen
	}
	return len(v.Jobs.ListSpotChecks(isRunning)) > 0 || slices.ContainsFunc(v.ListReportSweeps(), mayLeadToOne)
}

// isHeldBack reports whether the policy's daily limit is reached. All sweeps for one growth count as one.
func (g growth) isHeldBack(v registry.View, now time.Time) bool {
	started := listStartedToday(v, g.order, g.GPU, now)
	return len(started) >= g.order.Rollout.Policy.MaxPerDay && !started[cause{growth: g.Index}]
}

// listGrownCells returns the finished cells from before a growth that some GPU could run, by the sweep under whose
// matrix they would. The newest comes first.
func listGrownCells(v registry.View) [][]*registry.Record {
	gpus := inventory.Describe(v)
	var grown []*registry.Record
	for _, r := range v.Records.All() {
		isFinishedCell := r.Settled != nil && len(r.Sweeps) > 0
		if !isFinishedCell || !v.Inventory.Increases.Outdate(r) {
			continue
		}
		if gpus.Get(r.Key.Origin, r.Cell.GPU, r.Cell.Driver).CanRun(&r.Cell) {
			grown = append(grown, r)
		}
	}
	ownerOf := func(r *registry.Record) uint64 { return standing.FindOwner(v, r).Index }
	bySweep := lists.Group(grown, ownerOf)
	slices.SortFunc(bySweep, func(a, b []*registry.Record) int { return cmp.Compare(ownerOf(b[0]), ownerOf(a[0])) })
	return bySweep
}

// findGrowthSweep returns the next sweep to start, or nil. waits says that another may come due without a new sweep,
// increase or stack.
func findGrowthSweep(v registry.View, all []growth, now time.Time) (add *registry.AddSweep, waits bool) {
	bySweep := listGrownCells(v)
	grown := slices.Concat(bySweep...)
	for _, owned := range bySweep {
		old := standing.FindOwner(v, owned[0])
		records := lists.Keep(grown, func(r *registry.Record) bool {
			return r.Key.Origin == old.Origin && (standing.FindOwner(v, r) == old || standing.IsAskedBy(v, old, r))
		})
		for _, g := range all {
			due := lists.Keep(records, func(r *registry.Record) bool { return g.isDue(v, r) })
			due = g.dropOtherTorch(v, due)
			switch {
			case len(due) == 0:
			case g.isInWork(v, old), g.isHeldBack(v, now):
				waits = true
			default:
				return g.describeSweep(v, old, due), waits
			}
		}
	}
	return findSweepOfSharedCells(v, all), waits
}

// findSweepOfSharedCells returns a sweep for a matrix whose grown cells are all being measured for others, or nil. It
// causes no run, and gives that matrix its own report.
func findSweepOfSharedCells(v registry.View, all []growth) *registry.AddSweep {
	for _, g := range all {
		for _, r := range g.listCellsInWork(v) {
			if old := standing.FindLeftOut(v, r); old != nil {
				return g.describeSweep(v, old, []*registry.Record{r})
			}
		}
	}
	return nil
}

// listCellsInWork returns the sorted cells that a policy is having measured again after the growth.
func (g growth) listCellsInWork(v registry.View) (records []*registry.Record) {
	isForThis := func(id proto.MatrixID) bool {
		return isForGrowth(v.Sweeps[id]) && Trigger(v.Sweeps[id]).Growth == g.Index
	}
	for key, r := range v.Records.All() {
		isInWork := key.Origin == g.Origin && r.Settled == nil && r.Cell.RunsOn(g.stack)
		if isInWork && (registry.Increases{g.Increase}).Outdate(r) && slices.ContainsFunc(r.Sweeps, isForThis) {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b *registry.Record) int { return a.Cell.Compare(b.Cell) })
	return records
}

func (g growth) describeSweep(v registry.View, old *registry.Sweep, due []*registry.Record) *registry.AddSweep {
	cells := lists.Map(due, func(r *registry.Record) proto.Cell { return r.Cell })
	add := SweepOf(v, standing.Order{Of: old, Cells: cells, Remeasure: true})
	trigger := proto.RolloutTrigger{Kind: proto.TriggerGrowth, Of: g.order.ID, Stack: &g.stack, Growth: g.Index}
	if old.IsForReport() {
		trigger.Kind = Trigger(old).Kind
	}
	add.Rollout = &proto.Rollout{Trigger: &trigger}
	first := add.ID
	for n := 2; v.Sweeps[add.ID] != nil; n++ {
		add.ID = proto.MatrixID(fmt.Sprintf("%s-%d", first, n))
	}
	return &add
}

// growthLook is what the leader has looked at, when nothing was left to do.
type growthLook struct {
	growth []growth
	sweeps map[proto.MatrixID]*registry.Sweep
}

// measureGrownJobs starts the sweeps that policies ask for after their jobs have grown.
func (t *Term) measureGrownJobs(ctx context.Context, agents []proto.AgentInfo) error {
	for {
		view := t.Registry.View()
		all := listGrowth(view, agents)
		if len(all) == 0 || t.lookedForGrowth.isSame(view, all) {
			return nil
		}
		add, waits := findGrowthSweep(view, all, t.Now())
		if add == nil {
			t.lookedForGrowth = growthLook{}
			if !waits && !t.hasOlderWork(view, all) {
				t.lookedForGrowth = growthLook{growth: all, sweeps: view.Sweeps}
			}
			return nil
		}
		reply, err := t.Registry.Propose(ctx, registry.Command{AddSweep: add})
		if err != nil && !errors.Is(err, registry.ErrTooLarge) {
			return fmt.Errorf("submit %s for a job that has grown: %w", add.ID, err)
		}
		if !reply.Accepted {
			t.refuseGrowthSweep(add, reply.Refused)
			return nil
		}
		t.metrics.sweeps.WithLabelValues(sweepQueued).Inc()
		t.Log.Info("a job has grown, starting a sweep automatically", "sweep", add.ID, "cells", len(add.Cells))
	}
}

// isSame reports whether nothing can have come due since the look.
func (l growthLook) isSame(v registry.View, all []growth) bool {
	return l.growth != nil && slices.Equal(l.growth, all) && registry.Same(l.sweeps, v.Sweeps)
}

// hasOlderWork reports whether a sweep from before some growth is running. Its cells may finish with outdated results.
func (t *Term) hasOlderWork(v registry.View, all []growth) bool {
	last := slices.Max(lists.Map(all, func(g growth) uint64 { return g.Index }))
	for _, s := range v.Sweeps {
		if s.Index < last && len(t.bases.tally.InWork(v, s)) > 0 {
			return true
		}
	}
	return false
}

func (t *Term) refuseGrowthSweep(add *registry.AddSweep, why string) {
	if t.once("refused" + string(add.ID)) {
		t.metrics.sweeps.WithLabelValues(sweepRefused).Inc()
		t.Log.Error("cannot start the automatic sweep for a job that has grown", "sweep", add.ID, "error", why)
	}
}
