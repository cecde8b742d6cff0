package plan

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// designLengthsFor returns the lengths that are recorded next, of those that are open.
func designLengthsFor(recorded, open []int) []int {
	c := newCensus()
	for _, length := range recorded {
		c.count(&point{cell: &proto.Cell{SeqLen: length, Batch: 1}, donor: &memo{}}, 1)
	}
	for _, length := range open {
		c.count(&point{cell: &proto.Cell{SeqLen: length, Batch: 1}, waits: true}, 1)
	}
	return lists.Distinct(c.design(), func(pt *point) int { return pt.cell.SeqLen })
}

func TestRecordedLengthsCloseTogetherCountOnce(t *testing.T) {
	for _, c := range []struct{ recorded, open, want []int }{
		{[]int{100, 101, 102}, []int{170, 250, 300}, []int{170, 250, 300}},
		{[]int{100, 150, 200}, []int{170, 250, 300}, []int{300}},
		{nil, []int{1564, 1566, 1568, 1570, 1572, 1574, 1576}, []int{1564, 1568, 1572, 1576}},
	} {
		if got := designLengthsFor(c.recorded, c.open); !slices.Equal(got, c.want) {
			t.Errorf("after %v, it records %v of %v", c.recorded, got, c.open)
		}
	}
}
