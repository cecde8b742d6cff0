package main

import (
	"path/filepath"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAModelOfSmallBatchesPredictsALargeOne(t *testing.T) {
	const recordings = "../../internal/memory/allocator/testdata/scaling/gpt2-"
	model := filepath.Join(t.TempDir(), "train.program")
	_, errs, code := fleetctl(t, "program", "build", recordings+"2.parquet", recordings+"4.parquet",
		recordings+"6.parquet", "--batch", "2,4,6", "-o", model)
	if code != exitcode.OK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	var predicted, recorded struct {
		Boundary proto.Bytes `json:"boundary_bytes"`
	}
	document(t, &predicted, "program", "predict", model, "--batch", "40")
	document(t, &recorded, "trace", "boundary", recordings+"40.parquet")
	miss := predicted.Boundary - recorded.Boundary
	if recorded.Boundary == 0 || max(miss, -miss) > recorded.Boundary/100 {
		t.Errorf("the model gives a boundary of %s, and the recording %s", predicted.Boundary, recorded.Boundary)
	}
}
