package memorymodel

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// "led" has dry runs of LED from transformers 5.27, with torch 2.16. It copies its input to pad that to a multiple of
// 1024. Among these batches, all with a copy are shorter than those without, so the copy could also end at some length.
func TestALengthThatNeedsPaddingGetsItsCopyThoughAllLongerBatchesFillTheirBlocks(t *testing.T) {
	led := dryRuns(t, "led")
	recordings := led.grid([]int{1024, 1536, 1958, 2048, 2049, 3072, 4095, 4096}, 1)
	recordings = append(recordings, led.grid([]int{1153, 1281, 1793, 4096}, 2)...)
	recordings = append(recordings, led(4096, 3))
	recordings = append(recordings, led.grid([]int{1024, 1536, 2048, 3072, 4096}, 4)...)
	model, _ := buildWithJumps(t, recordings)

	options := allocator.SweepOptions{Settings: allocator.Settings{Ties: allocator.TiesBySegmentAge}}
	got, err := model.Highest(Size{SeqLen: 2133, Batch: 4}, options)
	if want := boundaryOf(t, led(2133, 4)); err != nil || got != want {
		t.Errorf("the model gives %s (%v), and the job needs %s", got, err, want)
	}
}
