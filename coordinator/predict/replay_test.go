package predict

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func replayFor(length int, change func(*plan.Replay)) plan.Replay {
	r := plan.Replay{
		Cell:  proto.Cell{SeqLen: length, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep},
		Trace: proto.TraceRef{Digest: proto.Digest(fmt.Sprintf("%064x", length))}, Step: proto.DefaultStep,
	}
	if change != nil {
		change(&r)
	}
	return r
}

var expandable = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}

func TestPredict(t *testing.T) {
	down := errors.New("connection refused")
	for _, test := range []struct {
		name     string
		change   func(*plan.Replay)
		traces   *coordinatortest.Recordings
		boundary proto.Bytes
		reserved proto.Bytes
		refused  string
		err      error
	}{
		{name: "allocator", boundary: 64 * proto.MiB},
		{name: "other variables changed the recording, not the model", boundary: 64 * proto.MiB,
			change: func(r *plan.Replay) { r.Cell.Env = map[string]string{"CUBLAS_WORKSPACE_CONFIG": ":0:0"} }},
		{name: "device quota pays the overhead", boundary: 764 * proto.MiB, change: func(r *plan.Replay) {
			r.Cell.QuotaKind, r.Overhead = proto.QuotaDevice, 700*proto.MiB
		}},
		{name: "unknown setting", refused: "not modelled",
			change: func(r *plan.Replay) { r.Cell.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "foo:1"} }},
		{name: "recorded under settings not modelled", refused: "not modelled",
			change: func(r *plan.Replay) { r.Recorded = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "foo:1"} }},
		{name: "settings that the recording was not made under", refused: "got other addresses",
			change: func(r *plan.Replay) { r.Recorded = expandable }},
		{name: "what if: other settings than the recording's", boundary: 64 * proto.MiB, reserved: 80 * proto.MiB, // four pages of 20 MiB
			change: func(r *plan.Replay) { r.Cell.Env = expandable }},
		{name: "truncated", traces: &coordinatortest.Recordings{Truncated: true}, refused: "start"},
		{name: "gone", traces: &coordinatortest.Recordings{Fail: func(int) error { return trace.ErrNotFound }}, refused: "cannot be read"},
		{name: "corrupt", traces: &coordinatortest.Recordings{Fail: func(int) error { return trace.ErrCorrupt }}, refused: "cannot be read"},
		{name: "store is down", traces: &coordinatortest.Recordings{Fail: func(int) error { return down }}, err: down},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newBench(t)
			if test.traces != nil {
				f.traces = test.traces
			}
			p, err := f.predictor().predict(f.ctx, replayFor(64, test.change))
			if !errors.Is(err, test.err) {
				t.Fatalf("error %v, want %v", err, test.err)
			}
			if p.Boundary.Boundary != test.boundary {
				t.Errorf("boundary %s, want %s", p.Boundary.Boundary, test.boundary)
			}
			if (p.Refused == "") != (test.refused == "") || !strings.Contains(p.Refused, test.refused) {
				t.Errorf("refused %q, want %q", p.Refused, test.refused)
			}
			if test.reserved > 0 && p.PeakReserved != test.reserved {
				t.Errorf("reserved peak %s, want %s", p.PeakReserved, test.reserved)
			}
			if test.boundary > 0 && (!p.BandsKnown || p.LowestPass != test.boundary || p.NoRetry != test.boundary || p.FailBands == nil) {
				t.Errorf("prediction %+v", p)
			}
		})
	}
}
