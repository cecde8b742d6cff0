package predict

import (
	"context"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// oneTrace has the same recording under every digest.
type oneTrace struct {
	Traces
	*trace.Recording
}

func (o oneTrace) GetTrace(context.Context, proto.Digest) ([]allocator.Event, trace.Meta, error) {
	return slices.Clone(o.Events), o.Meta, nil
}

func TestARecordingThatFilledItsCardIsCorrectedOnce(t *testing.T) {
	full, err := recording.Read("../../internal/job/recording/testdata/full-card.pickle", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	full.Meta.DeviceTotal = 24 * proto.GiB
	b := newBench(t)
	pr := b.with(b.registry, oneTrace{Recording: full})
	stopped, stop := context.WithCancel(t.Context())
	stop() // only what is cached can be read under it
	for i, ctx := range []context.Context{t.Context(), stopped, stopped} {
		rec, err := pr.readUncapped(ctx, "full")
		if err != nil {
			t.Fatalf("read %d: %v", i, err)
		}
		got, err := allocator.Sweep(rec.Events, allocator.SweepOptions{})
		if err != nil || got.Boundary != 28000<<20 {
			t.Errorf("read %d: the boundary is %d MiB (%v), want 28000", i, got.Boundary>>20, err)
		}
		clear(rec.Events) // a reader may change its copy
	}
	if _, err := pr.readUncapped(stopped, "other"); err == nil {
		t.Error("a recording was corrected after its context had ended")
	}
}
