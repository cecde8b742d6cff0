package cards

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAmountsAtTheEdgesOfEachRule(t *testing.T) {
	for _, c := range []struct{ gpu, memory, card, warning string }{
		{"", "1MiB", "a card with 1 MiB usable", ""},
		{"", "5GB", "5 GB card (4646 MiB usable)", ""},
		{"", "0.5GB", "a card with 512 MiB usable", ""},
		{"", "T4", "T4 (14908 MiB usable)", ""},
		{"", "23020MiB", "a card with 22476 MiB usable", "nvidia-smi shows"}, // 20 MiB below 24 GB with ECC
		{"", "23018MiB", "a card with 23018 MiB usable", ""},
		{"T4", "15133MiB", "T4 (15133 MiB usable)", ""},
		{"T4", "15136MiB", "T4 (15136 MiB usable)", "more than one T4"},
		{"T4", "16GiB", "T4 (16384 MiB usable)", "write 16GB"},
		{"RTX A5000", "24300MiB", "RTX A5000 (24300 MiB usable)", ""}, // it may have ECC off
		{"RTX A5000", "24400MiB", "RTX A5000 (24400 MiB usable)", "more than one RTX A5000"},
		{"RTX 5090", "9000MiB", "RTX 5090 (9000 MiB usable)", ""},
		{"A30", "", "A30 (23858 MiB usable)", "the 23858 MiB usable"},
	} {
		card, err := Resolve(c.gpu, c.memory)
		if warning := WarnOfMemory(c.gpu, c.memory); err != nil || card.String() != c.card || !strings.Contains(warning, c.warning) || (warning == "") != (c.warning == "") {
			t.Errorf("%q with %q is %s (%v), and warns %q", c.gpu, c.memory, card, err, warning)
		}
	}
}

func TestAReserveFitsUpToTheLastByte(t *testing.T) {
	small, _ := Resolve("A100", "")
	large, _ := Resolve("A100 80GB", "")
	for reserve, differs := range map[proto.Bytes]bool{small.Usable: false, small.Usable + 1: true, large.Usable: true, large.Usable + 1: false} {
		if text := small.CompareFit(reserve); strings.Contains(text, "the job fits") != differs || (text != "") != differs {
			t.Errorf("%s: %q", reserve, text)
		}
	}
}

func TestAPartOfACardNeedsASize(t *testing.T) {
	for _, name := range []string{"GRID X1-0Q", "X1 MIG 1g.0gb"} {
		if card, found := Lookup(name); found {
			t.Errorf("%s is %s", name, card)
		}
	}
}
