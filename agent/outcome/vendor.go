package outcome

// Vendor is the maker of the GPU in a text; the zero value is NVIDIA.
type Vendor int

const (
	NVIDIA Vendor = iota
	AMD
	Intel
	Huawei
)

// FindVendor goes by errors and versions only: reports of the environment name ROCm on any machine.
func FindVendor(f Folded) Vendor {
	switch {
	case f.Has("hipoutofmemory", "hiperror", "pytorch_hip_alloc_conf", "hipcachingallocator", "hsa_status_error",
		"hipblas_status", "rocblas_status",
		"miopenstatus", "nohipgpus", "+rocm", "rocmerror", "rocm0buffer", "error[hip]", "hipfailure", "hip_error", "miopenerror"):
		return AMD
	case f.Has("xpuoutofmemory"):
		return Intel
	case f.Has("npuoutofmemory"):
		return Huawei
	}
	return NVIDIA
}
