package jobstatus

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAMissAtAnUnsweptBatchSizeIsComparedAtASweptOne(t *testing.T) {
	size := ReportedSize{Cell: proto.Cell{SeqLen: 200, Batch: 4}}
	for length, batch := range map[int]int{100: 1, 200: 1, 400: 1, 500: 3} { // the last is of an earlier miss
		size.swept = append(size.swept, &registry.Record{Cell: proto.Cell{SeqLen: length, Batch: batch}})
	}
	compared := size.ListCompared()
	for _, length := range []int{150, 200, 300} {
		if !slices.Contains(compared, registry.AnswerChange{SeqLen: length, Batch: 1}) {
			t.Errorf("length %d is not compared at batch 1", length)
		}
	}
}
