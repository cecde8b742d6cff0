package cards

import (
	"strings"
	"testing"
)

func TestNamesSayHowToNameAPartOfACard(t *testing.T) {
	for _, example := range []string{"1g.10gb", "A10-24Q"} {
		if _, known := Lookup(example); !known || !strings.Contains(Names(), example) {
			t.Errorf("%s must be known (%t) and named in: %s", example, known, Names())
		}
	}
}

func TestLabelOfASharedCardNamesThatCard(t *testing.T) {
	for _, label := range []string{"Tesla-T4", "NVIDIA-A100-SXM4-80GB", "NVIDIA-A10-12Q", "A100-SXM4-40GB-MIG-1g.5gb"} {
		want, _ := Lookup(label)
		got, known := Lookup(label + "-SHARED")
		if !known || got.Usable != want.Usable || !SameGPU(label+"-SHARED", label) {
			t.Errorf("%s-SHARED is %v, want %v", label, got, want)
		}
	}
}
