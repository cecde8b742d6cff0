// Package settling judges the stored recordings of training jobs that do not say whether the job's memory had settled.
// Agents of release 0.15.0 did not watch a job's optimizers, and a coordinator of that release keeps what later agents
// have seen from being stored. So the leader reads each such trace once, and stores what its allocations show.
//
// Start reading at Judge.Round.
package settling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Registry has the runs, and takes the verdicts; see coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
}

// Traces reads recordings; see trace.Store for how it fails.
type Traces interface {
	GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error)
}

// Judge does that work in one term of leadership. It belongs to one goroutine.
type Judge struct {
	Registry Registry
	Traces   Traces

	// waiting has the cells of these records with a recording that has not been judged.
	records registry.Records
	waiting map[registry.Key]bool
}

// Round judges all recordings that wait for it. After an error, the next round goes on with the rest.
func (j *Judge) Round(ctx context.Context) error {
	view := j.Registry.View()
	if !view.CanStore(registry.FeatureSettling) {
		return nil
	}
	j.follow(view.Records)

	for _, key := range slices.SortedFunc(maps.Keys(j.waiting), registry.Key.Compare) {
		for _, run := range j.records.Get(key).ListUnjudgedTraining() {
			settling, err := j.judge(ctx, run)
			if err != nil {
				return err
			}

			set := registry.SetSettling{Key: key, Run: run.Index, Settling: settling}
			if _, err := j.Registry.Propose(ctx, registry.Command{SetSettling: &set}); err != nil {
				return fmt.Errorf("store whether the training of cell %s had settled: %w", key.Cell, err)
			}
		}
		delete(j.waiting, key)
	}
	return nil
}

func (j *Judge) follow(records registry.Records) {
	if j.waiting == nil {
		j.waiting = map[registry.Key]bool{}
	}

	for before, after := range records.Since(j.records) {
		if before != nil {
			delete(j.waiting, before.Key)
		}
		if after != nil && len(after.ListUnjudgedTraining()) > 0 {
			j.waiting[after.Key] = true
		}
	}
	j.records = records
}

// judge fails only where another try may succeed.
func (j *Judge) judge(ctx context.Context, run *registry.Run) (proto.Settling, error) {
	if run.Trace == nil || run.Meters.Weights == nil {
		return proto.NotShown, nil
	}

	events, meta, err := j.Traces.GetTrace(ctx, run.Trace.Digest)
	isLost := errors.Is(err, trace.ErrNotFound) || errors.Is(err, trace.ErrCorrupt) || errors.Is(err, trace.ErrFormat)
	switch {
	case isLost || meta.Truncated:
		return proto.NotShown, nil
	case err != nil:
		return "", fmt.Errorf("read trace %s: %w", run.Trace.Digest, err)
	}
	return recording.JudgeStoredSettling(events, *run.Meters.Weights), nil
}
