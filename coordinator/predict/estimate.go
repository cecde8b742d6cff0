package predict

import (
	"context"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// buildModel builds the model as `program build` does, unless the workload must have an exact one.
// needMore reports whether further recordings may help.
func buildModel(
	ctx context.Context, b plan.Build, recordings []memorymodel.Recording,
) (m memorymodel.Model, needMore bool, err error) {
	if b.Estimate {
		build := memorymodel.Build
		if b.FindsJumps {
			build = memorymodel.BuildWithJumps
		}
		built, err := build(recordings, stopOf(ctx))
		if err == nil {
			return built.Model, false, nil
		}
		if b.ChunkSize == 0 {
			return m, errors.Is(err, allocator.ErrTooFewTraces), err
		}
	}
	m, needMore, err = memorymodel.BuildExact(recordings, stopOf(ctx))
	if err != nil && chunksIgnoreBatch(recordings) {
		return m, false, errChunksIgnoreBatch
	}
	return m, needMore, err
}

var errChunksIgnoreBatch = errors.New("a larger batch does not take more chunks, as a memory model assumes; " +
	"more recordings cannot change that")

// chunksIgnoreBatch reports whether two recordings of one length have about as many events, although one would have
// many more chunks if length times batch size were divided into them. ESMFold2 divides only its length.
func chunksIgnoreBatch(recordings []memorymodel.Recording) bool {
	const manyChunks, aboutAsMany = 4, 1.05
	for _, small := range recordings {
		for _, large := range recordings {
			moreRows := (large.Batch - small.Batch) * small.SeqLen
			hasMoreChunks := small.Chunk > 0 && large.SeqLen == small.SeqLen && moreRows >= manyChunks*small.Chunk
			if hasMoreChunks && float64(len(large.Events)) < aboutAsMany*float64(len(small.Events)) {
				return true
			}
		}
	}
	return false
}

// findShortfall says how an estimate falls short of a cell's recording, or "" if it
// is within the 1 % that every answer adds. Its single allocations may differ.
func findShortfall(ctx context.Context, f *allocator.Family, r plan.Replay, events []allocator.Event) string {
	settings, _ := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	recorded, _ := allocator.SettingsFromEnv(r.Recorded)
	o := allocator.SweepOptions{Settings: settings.WithTies(f.TieRules()), Recorded: recorded.WithTies(f.TieRules()), Stop: stopOf(ctx)}
	predicted, err := memorymodel.Model{Family: f}.Highest(memorymodel.SizeOf(r.Cell), o)
	program, compileErr := allocator.Compile(events)
	if err != nil || compileErr != nil {
		return ""
	}
	allowed := predicted + predicted/100
	o.Floor = int64(allowed.RoundDown(proto.DefaultStep)) // how far below it the boundary lies does not matter
	o.BoundaryOnly = true
	o.OneLayout = true
	seen, err := replay.Search(program, o, 0)
	if err != nil || proto.Bytes(seen.Boundary) <= allowed {
		return ""
	}
	return fmt.Sprintf("it needs %s, and the model estimates %s", proto.Bytes(seen.Boundary), predicted)
}
