package cards

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestResolve(t *testing.T) {
	for given, mib := range map[[2]string]proto.Bytes{ // 0: refused
		{"RTX 5090"}: 32060, {"rtx5090"}: 32060, {"5090"}: 32060, {"NVIDIA GeForce RTX 5090"}: 32060, {"Tesla T4"}: 14908, {"A10G"}: 22476,
		{"A100"}: 40324, {"NVIDIA A100-SXM4-80GB"}: 81008, {"NVIDIA H100 80GB HBM3"}: 81008, {"Tesla V100-SXM2-32GB"}: 32060,
		{"NVIDIA GeForce RTX 5090 Laptop GPU"}: 0, {"RTX 3060 Ti"}: 0, {"NVIDIA A100 80GB PCIe MIG 1g.10gb"}: 0, {"L40"}: 0, {"NVIDIA"}: 0,
		{"", "32GB"}: 32060, {"", "32 g"}: 32060, {"", "32GiB"}: 32768, {"", "32768MB"}: 32768, {"", "24GB"}: 22476, {"", "20GB"}: 18636, {"", "23.5GB"}: 24064,
		{"4060 Ti"}: 0, {"4060 Ti", "16GB"}: 15942, {"4060 Ti 8GB"}: 7750, {"1080ti"}: 11160, {"NVIDIA GeForce RTX 4070 Ti SUPER"}: 15932, {"", "10GB"}: 9870,
		{"NVIDIA A10"}: 22476, {"NVIDIA H100 NVL"}: 95232, {"NVIDIA B200"}: 182620,
		{"", "32"}: 0, {"", "much"}: 0, {"RTX 4090", "24GB"}: 24084, {"RTX 4090", "20GiB"}: 20480, {"RTX 9999", "16GB"}: 14908,
	} {
		if c, err := Resolve(given[0], given[1]); c.Usable != mib*proto.MiB || (err != nil) != (mib == 0) {
			t.Errorf("%q: %v, %v; want %d MiB", given, c, err, int64(mib))
		}
	}
}

func TestTableIsSortedAndFound(t *testing.T) {
	var last Card
	for _, c := range All() {
		if found, _ := Lookup(c.Name); found != c || c.Usable < last.Usable || c.GB < last.GB || c.Usable >= proto.Bytes(c.GB)*proto.GiB {
			t.Errorf("%v after %v is found as %v", c, last, found)
		}
		last = c
	}
}

func TestWarnOfMemory(t *testing.T) {
	for given, warns := range map[[2]string]bool{
		{"5090", "32607MiB"}: true, {"", "32607MiB"}: true, {"T4", "15360MiB"}: true, {"5090", "64GB"}: true, {"A100", "81920MiB"}: true,
		{}: false, {"5090"}: false, {"5090", "32GB"}: false, {"5090", "32109MiB"}: false, {"5090", "30GiB"}: false, {"A100", "80GB"}: false, {"RTX 9999", "64GB"}: false,
	} {
		if got := WarnOfMemory(given[0], given[1]); (got != "") != warns {
			t.Errorf("%q: %q", given, got)
		}
	}
	if got := WarnOfMemory("L4", "40GiB"); !strings.Contains(got, "more than one L4") {
		t.Error(got)
	}
}
