package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAnotherVersionStandsInOnlyWhereItWasSwept(t *testing.T) {
	inSweep := func(id proto.MatrixID) recordEdit {
		return func(r *registry.Record) { r.Sweeps = []proto.MatrixID{id} }
	}
	old := cell(256, 1, inSweep("first"), recorded(700), certified(812))
	edited := cell(128, 1, ofWorkload("toy", "job_version=b"), inSweep("second"), recorded(700), certified(3000))
	before := withModels(fleetOf(old))
	after := withModels(fleetOf(old, edited))
	after.View.Sweeps = map[proto.MatrixID]*registry.Sweep{
		"first":  {Submission: registry.Submission{Index: 1}},
		"second": {Submission: registry.Submission{Index: 2}},
	}
	if a, err := before.Answer(job(400, 1)); err != nil || !a.HasReason(warning.BeyondSweep) {
		t.Fatalf("before the edit, length 400 is not predicted beyond the sweep: %v", err)
	}
	if a, err := after.Answer(job(400, 1)); err == nil {
		t.Errorf("after the edit, length 400 gets %s, and length 128 needs 3000 MiB", a.Quota)
	}
	if _, err := after.Answer(job(256, 1)); err != nil {
		t.Errorf("length 256, which only the old version has run: %v", err)
	}
}
