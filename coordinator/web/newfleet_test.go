package web_test

import (
	"context"
	"errors"
	"net/url"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// oldDriver asks for newFleet's driver with the most results. Pages open on all drivers.
var oldDriver = "&subject=" + url.QueryEscape(url.Values{"gpu": {quotatest.GPU}, "driver": {quotatest.Driver}, "workload": {"esmfold"}, "origin": {"simulated"},
	"param": {"model=esmfold_v1", "recycles=1", "stem=bfloat16", "trunk=float32", "weights=random"}}.Encode())

// readOnly is a world's store for a coordinator that makes no programs.
type readOnly struct{ *quotatest.World }

// PutProgram refuses.
func (readOnly) PutProgram(context.Context, []byte) (proto.Digest, error) {
	return "", errors.New("this store is not written")
}

// newFleet is a coordinator that knows what real recordings say, with one cell that
// failed and all others settled.
func newFleet(t *testing.T) (*node, *quotatest.World) {
	t.Helper()
	w := quotatest.New(t, "../../agent/sim/traces")
	w.Add("broken", quotatest.Cell(1000, 1, 0))
	w.Settle(quotatest.Cell(1000, 1, 0), registry.Settlement{State: proto.CellFailed, Reason: "it crashed 3 times: <b>CUDA error</b>", Boundary: proto.Boundary{FailBands: []proto.Band{}}})
	w.Add("late", quotatest.Cell(900, 1, 0))
	for _, r := range w.View().Records.All() {
		if r.Settled == nil && r.Prediction != nil {
			w.Settle(r.Cell, registry.Settlement{State: proto.CellPredicted, Boundary: r.Prediction.Boundary})
		}
	}
	return serve(t, w.Machine, readOnly{w}, false), w
}
