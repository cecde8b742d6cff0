package jobspec

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func TestKAIAdmitsNoMoreJobsThanFit(t *testing.T) {
	// The totals that nvidia-smi shows, in MiB.
	totals := map[string]int64{
		"RTX 4060": 8188, "T4": 15360, "A10G": 23028, "RTX 3090": 24576, "RTX 4090": 24564, "RTX 5090": 32607,
		"A100": 40960, "L40S": 46068, "A100 80GB": 81920, "H100": 81559, "H200": 143771,
	}
	for name, total := range totals {
		card, _ := cards.Lookup(name)
		usable := int64(card.Usable / proto.MiB)
		offered := total / kaiRounding * kaiRounding
		for reserve := int64(500); reserve <= usable; reserve++ {
			share := shareOfTotal(reserve, card.Usable)
			admitted := offered / share
			if admitted == 0 || admitted*reserve > usable || share > reserve+reserve/12 {
				t.Fatalf("%s: %d jobs of %d MiB are admitted with %d MiB each", name, admitted, reserve, share)
			}
			if blind := offered / shareOfTotal(reserve, 0); blind*reserve > usable {
				t.Fatalf("%s, not named: %d jobs of %d MiB are admitted", name, blind, reserve)
			}
		}
	}
}

func TestHAMiIsToldToCountUsableMemory(t *testing.T) {
	card, _ := cards.Lookup("RTX 5090")
	for mib, want := range map[proto.Bytes]string{10826: "3 of these jobs on a GPU that holds 2", 12000: ""} {
		var r answer.Recommendation
		r.QuotaKind = proto.QuotaProcess
		r.Quota = mib * proto.MiB
		spec, err := New(r, Options{Format: HAMi, Card: card})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(spec.Comments, "\n"), "deviceMemoryScaling to 0.97 or less") {
			t.Errorf("%d MiB: %q", mib, spec.Comments)
		}
		if !strings.Contains(spec.Overbooked, want) || (want == "" && spec.Overbooked != "") {
			t.Errorf("%d MiB: %q", mib, spec.Overbooked)
		}
	}
}
