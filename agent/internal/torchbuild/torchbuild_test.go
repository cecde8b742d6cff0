package torchbuild

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

func TestANameTellsTheGeneration(t *testing.T) {
	names := map[Generation][]string{
		MaxwellToVolta: {
			"Tesla V100-SXM2-32GB", "Tesla V100S-PCIE-32GB", "Quadro GV100", "NVIDIA TITAN V", "NVIDIA TITAN Xp",
			"NVIDIA GeForce GTX 1080 Ti", "GeForce GTX 980", "Tesla P100-PCIE-16GB", "Tesla P40", "Tesla M60",
			"Quadro P5000", "GRID V100DX-16Q",
		},
		TuringToHopper: {
			"Quadro RTX 5000", "NVIDIA RTX 5000 Ada Generation", "NVIDIA RTX 5880 Ada Generation", "NVIDIA TITAN RTX",
			"NVIDIA GeForce GTX 1660 SUPER", "NVIDIA GH200 480GB", "NVIDIA H20", "NVIDIA A800 80GB PCIe", "NVIDIA T400",
		},
		Blackwell: {"NVIDIA GB200", "NVIDIA B300 SXM6 AC", "NVIDIA GB10", "NVIDIA GeForce RTX 5090 D"},
		Unknown:   {"Tesla K80", "NVIDIA Graphics Device", ""},
	}
	for _, card := range virtualgpu.Cards() {
		generation := GenerationOfCapability(card.Major, card.Minor)
		names[generation] = append(names[generation], card.Name)
	}
	for want, list := range names {
		for _, name := range list {
			if got := GenerationOfName(name); got != want {
				t.Errorf("%q is of generation %d, want %d", name, got, want)
			}
		}
	}
}

func TestTheAdviceForAnOldDriverSuitsTheCard(t *testing.T) {
	const v100, rtx5090, a100 = "Tesla V100-SXM2-32GB", "NVIDIA GeForce RTX 5090", "NVIDIA A100-SXM4-80GB"
	for _, c := range []struct{ card, driver, cuda, want, unwanted string }{
		{rtx5090, "575.57.08", "13.0", "to 580 or later, or install torch for CUDA 12.8 (torch 2.7 to 2.11)", "12.6"},
		{a100, "535.183.01", "13.0", "to 580 or later, or install torch for CUDA 12.6", "V100"},
		{a100, "470.256.02", "12.6", "to 525 or later, or install torch for CUDA 11.8", "580"},
		{a100, "580.95.05", "14.0", "upgrade the driver, or install torch for CUDA 13", "or later"},
		{a100, "525.60.13", "12.8", "the version of CUDA that nvidia-smi shows", "12.6"},
		{v100, "550.144.03", "13.0", "install torch for CUDA 12.6", "upgrade"},
		{v100, "470.256.02", "13.0", "install torch for CUDA 11.8", "upgrade"},
		{v100, "470.256.02", "12.4", "to 525 or later, or install torch for CUDA 11.8", "580"},
		{v100, "418.87", "13.0", "install torch for CUDA 12.6, and driver 580", "11.8"},
		{"NVIDIA Graphics Device", "575.57.08", "13.0", "Blackwell card needs CUDA 12.8", "alone"},
	} {
		got := AdviseOldDriver(c.card, c.driver, c.cuda)
		if !strings.Contains(got, c.want) || strings.Contains(got, c.unwanted) {
			t.Errorf("%s, driver %s, CUDA %s: got %q, want %q without %q",
				c.card, c.driver, c.cuda, got, c.want, c.unwanted)
		}
	}
}
