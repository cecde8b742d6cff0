package cards

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestResolve(t *testing.T) {
	for given, mib := range map[[2]string]proto.Bytes{ // 0: refused
		{"RTX 5090"}: 32060, {"rtx5090"}: 32060, {"5090"}: 32060, {"NVIDIA GeForce RTX 5090"}: 32060, {"Tesla T4"}: 14908, {"A10G"}: 22476,
		{"A100"}: 40324, {"NVIDIA A100-SXM4-80GB"}: 80998, {"NVIDIA H100 80GB HBM3"}: 80998, {"Tesla V100-SXM2-32GB"}: 32060,
		{"NVIDIA"}: 0, {"RTX 9999"}: 0, {"2x RTX 4090 48GB"}: 0, {"", "two of 24GB"}: 0, {"RTX 9999 16GB"}: 14908, {"RTX 9999 (12 GB)"}: 11764,
		// ECC is taken to be on, except on GeForce cards.
		{"RTX A6000"}: 45382, {"NVIDIA RTX 6000 Ada Generation"}: 45382, {"4090"}: 24052, {"RTX 3090"}: 24042, {"4090", "23028MiB"}: 22476, {"H100 NVL MIG 2g.24gb"}: 22118,
		// Totals from nvidia-smi, and amounts that only look like them.
		{"L40S", "46068MiB"}: 45382, {"", "46068MiB"}: 45382, {"", "23028 MiB"}: 22476, {"T4", "15360MiB"}: 14908, {"5090", "32607MiB"}: 32060,
		{"A100", "81920MiB"}: 80998, {"", "143771MiB"}: 143072, {"4090", "24564MiB"}: 24052, {"RTX A6000", "49140MiB"}: 48114, {"RTX 9999", "46068MiB"}: 45382,
		{"4060 Ti", "16380MiB"}: 15942, {"4090", "24084MiB"}: 24084, {"5090", "32109MiB"}: 32109, {"5090", "16384MiB"}: 16384,
		{"5090", "24564MiB"}: 24564, {"", "24500MiB"}: 24500, {"3090", "24576MiB"}: 24042, {"", "189471MiB"}: 187934, {"a100_3g.40gb"}: 38912, {"P100"}: 11724,
		{"", "32GB"}: 32060, {"", "32 g"}: 32060, {"", "32GiB"}: 32768, {"", "32768MB"}: 32768, {"", "24GB"}: 22476, {"", "20GB"}: 18636, {"", "23.5GB"}: 24064,
		{"4060 Ti"}: 7678, {"4060 Ti", "16GB"}: 15942, {"4060 Ti 8GB"}: 7678, {"1080ti"}: 11160, {"NVIDIA GeForce RTX 4070 Ti SUPER"}: 15932, {"", "10GB"}: 9870,
		{"NVIDIA A10"}: 22476, {"NVIDIA H100 NVL"}: 95232, {"NVIDIA B200"}: 182620,
		{"", "32"}: 0, {"", "much"}: 0, {"RTX 3090", "24GB"}: 24042, {"RTX 4090", "20GiB"}: 20480, {"RTX 9999", "16GB"}: 14908,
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
		{"L40S", "46068MiB"}: true, {"", "15360MiB"}: true, {"RTX A6000"}: false, {"A30"}: true, {"3g.40gb"}: true, {"RTX 3060 12GB"}: false, {"5090", "24564MiB"}: false, {"4090", "24084MiB"}: false, {"4090", "48GB"}: true,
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

func TestVariantsAreNamedOnlyWhereTheAnswerDiffers(t *testing.T) {
	for _, c := range []struct {
		gpu, memory string
		mib         proto.Bytes
		want        string
	}{
		{"4090", "", 12000, ""}, {"4090", "", 23000, "With ECC on, the job does not fit (--card-memory 23028MiB)"}, {"4090", "", 25000, ""},
		{"4090", "24564MiB", 23000, ""}, {"3090", "", 23000, ""}, {"RTX A6000", "", 40000, ""}, {"RTX A6000", "", 47000, "With ECC off, the job fits"},
		{"NVIDIA GeForce RTX 4060 Ti", "", 11000, "With 16 GB, the job fits"}, {"4060 Ti", "", 5000, ""}, {"4060 Ti 8GB", "", 11000, ""}, {"5060 Ti", "8GB", 11000, ""},
		{"RTX 3060", "", 11000, "With 8 GB, the job does not fit"}, {"A100", "", 50000, "With 80 GB"}, {"V100", "", 20000, "With 32 GB"}, {"5090", "", 33000, ""},
	} {
		card, _ := Resolve(c.gpu, c.memory)
		if got := card.CompareFit(c.mib * proto.MiB); !strings.Contains(got, c.want) || c.want == "" && got != "" || strings.Contains(card.String(), "ECC") {
			t.Errorf("%+v: %s, %q", c, card, got)
		}
	}
}

// The flag that a variant names must give that variant.
func TestFlagsOfVariants(t *testing.T) {
	for _, listed := range append(All(), listEstimated()...) {
		name := sizeInName.ReplaceAllString(strings.ToLower(listed.Name), "")
		card, _ := Resolve(name, "")
		for _, v := range card.listVariants() {
			gpu, memory := name, strings.TrimPrefix(v.flag, "--card-memory ")
			if memory == v.flag {
				gpu, memory = v.Name, ""
			}
			if got, err := Resolve(gpu, memory); err != nil || got.Usable != v.Usable || v.Usable == card.Usable {
				t.Errorf("%s with %s is %v, not %v: %v", name, v.flag, got, v.Card, err)
			}
		}
	}
}

// Each estimate is at most the expected total, and wastes less than a sixth. The totals are model-labelled.
func TestEstimates(t *testing.T) {
	for name, gib := range map[string]float64{
		"NVIDIA GeForce RTX 5090 Laptop GPU": 23.41, "NVIDIA GeForce RTX 3050 Ti Laptop GPU": 3.63, "RTX 4050 Mobile": 5.60, "NVIDIA GeForce RTX 3080 Laptop GPU": 7.57,
		"NVIDIA A100 80GB PCIe MIG 1g.10gb": 9.5, "NVIDIA A100-SXM4-80GB MIG 3g.40gb": 39.25, "nvidia.com/mig-1g.5gb": 4.75, "NVIDIA GB200 MIG 1g.24gb+me": 20,
		"NVIDIA B200 MIG 1g.23gb": 20.5, "2g.45gb": 44.25, "NVIDIA A100-SXM4-40GB MIG 1c.3g.20gb": 19.5, "NVIDIA A40-24Q": 22.5, "NVIDIA L40": 44.34,
		"NVIDIA GH200 480GB": 94.5, "NVIDIA H200 NVL": 139.72, "Tesla P100-PCIE-16GB": 15.89, "NVIDIA RTX 4000 SFF Ada Generation": 18.3, "NVIDIA B300 SXM6 AC": 267.69,
		"NVIDIA RTX PRO 6000 Blackwell Max-Q Workstation Edition": 94.97, "NVIDIA GeForce RTX 2070 with Max-Q Design": 7.6, "NVIDIA A800-SXM4-80GB": 79.1,
	} {
		total := proto.Bytes(gib * float64(proto.GiB))
		if c, _ := Lookup(name); c.Usable > total || c.Usable < total/6*5 {
			t.Errorf("%s: %v; it has %s", name, c, total)
		}
	}
	for _, c := range listEstimated() {
		if found, _ := Lookup(c.Name); found != c {
			t.Errorf("%v is found as %v", c, found)
		}
	}
}

func TestWithTotal(t *testing.T) {
	for _, c := range []struct {
		name        string
		total, want proto.Bytes
	}{
		{"NVIDIA GeForce RTX 4090", 23028, 22476}, {"NVIDIA GeForce RTX 4090", 24564, 24052}, {"NVIDIA GeForce RTX 4090", 49140, 48114},
		{"NVIDIA GeForce RTX 4060 Ti", 16380, 15942}, {"NVIDIA H200", 143771, 143072}, {"Unheard of", 65536, 64306},
	} {
		if got := WithTotal(c.name, c.total*proto.MiB); got.Usable != c.want*proto.MiB {
			t.Errorf("%v: %v", c, got)
		}
	}
}

func TestIsOtherModel(t *testing.T) {
	for names, want := range map[[2]string]bool{
		{"H200", "NVIDIA H200 NVL"}:                        true,
		{"RTX 5090", "NVIDIA GeForce RTX 5090 Laptop GPU"}: true,
		{"NVIDIA RTX 9999", "NVIDIA RTX 9999 Ti"}:          true,
		{"A100", "NVIDIA A100-SXM4-80GB MIG 3g.40gb"}:      true,
		{"A100", "NVIDIA A100-SXM4-80GB"}:                  false,
		{"A100", "NVIDIA A100-PG509-200"}:                  false,
		{"NVL", "NVIDIA H200 NVL"}:                         false,
		{"NVIDIA", "NVIDIA H200"}:                          false,
	} {
		if IsOtherModel(names[0], names[1]) != want {
			t.Errorf("%q: want %v", names, want)
		}
	}
}

func TestFormFactors(t *testing.T) {
	const pcie, sxm = "NVIDIA H100 PCIe", "NVIDIA H100 80GB HBM3"
	for _, typed := range []string{"H100 SXM", sxm, "p5.48xlarge", "a3-highgpu-8g", "Standard_ND96isr_H100_v5"} {
		card, _ := Lookup(typed)
		for _, name := range []string{typed, card.NameWithForm(typed)} {
			if !SameGPU(name, sxm) || SameGPU(name, pcie) || !HasOtherForm(name, pcie) {
				t.Errorf("%q, from %q, does not mean only the %s", name, typed, sxm)
			}
		}
	}
	if !SameGPU(sxm, OfMachineFamily("p5")) {
		t.Errorf("the %s is not the card of a p5", sxm)
	}
}

func TestSameGPU(t *testing.T) {
	for names, want := range map[[2]string]bool{
		{"RTX 5090", "NVIDIA GeForce RTX 5090"}: true, {"h200", "NVIDIA H200"}: true, {"H100", "NVIDIA H100 PCIe"}: true, {"H100 SXM", "NVIDIA H100 80GB HBM3"}: true,
		{"A100 80GB", "NVIDIA A100-SXM4-80GB"}: true, {"4060 Ti 16GB", "NVIDIA GeForce RTX 4060 Ti"}: true, {"RTX 9999", "NVIDIA RTX 9999"}: true,
		{"RTX 5090", "NVIDIA GeForce RTX 5090 Laptop GPU"}: false, {"A100", "NVIDIA A100-SXM4-80GB"}: false, {"A10", "NVIDIA A10G"}: false, {"H200", "NVIDIA H200 NVL"}: false,
		{"NVIDIA H100 PCIe", "NVIDIA H100 80GB HBM3"}: false, {"A100 40GB", "NVIDIA A100-SXM4-80GB MIG 3g.40gb"}: false, {"NVIDIA", "NVIDIA H200"}: false,
	} {
		if SameGPU(names[0], names[1]) != want {
			t.Errorf("%q: want %v", names, want)
		}
	}
}
