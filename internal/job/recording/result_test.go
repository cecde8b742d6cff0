package recording

import (
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// TestBoundaryBeyondTheCard: where the card of the recording is too small, the
// boundary is the smallest quota all the same.
func TestBoundaryBeyondTheCard(t *testing.T) {
	r, err := Open("../../../agent/sim/traces/L384_B1.parquet", 0, nil)
	if err == nil {
		r, err = r.WithConf("max_split_size_mb:128")
	}
	if err != nil {
		t.Fatal(err)
	}
	want, _, err := r.Sweep(nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Meta.DeviceTotal = 8 << 30
	got, _, err := r.Sweep(nil)
	if err != nil || got.Boundary.Boundary != want.Boundary.Boundary || got.NoRetry != want.NoRetry || got.Boundary.Boundary <= r.Meta.DeviceTotal {
		t.Errorf("on a small card %+v, %v; want %+v", got, err, want)
	}
	if _, _, err := r.Sweep(func() bool { return true }); !errors.Is(err, allocator.ErrStopped) {
		t.Errorf("stopped: %v", err)
	}
}
