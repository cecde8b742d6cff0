package envelope

import (
	"math"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAReserveIsComparedWithWhatTheWholeProcessNeeds(t *testing.T) {
	var dip needs = func(length, _ int) proto.Bytes { return proto.Bytes(100+40*(length%2)) * mib }
	formulas := Fit(Group{Swept: sweep([]int{10, 90}, []int{1}), Find: dip.replay, Events: 1, MaxPower: 1})
	reserve := formulas[len(formulas)-1]
	want := 0.0
	for length := reserve.Domain.SeqLen[0]; length <= reserve.Domain.SeqLen[1]; length++ {
		want = max(want, float64(reserve.Bytes(length, 1))/float64(dip(length, 1)+600*mib)-1)
	}
	if reserve.Target != proto.TargetReserve || math.Abs(reserve.ResidualMaxRel-want) > 0.001 {
		t.Errorf("the %s says %.3f, want %.3f", reserve.Target, reserve.ResidualMaxRel, want)
	}
}
