package cards

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestContextsCoverPublishedReadingsClosely(t *testing.T) {
	for name, read := range map[string]proto.Bytes{"Tesla T4": 142, "RTX 3090": 325, "NVIDIA A100-SXM4-80GB": 512, "RTX 4060": 115, "RTX 4090": 504,
		"RTX 6000 Ada": 429, "RTX 5090": 730, "NVIDIA GeForce RTX 5090 D": 730,
		"NVIDIA H200": 688, "an unknown card": 688} {
		if got := (Card{Name: name}).Context() / proto.MiB; got < read || got > read+200 {
			t.Errorf("%s gets %d MiB, and %d were read", name, got, read)
		}
	}
}

func TestOnlyTheRTX5090DHasTheMemoryOfAnRTX5090(t *testing.T) {
	for _, name := range []string{"RTX 5090 D", "5090D", "NVIDIA GeForce RTX 5090 D"} {
		card, _ := Lookup(name)
		if card.Usable != 32060*proto.MiB || WarnOfMemory(name, "") != "" {
			t.Errorf("%s is %s, with the warning %q", name, card, WarnOfMemory(name, ""))
		}
		if reported := WithTotal(name, 32607*proto.MiB); reported.Usable != card.Usable {
			t.Errorf("with nvidia-smi's total, %s is %s", name, reported)
		}
	}
	for _, name := range []string{"NVIDIA GeForce RTX 5090 D v2", "5090Dv2", "NVIDIA GeForce RTX 5090 Laptop GPU"} {
		if card, _ := Lookup(name); card.GB != 24 || card.Usable > 24*proto.GiB {
			t.Errorf("%s is %s", name, card)
		}
	}
}
