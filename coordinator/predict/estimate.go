package predict

import (
	"context"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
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
