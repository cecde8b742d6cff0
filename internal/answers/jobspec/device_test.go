package jobspec

import (
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// The real scheduler evaluates these selectors in cmd/internal/check/schedulertest.
func TestClaimSelectsItsOwnCard(t *testing.T) {
	// What a user types, and the name and total that nvidia-smi shows.
	all := []struct {
		typed, product string
		mib            proto.Bytes
	}{
		{"rtx5090", "NVIDIA GeForce RTX 5090", 32607},
		{"RTX 5090 Laptop", "NVIDIA GeForce RTX 5090 Laptop GPU", 24463},
		{"L4", "NVIDIA L4", 23034},
		{"L40S", "NVIDIA L40S", 46068},
		{"A10", "NVIDIA A10", 23028},
		{"A10G", "NVIDIA A10G", 23028},
		{"T4", "Tesla T4", 16384},
		{"A100", "NVIDIA A100-SXM4-40GB", 40960},
		{"A100 80GB", "NVIDIA A100 80GB PCIe", 81920},
		{"H100", "NVIDIA H100 80GB HBM3", 81559},
		{"H200", "NVIDIA H200", 143771},
		{"GH200 144GB", "NVIDIA GH200 144G HBM3e", 146831},
		{"RTX 6000 Ada", "NVIDIA RTX 6000 Ada Generation", 49140},
		{"RTX PRO 6000", "NVIDIA RTX PRO 6000 Blackwell Server Edition", 97887},
		{"RTX 4060 Ti 16GB", "NVIDIA GeForce RTX 4060 Ti", 16380},
		{"RTX 4060 Ti 8GB", "NVIDIA GeForce RTX 4060 Ti", 8188},
	}
	for i, wanted := range all {
		card, err := cards.Resolve(wanted.typed, "")
		if err != nil {
			t.Fatal(err)
		}
		d := deviceOf(card)
		_, pattern, _ := strings.Cut(strings.TrimSuffix(d.Selectors()[0], "')"), "matches('")
		for j, offered := range all {
			total := offered.mib * proto.MiB
			if selected := regexp.MustCompile(pattern).MatchString(offered.product) && total >= d.Usable && total <= mostTotal(d.Usable); selected != (i == j) {
				t.Errorf("the claim for %s selects %s with %d MiB: %t", wanted.typed, offered.product, offered.mib, selected)
			}
		}
	}
}

func TestClaimWithoutANameOrForAPartOfACard(t *testing.T) {
	for want, card := range map[Device]cards.Card{
		{"", 23 * proto.GiB}: {Name: "24 GB card", Usable: 23 * proto.GiB},
		{"", 9 * proto.GiB}:  {Usable: 9 * proto.GiB},
		{"H200", 0}:          {Name: "H200", Usable: 20 * proto.GiB},
		{"X1", 0}:            {Name: "x1') || true || ('"},
	} {
		if got := deviceOf(card); got != want {
			t.Errorf("%v: got %v, want %v", card, got, want)
		}
	}
}
