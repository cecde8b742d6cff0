package predict

import (
	"context"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/proto"
)

// buildModel builds the model as `program build` does, unless the workload must have an exact one.
// needMore reports whether further recordings may help.
func buildModel(
	ctx context.Context, b plan.Build, recordings []memorymodel.Recording,
) (m memorymodel.Model, needMore bool, err error) {
	if b.Estimate {
		built, err := memorymodel.Build(recordings, stopOf(ctx))
		if err == nil {
			return built.Model, false, nil
		}
		if b.ChunkSize == 0 {
			return m, errors.Is(err, allocator.ErrTooFewTraces), err
		}
	}
	return memorymodel.BuildExact(recordings, stopOf(ctx))
}

// findShortfall says how an estimate falls short of a cell's recording, or "" if it
// is within the 1 % that every answer adds. Its single allocations may differ.
func findShortfall(ctx context.Context, f *allocator.Family, r plan.Replay, events []allocator.Event) string {
	settings, _ := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	recorded, _ := allocator.SettingsFromEnv(r.Recorded)
	o := allocator.SweepOptions{Settings: settings.WithTies(f.TieRules()), Recorded: recorded.WithTies(f.TieRules()), Stop: stopOf(ctx)}
	predicted, err := memorymodel.Model{Family: f}.Highest(memorymodel.SizeOf(r.Cell), o)
	seen, seenErr := allocator.Sweep(events, o)
	if err != nil || seenErr != nil || proto.Bytes(seen.Boundary) <= predicted+predicted/100 {
		return ""
	}
	return fmt.Sprintf("it needs %s, and the model estimates %s", proto.Bytes(seen.Boundary), predicted)
}
