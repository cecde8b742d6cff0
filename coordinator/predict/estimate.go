package predict

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
)

// fitModel builds the model of a family as `program build` does, if the family may
// be estimated and a recording that was left out has tested the estimate.
// Otherwise it is derive.
func fitModel(ctx context.Context, b plan.Build, recordings []allocator.Recording) (f *allocator.Family, more bool, err error) {
	if !b.Estimate {
		return derive(ctx, recordings)
	}
	f, _, fitErr := allocator.FitFamily(recordings, func() bool { return ctx.Err() != nil })
	untested := func(d allocator.Domain) bool { return d.Estimated && d.Tested != allocator.LeftOneOut }
	if fitErr == nil && !slices.ContainsFunc(f.Domains(), untested) {
		return f, false, nil
	}
	if f, more, err = derive(ctx, recordings); err != nil && fitErr != nil {
		err = fitErr
	}
	return f, more, err
}

// programFor returns the program that a model predicts for a cell: of an estimate,
// the scenario that needs most under the cell's settings.
func programFor(ctx context.Context, f *allocator.Family, c proto.Cell) (*allocator.Program, error) {
	settings, _ := allocator.SettingsFromEnv(c.AllocatorEnv()) // the sweep that follows reports unknown settings
	return f.AtWorst(c.SeqLen, c.Batch, c.ChunkSize, allocator.SweepOptions{Settings: settings.WithTies(f.TieRules()), Stop: func() bool { return ctx.Err() != nil }})
}

// findShortfall says how an estimate falls short of a cell's recording, or "" if it
// is within the 1 % that every answer adds. Its single allocations may differ.
func findShortfall(ctx context.Context, f *allocator.Family, r plan.Replay, events []allocator.Event) string {
	settings, _ := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	recorded, _ := allocator.SettingsFromEnv(r.Recorded)
	o := allocator.SweepOptions{Settings: settings.WithTies(f.TieRules()), Recorded: recorded.WithTies(f.TieRules()), Stop: func() bool { return ctx.Err() != nil }}
	program, err := programFor(ctx, f, r.Cell)
	if err != nil {
		return ""
	}
	predicted, err := program.Sweep(o)
	seen, seenErr := allocator.Sweep(events, o)
	if err != nil || seenErr != nil || seen.Boundary <= predicted.Boundary+predicted.Boundary/100 {
		return ""
	}
	return fmt.Sprintf("it needs %s, and the model estimates %s", proto.Bytes(seen.Boundary), proto.Bytes(predicted.Boundary))
}
