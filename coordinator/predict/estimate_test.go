package predict

import (
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestCommandIsEstimatedFromBatches(t *testing.T) {
	var runs []memorymodel.Recording
	for _, batch := range []int{16, 24, 32, 1000} {
		const form = "../../internal/memory/allocator/testdata/scaling/resnet18amp-%d.parquet"
		rec, err := trace.Open(fmt.Sprintf(form, batch), trace.MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		run := allocator.Recording{SeqLen: 224, Batch: batch, Events: rec.Events}
		runs = append(runs, memorymodel.Recording{Recording: run})
	}
	if _, _, err := buildModel(t.Context(), plan.Build{}, runs[:3]); err == nil {
		t.Error("a workload that must be exact was estimated")
	}
	if _, more, err := buildModel(t.Context(), plan.Build{Estimate: true}, runs[:1]); err == nil || !more {
		t.Errorf("a single recording: more %v, %v", more, err)
	}
	m, _, err := buildModel(t.Context(), plan.Build{Estimate: true}, runs[:3])
	if err != nil {
		t.Fatal(err)
	}
	for batch, stale := range map[int]bool{1000: false, 800: true} {
		if why := findShortfall(t.Context(), m.Family, plan.Replay{Cell: proto.Cell{SeqLen: 224, Batch: batch}}, runs[3].Events); (why != "") != stale {
			t.Errorf("the recording of batch 1000 against the model's batch %d: %q", batch, why)
		}
	}
}

func TestMoreRecordingsAreAskedForOnlyWhereTheyHelp(t *testing.T) {
	for name, helps := range map[string]bool{workloads.ESMFold: true, workloads.ESMFold2: false} {
		job, err := workloads.Open(name, map[string]string{"recycles": "0"})
		if err != nil {
			t.Fatal(err)
		}
		var runs []memorymodel.Recording
		for _, batch := range []int{2, 4} {
			run := allocator.Recording{SeqLen: 128, Batch: batch, Chunk: 64}
			run.Events, err = job.WithEveryChunk().Family().Trace(run.SeqLen, run.Batch, run.Chunk)
			if err != nil {
				t.Fatal(err)
			}
			runs = append(runs, memorymodel.Recording{Recording: run})
		}
		_, more, err := buildModel(t.Context(), plan.Build{ChunkSize: 64}, runs)
		if more != helps || errors.Is(err, errChunksIgnoreBatch) == helps {
			t.Errorf("%s: more recordings may help: %t, %v", name, more, err)
		}
	}
}
