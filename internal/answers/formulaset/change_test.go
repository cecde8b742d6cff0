package formulaset

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestARevisionSaysWhetherItsLimitsMoved(t *testing.T) {
	set := func(fixed, peak float64) Set {
		return Set{
			{Target: targetAllocated, Terms: []proto.Term{{Name: "weights", Value: peak}}},
			reserve(proto.Range{10, 20}, map[string]float64{"fixed": fixed * mib}),
		}
	}
	for want, after := range map[string]Set{
		": the cap and the reserve are unchanged": set(100, 2),
		": up to 5 MiB more":                      set(105, 1),
		": up to 3 MiB less":                      set(97, 1),
		"":                                        set(100, 1)[:1],
	} {
		if got := DescribeChange(set(100, 1), after); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
