package child

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/proto"
)

// compareForOthers adds to the recording of an end how a fork compares with it. Whatever goes wrong with that fork, the
// recording stays valid.
func (r *taskRuns) compareForOthers(ctx context.Context, task proto.Task, seen *observed) {
	if fresh := r.group.FindUnconfirmed(task); fresh != nil && fresh.IsRepeatedBy(task) {
		forked, err := r.confirm(ctx, fresh)
		if err == nil {
			seen.Repeat = &forked.Observation
		} else {
			r.giveUpFork(task, err)
			seen.Evidence.FreshBecause = r.group.FreshBecause
		}
	}
	seen.Evidence.Fork = new(r.group.DescribeComparison(task.Cell))
}

// adoptEnds returns those that no other agent has compared in time, with the same job.
func (r *taskRuns) adoptEnds(
	ctx context.Context, own *forking.Reference, ends []proto.Task,
) (lacking []proto.Task, err error) {
	if !own.IsConfirmed {
		if _, err := r.confirm(ctx, own); err != nil {
			return nil, err
		}
	}
	if !r.group.CanShare() {
		return ends, nil
	}

	// That is about what it would cost to make a fresh run and a fork here.
	deadline := time.Now().Add(2 * own.Run.Took)
	for _, end := range ends {
		heard, isHeard := r.prober.heard.await(ctx, r.group.NameComparison(end.Cell), deadline)
		isAdopted := isHeard && r.group.Adopt(end, heard)
		r.prober.cfg.Log.Info("looked for another agent's comparison of a fork", "workload", end.Cell.Workload.Name,
			"seq_len", end.Cell.SeqLen, "batch", end.Cell.Batch, "heard", isHeard, "adopted", isAdopted)
		if !isAdopted {
			lacking = append(lacking, end)
		}
	}
	return lacking, context.Cause(ctx)
}

// maxHeard bounds the comparisons that are kept. Each job gives two for each set of variables.
const maxHeard = 1024

// heardComparisons are those of other agents, oldest first. It is safe for concurrent use.
type heardComparisons struct {
	arrived chan struct{} // capacity 1, no data

	mu  sync.Mutex // guards all
	all []proto.ForkComparison
}

// HearComparison takes what another agent has found of a job's forks. It may be called during a run.
func (p *Prober) HearComparison(comparison proto.ForkComparison) { p.heard.add(comparison) }

func (h *heardComparisons) add(comparison proto.ForkComparison) {
	h.remove(comparison)
	h.mu.Lock()
	h.all = append(h.all[max(0, len(h.all)+1-maxHeard):], comparison)
	h.mu.Unlock()
	select {
	case h.arrived <- struct{}{}:
	default:
	}
}

// remove takes out the comparison that is about the same cell as another.
func (h *heardComparisons) remove(like proto.ForkComparison) (found proto.ForkComparison, isFound bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := slices.IndexFunc(h.all, func(c proto.ForkComparison) bool {
		return c.Group == like.Group && c.SeqLen == like.SeqLen && c.Batch == like.Batch
	})
	if at < 0 {
		return found, false
	}
	found = h.all[at]
	h.all = slices.Delete(h.all, at, at+1)
	return found, true
}

// await is remove, but waits until a deadline. It gives each comparison only once, so that an agent which has to start
// over cannot rely on an old one.
func (h *heardComparisons) await(
	ctx context.Context, like proto.ForkComparison, deadline time.Time,
) (found proto.ForkComparison, isFound bool) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		if found, isFound = h.remove(like); isFound || ctx.Err() != nil {
			return found, isFound
		}
		select {
		case <-h.arrived:
		case <-ctx.Done():
		}
	}
}
