package child

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
)

func TestWhetherTorchCanDriveACard(t *testing.T) {
	const tooOld = "CUDA initialization: The NVIDIA driver on your system is too old (found version 12090)."
	on := func(major, minor int, kernels string) Torch {
		return Torch{CUDA: "12.1", Kernels: strings.Fields(kernels), Capabilities: [][2]int{{major, minor}}}
	}
	for name, c := range map[string]struct {
		torch Torch
		want  string
	}{
		"its own kernels":     {on(12, 0, "sm_90 sm_120"), ""},
		"an earlier minor":    {on(8, 9, "sm_86 sm_90"), ""},
		"PTX":                 {on(12, 0, "sm_90 compute_90"), ""},
		"no list":             {on(12, 0, ""), ""},
		"torch 2.3 on a 5090": {on(12, 0, "sm_50 sm_86 sm_90"), "built for sm_120 (2.7 or later"},
		"a card that is old":  {on(7, 0, "sm_75 sm_120 compute_120"), "sm_70 (a build for CUDA 12.6"},
		"for the CPU":         {Torch{Problem: "not compiled"}, "built without CUDA"},
		"another problem":     {Torch{CUDA: "12.8", Problem: "Error 803"}, "says: Error 803"},
		"CUDA 13": {Torch{CUDA: "13.0", Problem: tooOld},
			"to 580 or later, or install torch for CUDA 12.8"},
		"a future CUDA": {Torch{CUDA: "14.0", Problem: tooOld}, "upgrade the driver, or install"},
	} {
		err := c.torch.Check(0, probe.Identity{GPU: "NVIDIA GeForce RTX 5090", Driver: "575.57.08"})
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestInspectQuotesTorchsWarning(t *testing.T) {
	const torch = `import types, warnings
print("a greeting", end="")
__version__, version = "2.11.0", types.SimpleNamespace(cuda="13.0")
cuda = types.SimpleNamespace(init=lambda: None,
    is_available=lambda: warnings.warn("The driver is\n too old. (Triggered internally at x.cpp:1.)"))
`
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "torch.py"), []byte(torch), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := InspectTorch(t.Context(), "python3", os.Environ(), []string{"PYTHONPATH=" + folder})
	if err != nil || got.Problem != "The driver is too old." || got.CUDA != "13.0" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestARunUnderAnOldDriverGetsAdviceForItsCard(t *testing.T) {
	for card, want := range map[string]string{
		"Tesla V100-PCIE-16GB":    "a newer driver alone would not help",
		"NVIDIA GeForce RTX 5080": "to 580 or later, or install torch for CUDA 12.8",
	} {
		meter := &fakeMeter{identity: probe.Identity{GPU: card, Driver: "570.86.15", UUID: "GPU-1"}}
		p := newTestProber(t, "real", func(cfg *Config) { cfg.Meter = meter })
		meter.tree = func() *tree { return p.tree }
		_, err := p.Run(t.Context(), taskOf("old-driver"))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "Please update") {
			t.Errorf("%s: got %v, want %q", card, err, want)
		}
	}
}
