package matrix

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestJumpsAreDescribed(t *testing.T) {
	all := proto.Range{1, 4}
	for want, found := range map[string][]proto.Jump{
		"Memory jumps after length 128 and after length 256.": {
			{SeqLen: proto.Range{128, 129}, Batch: all},
			{SeqLen: proto.Range{256, 257}, Batch: all},
		},
		"Memory jumps after length 200 at batch 1 to 2 and after length 100 at batch 4.": {
			{SeqLen: proto.Range{200, 201}, Batch: proto.Range{1, 2}},
			{SeqLen: proto.Range{100, 101}, Batch: proto.Range{4, 4}},
		},
		"Memory jumps after each length that is 1 below a multiple of 16.": {{Batch: all, Multiple: 16, Offset: 1}},
		"For the cells with a=1, memory jumps after each length that is a power of two.": {
			{Cells: "the cells with a=1", Batch: all, PowerOfTwo: true},
		},
		"Memory jumps between lengths 200 and 256. Raise search.checks to find out where; until then, " +
			"the lengths in between get the larger amount.": {{SeqLen: proto.Range{200, 256}, Batch: all}},
	} {
		r := proto.Report{State: registry.SweepSettled, Cells: make([]proto.CellReport, 2), Jumps: found}
		r.Cells[0].Batch = 1
		r.Cells[1].Batch = 4
		if got := describeCells(r, false); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
