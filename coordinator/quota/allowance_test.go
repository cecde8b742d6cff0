package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
	"github.com/oomfleet/oomfleet/proto"
)

func TestOnlyComparedCardsGetASmallerMargin(t *testing.T) {
	marginOn := func(workload, gpu string) (proto.Bytes, quota.Recommendation) {
		r := askBuiltIn(t, quota.Subject{Workload: workload, GPU: gpu}, 384, "2.15")
		return sizing.Margins(r.Margins).Total(sizing.OtherGPU), r
	}
	// The virtual sweep of docs/measured/virtual.md certified 11,004 MiB.
	if _, r := marginOn(workloads.ESMFold, "RTX 5090"); r.AllocatorCap < 11004*proto.MiB || r.AllocatorCap > 11230*proto.MiB {
		t.Errorf("the cap on an RTX 5090 is %v", r.AllocatorCap)
	}
	if margin, r := marginOn(workloads.ESMFold, "V100"); margin != sizing.BorrowedMargin(r.Survive+r.Outside) {
		t.Errorf("a card that was not compared gets %v", margin)
	}
	if margin, r := marginOn(workloads.ESMFold2, "L40S"); margin == 0 || margin > r.Survive/100 {
		t.Errorf("ESMFold2 gets %v on an L40S, whose smaller workspace moves its tensors", margin)
	}
	if margin, _ := marginOn(workloads.ESMFold, "B200"); margin == 0 {
		t.Error("the B200 gets nothing for its larger context")
	}
	for _, card := range virtualgpu.Cards() {
		if model, _ := cards.Lookup(card.Name); len(workloads.Allowances()[model.Name].PerMille) != 2 {
			t.Errorf("%s has no allowance: run make card-margins", card.Name)
		}
	}
}
