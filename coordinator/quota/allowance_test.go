package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

func TestOnlyComparedCardsGetASmallerMargin(t *testing.T) {
	marginOn := func(workload, gpu string) (proto.Bytes, answer.Recommendation) {
		r := askBuiltIn(t, answer.Subject{Workload: workload, GPU: gpu}, 384, "2.15")
		return sizing.Margins(r.Margins).Total(sizing.OtherGPU), r
	}
	// The virtual sweep of docs/measured/virtual.md certified 11,004 MiB.
	if _, r := marginOn(workloads.ESMFold, "RTX 5090"); r.AllocatorCap < 11004*proto.MiB || r.AllocatorCap > 11230*proto.MiB {
		t.Errorf("the cap on an RTX 5090 is %v", r.AllocatorCap)
	}
	if margin, r := marginOn(workloads.ESMFold, "V100"); margin != sizing.BorrowedMargin(r.Boundary) {
		t.Errorf("a card that was not compared gets %v for a process of %v", margin, r.Boundary)
	}
	if margin, r := marginOn(workloads.ESMFold2, "L40S"); margin == 0 || margin > r.Boundary/100 {
		t.Errorf("ESMFold2 gets %v on an L40S, whose smaller workspace moves its tensors", margin)
	}
	b200, _ := virtualgpu.FindCard("B200")
	if _, r := marginOn(workloads.ESMFold, "B200"); r.Reserve < r.AllocatorCap+b200.Context {
		t.Errorf("a reserve of %v has no room for a cap of %v and a context of %v",
			r.Reserve, r.AllocatorCap, b200.Context)
	}
	for _, card := range virtualgpu.Cards() {
		if model, _ := cards.Lookup(card.Name); len(workloads.Allowances()[model.Name].PerMille) != 2 {
			t.Errorf("%s has no allowance: run make card-margins", card.Name)
		}
	}
}
