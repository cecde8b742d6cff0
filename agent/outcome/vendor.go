package outcome

import "strings"

// vendor is the maker of the GPU in a text; the zero value is NVIDIA.
type vendor int

const (
	nvidia vendor = iota
	amd
	intel
	huawei
)

// findVendor goes by errors and versions only: reports of the environment name ROCm on any machine.
func findVendor(f folded) vendor {
	switch {
	case f.has("hipoutofmemory", "hiperror", "pytorch_hip_alloc_conf", "hipcachingallocator", "hsa_status_error", "hipblas_status", "rocblas_status",
		"miopenstatus", "nohipgpus", "+rocm", "rocmerror", "rocm0buffer", "error[hip]", "hipfailure", "hip_error", "miopenerror"):
		return amd
	case f.has("xpuoutofmemory"):
		return intel
	case f.has("npuoutofmemory"):
		return huawei
	}
	return nvidia
}

// translate replaces NVIDIA's tools and terms in advice.
func (v vendor) translate(advice string) string {
	if v == nvidia {
		return advice
	}
	tool := map[vendor]string{amd: "amd-smi (or rocm-smi)", intel: "xpu-smi", huawei: "npu-smi"}[v]
	variable := map[vendor]string{amd: "PYTORCH_HIP_ALLOC_CONF", intel: "PYTORCH_ALLOC_CONF", huawei: "PYTORCH_NPU_ALLOC_CONF"}[v]
	return strings.NewReplacer("nvidia-smi", tool, "PYTORCH_CUDA_ALLOC_CONF", variable, "CUDA context", "GPU context", "CUDA libraries", "GPU libraries", "CUDA library", "GPU library",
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
const integratedGPU = "An integrated GPU shares the host's RAM, and its total includes what other programs use: check free -h, and the GTT limit (ttm.pages_limit)."
