package cards

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAVGPUsTotalIsNotCountedOn(t *testing.T) {
	for _, c := range []struct {
		gpu, memory string
		mib         proto.Bytes
		warning     string
	}{
		{"NVIDIA A10-24Q", "24512MiB", 20398, "vGPU's total"},
		{"NVIDIA A10-24Q", "23.72GiB", 20398, "vGPU's total"},
		{"NVIDIA L40S-48C", "49152MiB", 40796, "vGPU's total"},
		{"NVIDIA A10-8Q", "8128MiB", 6798, "vGPU's total"},
		{"NVIDIA A10-24Q", "22700MiB", 22700, "may run out"},
		{"NVIDIA A10-24Q", "21900MiB", 21900, ""},
		{"NVIDIA A10-24Q", "", 20398, "calls free"},
	} {
		card, err := Resolve(c.gpu, c.memory)
		warning := WarnOfMemory(c.gpu, c.memory)
		if err != nil || card.Usable != c.mib*proto.MiB || !strings.Contains(warning, c.warning) || c.warning == "" && warning != "" {
			t.Errorf("%s with %q: %v, %q, %v", c.gpu, c.memory, card, warning, err)
		}
	}
}

func TestAGuessForAPartitionIsNoFirmLimit(t *testing.T) {
	one, _ := Lookup("NVIDIA H100 NVL MIG 1g.24gb")
	if two, _ := Lookup("NVIDIA H100 NVL MIG 2g.24gb"); one.Usable != two.Usable {
		t.Errorf("%v has the memory of %v", one, two)
	}
	given, _ := Resolve(one.Name, "22000MiB")
	whole, _ := Lookup("L4")
	if need := 23 * proto.GiB; !one.MayHold(need) || one.MayHold(25*proto.GiB) || given.MayHold(need) || whole.MayHold(need) {
		t.Error("only a guessed amount leaves room for doubt, up to the profile's size")
	}
}
