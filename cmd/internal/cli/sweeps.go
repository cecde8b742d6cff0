package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Sweeps reads a fleet's sweeps; see api.Client.
type Sweeps interface {
	Sweep(ctx context.Context, id proto.MatrixID) (proto.Report, error)
	Sweeps(ctx context.Context) (api.SweepList, error)
}

// SweepNamed asks for a sweep by its id or its matrix's name, which means the
// newest sweep of that name; repeats that a comparison asked for have the name too
// and are not meant.
func (a *App) SweepNamed(ctx context.Context, client Sweeps, name string) (proto.Report, error) {
	report, missing := client.Sweep(ctx, proto.MatrixID(name))
	if !HasCode(missing, api.CodeNotFound, api.CodeUnavailable) {
		return report, a.Explain(missing)
	}
	list, err := client.Sweeps(ctx)
	if err != nil {
		return report, a.Explain(err)
	}
	for _, s := range list.Sweeps { // the newest first
		if t := s.Rollout; s.Matrix.Name == name && (t == nil || t.Trigger == nil || t.Trigger.Kind != proto.TriggerRepeat) {
			report, err = client.Sweep(ctx, s.Matrix.ID)
			return report, a.Explain(err)
		}
	}
	if HasCode(missing, api.CodeUnavailable) { // nobody leads, and those who follow may lack it
		return report, a.Explain(missing)
	}
	return report, noSuchSweep(name, list.Sweeps)
}

// Roughly is a time in the two figures that an estimate is worth.
func Roughly(d time.Duration) string {
	switch {
	case d < 90*time.Second:
		return fmt.Sprintf("%d s", max(1, int(math.Round(d.Seconds()))))
	case d < 90*time.Minute:
		return fmt.Sprintf("%d min", int(math.Round(d.Minutes())))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(math.Round(d.Hours())))
	}
	return fmt.Sprintf("%d days", int(math.Round(d.Hours()/24)))
}

// CellPlace is a cell's length, batch and chunk size as everywhere: L384 B1 c64.
func CellPlace(c proto.CellReport) string {
	text := fmt.Sprintf("L%d B%d", c.SeqLen, c.Batch)
	if c.ChunkSize > 0 {
		text += fmt.Sprintf(" c%d", c.ChunkSize)
	}
	return text + Prefixed(" ", cmp.Or(c.Variant, c.Workload.DescribeCommandParams()))
}

// ShortBands is bands where a column has room for one.
func ShortBands(b proto.Boundary) string {
	if n := len(b.FailBands); b.BandsKnown && n > 1 {
		first := proto.Boundary{BandsKnown: true, FailBands: b.FailBands[:1]}
		return fmt.Sprintf("%s +%d", Bands(first), n-1)
	}
	return Bands(b)
}

// WaitText is what a sweep waits for, for how long, and the next step. It is one short line, unless
// verbose asks for the whole error.
func WaitText(w proto.Wait, now time.Time, verbose bool) string {
	text := w.Message
	if !w.Since.IsZero() {
		text += ", for " + Roughly(max(0, now.Sub(w.Since)))
	}
	advice := Prefixed("; ", w.Advice)
	if verbose {
		return statustext.OneLine(text + Prefixed(": ", w.Detail) + advice)
	}
	room := statustext.LineLimit - statustext.Length(advice)
	return statustext.Fold(statustext.Explain(statustext.OneLine(text), w.Detail, room) + advice)
}

// TellWaits writes a line to standard error for each cause of some waits.
func (a *App) TellWaits(waits []proto.Wait) {
	if !a.Verbose() {
		waits = statustext.DistinctWaits(waits)
	}
	for _, w := range waits {
		fmt.Fprintln(a.Err, WaitText(w, time.Now(), a.Verbose()))
	}
}

// RequestTimeout bounds what is asked beside something else, which nothing that is
// broken may hold up.
const RequestTimeout = 4 * time.Second

// TellTroubles writes what the leader cannot use beside something else that was
// asked for, and nothing where no leader answers.
func (a *App) TellTroubles(ctx context.Context, client *api.Client) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout/2)
	defer cancel()
	at, err := client.LeaderStatus(ctx)
	if err != nil {
		return // the status of the leader is not what was asked for
	}
	a.TellWaits(lists.Map(at.Troubles, coordinator.Trouble.Wait))
}

// AgentsUnknown is why a list of agents was not had within a limit. Nobody but
// the queue has it, which each coordinator in turn waits for.
func AgentsUnknown(limit time.Duration) error {
	return fmt.Errorf("cannot list the agents: no answer within %.0f s; check that the coordinators can reach NATS", limit.Seconds())
}
