package joblog

import (
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// translate replaces NVIDIA's tools and terms in advice.
func translate(v outcome.Vendor, advice string) string {
	if v == outcome.NVIDIA {
		return advice
	}
	tool := map[outcome.Vendor]string{outcome.AMD: "amd-smi (or rocm-smi)", outcome.Intel: "xpu-smi",
		outcome.Huawei: "npu-smi"}[v]
	variable := map[outcome.Vendor]string{outcome.AMD: "PYTORCH_HIP_ALLOC_CONF", outcome.Intel: "PYTORCH_ALLOC_CONF",
		outcome.Huawei: "PYTORCH_NPU_ALLOC_CONF"}[v]
	return strings.NewReplacer("nvidia-smi", tool, "PYTORCH_CUDA_ALLOC_CONF", variable, "CUDA context", "GPU context",
		"CUDA libraries", "GPU libraries", "CUDA library", "GPU library",
		nvidiaShares, "a GPU partition", expandableFails, "", newestCards, "",
		"turn off CUDA - Sysmem Fallback Policy or ", "").Replace(advice)
}

// Parts of advice that hold for NVIDIA only.
const (
	nvidiaShares    = "a vGPU, MIG or MPS share"
	expandableFails = ", which can fail on WSL, MIG, vGPU and Jetson"
	newestCards     = " (an RTX 50 card needs PyTorch built for CUDA 12.8 or later)"
)

// integratedGPU explains the numbers of AMD's APUs, whose total includes host RAM (ROCm/legacy-rocm-build#6004).
const integratedGPU = "An integrated GPU shares the host's RAM, and its total includes what other programs use: " +
	"check free -h, and the GTT limit (ttm.pages_limit)."
