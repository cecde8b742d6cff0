package predict

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bench is what a Predictor is tried on.
type bench struct {
	t        *testing.T
	ctx      context.Context
	registry *coordinatortest.Replica
	traces   *coordinatortest.Recordings
	log      bytes.Buffer
}

func newBench(t *testing.T) *bench {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return &bench{t: t, ctx: ctx, registry: coordinatortest.NewReplica(), traces: &coordinatortest.Recordings{}}
}

// predictor is one on the bench's registry and traces.
func (b *bench) predictor() *Predictor { return b.with(b.registry, b.traces) }

func (b *bench) with(r Registry, traces Traces) *Predictor {
	b.t.Helper()
	log := slog.New(slog.NewTextHandler(&b.log, nil))
	panics, err := recovery.New(log, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	p, err := New(1, Deps{Registry: versioned{r}, Traces: traces, Panics: panics, Log: log})
	if err != nil {
		b.t.Fatal(err)
	}
	return p
}

// versioned writes commands in the newest version, as the coordinator does.
type versioned struct{ Registry }

func (v versioned) Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	cmd.Version = registry.CommandVersion
	if cmd.SetCoefficients != nil {
		cmd.SetCoefficients.OneSeries = true
	}
	return v.Registry.Propose(ctx, cmd)
}
