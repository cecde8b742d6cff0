package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// These limits keep a preview well within a client's timeout.
const (
	previewJobs   = 200
	previewWithin = 10 * time.Second
	// previewChanged is how many of a job's changed cells are asked about, beside its largest cell.
	previewChanged = 3
)

// PreviewForget says how forgetting some GPUs would change the answers. It fails if ctx ends.
func (c *Coordinator) PreviewForget(ctx context.Context, ids []proto.AgentID) (Preview, error) {
	before, known, forgotten := c.registry.View(), c.knownAgents(), map[proto.AgentID]bool{}
	after, _ := before.After(registry.Command{UpdateInventory: &registry.UpdateInventory{Forget: ids}})
	for _, id := range ids {
		forgotten[id] = true
	}
	models := map[string]bool{}
	left := slices.DeleteFunc(slices.Clone(known), func(a proto.AgentInfo) bool {
		models[a.Stack.GPU] = models[a.Stack.GPU] || forgotten[a.ID]
		return forgotten[a.ID]
	})
	jobs := chooseCells(before, after, func(cell proto.Cell) bool { return models[cell.GPU] })
	return compareAnswers(ctx, c.adviser(ctx, before, known), c.adviser(ctx, after, left), jobs)
}

func (c *Coordinator) previewRetraction(ctx context.Context, before, after registry.View) (Preview, error) {
	known, touched := c.knownAgents(), map[[2]string]bool{}
	for old := range after.Records.Since(before.Records) {
		touched[[2]string{old.Cell.Workload.Name, old.Cell.GPU}] = true
	}
	jobs := chooseCells(before, after, func(cell proto.Cell) bool { return touched[[2]string{cell.Workload.Name, cell.GPU}] })
	preview, err := compareAnswers(ctx, c.adviser(ctx, before, known), c.adviser(ctx, after, known), jobs)
	if err == nil {
		err = c.previewFormulas(ctx, before, after, &preview)
	}
	isEmpty := len(preview.Changes)+preview.Skipped+len(preview.Formulas)+preview.FormulasSkipped == 0
	preview.NoAnswerChanges = isEmpty && keepsResultsInUse(before, after)
	return preview, err
}

// keepsResultsInUse reports whether every result and check run stays as it is that some GPU has the driver and the
// torch for. The others only stand in for missing results, which the preview's amounts show.
func keepsResultsInUse(before, after registry.View) bool {
	gpus := inventory.Describe(before)
	for old, now := range after.Records.Since(before.Records) {
		pool := gpus.Get(old.Key.Origin, old.Cell.GPU, old.Cell.Driver)
		isInUse := len(before.Inventory.GPUs) == 0 || (len(pool.Groups) > 0 && pool.CanRun(&old.Cell))
		hasRuns := len(old.CountedRuns()) > 0 || jobchange.HasResult(old)
		isKept := now != nil && now.Settled == old.Settled && slices.Equal(now.CountedRuns(), old.CountedRuns())
		if isInUse && hasRuns && !isKept {
			return false
		}
	}
	return true
}

func (c *Coordinator) adviser(ctx context.Context, view registry.View, agents []proto.AgentInfo) quota.Adviser {
	programs := c.Programs()
	return quota.Adviser{View: view, Index: &quota.Index{}, Now: c.now(), Agents: func() []proto.AgentInfo { return agents },
		Library: quota.Library{
			Family:    func(d proto.Digest) (*allocator.Family, error) { return programs.Family(ctx, c.traces, d) },
			Recording: func(d proto.Digest) (*allocator.Program, error) { return programs.Recording(ctx, c.traces, d) },
		}}
}

// chooseCells returns the cells to ask about for each job that matters: its largest, and the largest of those that change.
func chooseCells(before, after registry.View, matters func(proto.Cell) bool) (jobs [][]*registry.Record) {
	byJob := map[registry.GroupKey][]*registry.Record{}
	for _, r := range before.Records.All() {
		if matters(r.Cell) && !r.IsCheck() && r.InForce().LeastNeed() > 0 {
			anyDriver := *r
			anyDriver.Cell.Driver, anyDriver.Cell.QuotaKind = "", proto.QuotaAllocator
			key := registry.AwaitedGroupOf(&anyDriver)
			byJob[key] = append(byJob[key], r)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(byJob), registry.GroupKey.Compare) {
		records := byJob[key]
		slices.SortFunc(records, func(a, b *registry.Record) int {
			return cmp.Or(cmp.Compare(b.InForce().LeastNeed(), a.InForce().LeastNeed()), a.Key.Compare(b.Key))
		})
		changed := slices.DeleteFunc(records[1:], func(r *registry.Record) bool { return after.Records.Get(r.Key) == r })
		jobs = append(jobs, records[:1+min(len(changed), previewChanged)])
	}
	return jobs
}

func compareAnswers(ctx context.Context, before, after quota.Adviser, jobs [][]*registry.Record) (Preview, error) {
	within, cancel := context.WithTimeout(ctx, previewWithin)
	defer cancel()
	before.Stop = func() bool { return within.Err() != nil }
	after.Stop = before.Stop
	out := Preview{Changes: []AmountChange{}}
	for i, records := range jobs {
		var changes []AmountChange
		for _, r := range records {
			if change := compareAnswer(before, after, r); change.CapBefore != change.CapAfter || change.ReserveBefore != change.ReserveAfter {
				changes = append(changes, change)
			}
		}
		if i == previewJobs || within.Err() != nil {
			out.Skipped = len(jobs) - i
			break
		}
		if len(changes) > 0 {
			out.Changes = append(out.Changes, slices.MinFunc(changes, func(a, b AmountChange) int {
				return cmp.Compare(a.ReserveAfter-a.ReserveBefore, b.ReserveAfter-b.ReserveBefore)
			}))
		}
	}
	if err := ctx.Err(); err != nil {
		return Preview{}, fmt.Errorf("preview the answers: %w", err)
	}
	return out, nil
}

func compareAnswer(before, after quota.Adviser, r *registry.Record) AmountChange {
	cell := r.Cell
	cell.Driver = answer.AllDrivers
	cell.Torch = ""
	cell.CUDA = ""
	q := answer.Question{SeqLen: cell.SeqLen, Batch: cell.Batch, Kind: proto.QuotaAllocator, Origin: r.Key.Origin,
		Subject: answer.Subject{
			Workload: cell.Workload.Name, Params: cell.Workload.Params, GPU: cell.GPU, Driver: cell.Driver,
			ChunkSize: cell.ChunkSize, Env: cell.Env}}
	q.ExactParams = true
	change := AmountChange{Origin: r.Key.Origin, Cell: cell}
	if result, err := before.Recommend(q); err == nil {
		change.CapBefore = result.AllocatorCap
		change.ReserveBefore = result.Reserve
	}
	if result, err := after.Recommend(q); err == nil {
		change.CapAfter = result.AllocatorCap
		change.ReserveAfter = result.Reserve
	}
	return change
}
