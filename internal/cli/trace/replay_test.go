package trace

import (
	"context"
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
)

// TestBoundaryBeyondTheCard: where the card of the recording is too small, the
// boundary is the smallest quota all the same.
func TestBoundaryBeyondTheCard(t *testing.T) {
	r, err := openReplay("../../../agent/sim/traces/L384_B1.parquet", ReplayFlags{CapKind: "allocator", Env: []string{"PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128"}})
	if err != nil {
		t.Fatal(err)
	}
	want, _, err := r.Boundary(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.Total = 8 << 30
	got, _, err := r.Boundary(t.Context())
	if err != nil || got.Boundary.Boundary != want.Boundary.Boundary || got.NoRetry != want.NoRetry || int64(got.Boundary.Boundary) <= r.Total {
		t.Errorf("on a small card %+v, %v; want %+v", got, err, want)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := r.Boundary(ctx); !errors.Is(err, allocator.ErrStopped) {
		t.Errorf("stopped: %v", err)
	}
}
