package cards

import (
	"strings"
	"testing"
)

func TestAMachineTypeStandsForItsCard(t *testing.T) {
	for machine, want := range map[string]string{
		"g6.4xlarge": "L4", "G5.xlarge": "A10G", "ml.g4dn.12xlarge": "T4", "g4dn.metal": "T4",
		"p4de.24xlarge": "A100 80GB", "p6-b200.48xlarge": "B200",
		"g2-standard-8": "L4", "a2-highgpu-1g": "A100", "a3-highgpu-8g": "H100",
		"Standard_NC4as_T4_v3": "T4", "NC24ads A100 v4": "A100 80GB", "Standard_ND96asr_v4": "A100",
	} {
		if got, err := Resolve(machine, ""); err != nil || got.Name != want {
			t.Errorf("%s: got %v, %v; want the %s", machine, got, err, want)
		}
	}
	if !SameGPU("g6.4xlarge", "NVIDIA L4") || SameGPU("g6.4xlarge", "NVIDIA L40S") {
		t.Error("a g6.4xlarge must match the fleet's L4, and no L40S")
	}
}

func TestAMachineTypeWithoutAKnownWholeCardIsRefused(t *testing.T) {
	for _, machine := range []string{
		"g6f.large", "g4ad.xlarge", "n1-standard-8", "a9-highgpu-8g", "Standard_NV6ads_A10_v5",
	} {
		if got, err := Resolve(machine, ""); err == nil || !strings.Contains(err.Error(), "machine type") {
			t.Errorf("%s: got %v, %v; want to hear that it is a machine type", machine, got, err)
		}
	}
}
