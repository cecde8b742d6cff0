package virtualgpu

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func TestEveryCardIsFoundByItsName(t *testing.T) {
	for _, c := range Cards() {
		if found, err := FindCard(c.Name); err != nil || found != c || c.Total < 7*proto.GiB {
			t.Errorf("%s with %s: found %+v, %v", c.Name, c.Total, found, err)
		}
	}
}

func TestContextsRestOnTheCardsOwnThreads(t *testing.T) {
	for _, c := range Cards() {
		if known, _ := cards.Lookup(c.Name); cards.Threads(known.Name) < c.Processors*c.threads {
			t.Errorf("package cards gives %s %d threads, but it has %d", c.Name, cards.Threads(known.Name), c.Processors*c.threads)
		}
	}
}

func TestTheRTX5090HasTheUsableMemoryThatQuotasCountOn(t *testing.T) {
	for _, name := range []string{"RTX 5090", "RTX 5090 D"} {
		virtual, err := FindCard(name)
		known, _ := cards.Lookup(name)
		if err != nil || !cards.SameGPU(name, virtual.Name) || virtual.Total != known.Usable {
			t.Errorf("%s is %s, but its virtual card is %+v: %v", name, known, virtual, err)
		}
	}
	for _, name := range []string{"RTX 5090 D v2", "RTX 5090 Laptop"} {
		if virtual, err := FindCard(name); err == nil {
			t.Errorf("%s has 24 GiB, and got %+v", name, virtual)
		}
	}
}

func TestShortNames(t *testing.T) {
	for short, want := range map[string]string{"rtx 5090": "NVIDIA GeForce RTX 5090", "H100": "NVIDIA H100 80GB HBM3",
		"H100 PCIe": "NVIDIA H100 PCIe", "H100 SXM": "NVIDIA H100 80GB HBM3", "A100": "NVIDIA A100-SXM4-40GB", "A100 80GB": "NVIDIA A100-SXM4-80GB", "RTX 4090": "NVIDIA GeForce RTX 4090"} {
		if c, err := FindCard(short); err != nil || c.Name != want {
			t.Errorf("%s: found %q, %v", short, c.Name, err)
		}
	}
	for _, name := range []string{"", "GTX 1080 Ti", "no card"} {
		if c, err := FindCard(name); err == nil || !strings.Contains(err.Error(), "RTX 5090") {
			t.Errorf("%q: found %q, %v", name, c.Name, err)
		}
	}
}

func TestTheErrorNamesEveryCard(t *testing.T) {
	_, err := FindCard("no card")
	_, list, _ := strings.Cut(err.Error(), "most similar of: ")
	var named []Card
	for name := range strings.SplitSeq(list, ", ") {
		card, _ := FindCard(name)
		named = append(named, card)
	}
	if !slices.Equal(named, Cards()) {
		t.Errorf("these %d names do not stand for the %d cards: %s", len(named), len(Cards()), list)
	}
}
