package matrix

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// screenReader reads of a sweep only what its screen shows, unless isWhole is set.
type screenReader struct {
	*api.Client
	isWhole bool
}

// readerFor returns a reader of what the command prints. --json and --explain print every cell.
func (a *app) readerFor(client *api.Client) screenReader {
	return screenReader{client, a.JSON || a.explain}
}

// Sweep reads a sweep's report.
func (r screenReader) Sweep(ctx context.Context, id proto.MatrixID) (proto.Report, error) {
	if r.isWhole {
		return r.Client.Sweep(ctx, id)
	}
	return r.BriefSweep(ctx, id)
}

// sweepReader is what a follower asks; see api.Client.
type sweepReader interface {
	Progress(ctx context.Context, id proto.MatrixID) (api.SweepProgress, error)
	Sweep(ctx context.Context, id proto.MatrixID) (proto.Report, error)
}

// follower looks at a sweep again and again. While that runs it asks for counts, as a
// whole report takes both sides a time that grows with the sweep.
type follower struct {
	client sweepReader
	id     proto.MatrixID
	// cells: they are shown while the sweep runs.
	cells bool
	// whole is the last whole report, which was last known to be true at read.
	whole proto.Report
	read  time.Time
}

// staleFor is for how long the cells of a running sweep are not read again, for each
// of them: watching takes the same share of a processor whatever the size.
const staleFor = 5 * time.Millisecond

// look gives the whole report of a sweep that has ended. Of a running one it gives the
// present counts and waits, with the cells as they were read last. After a panic it gives only the waits.
func (f *follower) look(ctx context.Context, now time.Time) (proto.Report, error) {
	at, err := f.client.Progress(ctx, f.id)
	switch {
	case err != nil:
		return proto.Report{}, err
	case slices.ContainsFunc(at.Waits, isPanic):
		return proto.Report{Matrix: at.Matrix, Waits: at.Waits}, nil
	case at.AppliedIndex == f.whole.AppliedIndex:
		f.read = now
	case at.State != registry.SweepRunning, f.cells && now.Sub(f.read) >= time.Duration(at.Counts.Total)*staleFor:
		return f.readWhole(ctx, now)
	}
	r := f.whole
	r.Matrix, r.Origin, r.State, r.Counts, r.Waits = at.Matrix, at.Origin, at.State, at.Counts, at.Waits
	r.Runs, r.Checks = at.Runs, at.Checks
	r.Backlog = at.Backlog
	return r, nil
}

func (f *follower) readWhole(ctx context.Context, now time.Time) (proto.Report, error) {
	r, err := f.client.Sweep(ctx, f.id)
	if err == nil {
		f.whole, f.read = r, now
	}
	return r, err
}

func isPanic(w proto.Wait) bool { return w.Reason == proto.WaitPanicked }

// findPanic returns an error if a background task has panicked over a sweep, which may then never finish.
func findPanic(r proto.Report) error {
	at := slices.IndexFunc(r.Waits, isPanic)
	if at < 0 {
		return nil
	}
	const form = "stopped waiting for %s, because %s: %s; fleetctl matrix status %[1]s shows what the sweep has"
	return fmt.Errorf(form, r.Matrix.ID, r.Waits[at].Message, statustext.OneLine(r.Waits[at].Detail))
}
