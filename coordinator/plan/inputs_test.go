package plan

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestASampleOfRecordingsKeepsItsSizeAndItsEnds(t *testing.T) {
	// A model holds eight of these. The longer one is, the later it was recorded.
	const events = mostEstimateEvents / 8

	for name, c := range map[string]struct{ checks, corners, want []int }{
		"an even one":                 {want: []int{1, 11, 21, 31, 41, 51, 61, 71}},
		"with check runs and corners": {[]int{12, 13}, []int{52, 71}, []int{1, 12, 13, 31, 41, 52, 61, 71}},
		"with too many check runs":    {[]int{2, 3, 4, 5, 6, 7}, nil, []int{1, 4, 5, 6, 7, 51, 61, 71}},
		"with too many corners":       {nil, []int{2, 3, 4}, []int{1, 2, 3, 31, 41, 51, 61, 71}},
	} {
		var points []*point
		var corners []jumpmap.Size
		for length := 1; length <= 71; length++ {
			m := &memo{record: &registry.Record{Cell: proto.Cell{SeqLen: length, Batch: 1}}}
			m.traits = traits{wasCheck: slices.Contains(c.checks, length), index: uint64(length)}
			m.traits.trace.Events = events
			points = append(points, &point{cell: &m.record.Cell, members: []*memo{m}, donor: m})
			if slices.Contains(c.corners, length) {
				corners = append(corners, jumpmap.Size{SeqLen: length, Batch: 1})
			}
		}

		got := lists.Map(sampleInputs(points, corners), func(in Input) int { return in.SeqLen })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the lengths %v, want %v", name, got, c.want)
		}
	}
}
