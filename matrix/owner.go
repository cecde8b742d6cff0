package matrix

import "strings"

// ownedVariable is a variable that a matrix may not set, with the reason that
// the user reads. A name that ends in * stands for all that begin so.
type ownedVariable struct{ name, reason string }

// owned lists them. The list guards a fleet against mistakes; whoever may submit
// a program of their own can run anything an agent can, and the agent's
// isolation is what bounds that.
func owned() []ownedVariable {
	return []ownedVariable{
		{"LD_*", "it makes the dynamic linker load other code into the job"},
		{"GLIBC_TUNABLES", "it changes the job's dynamic linker"},
		{"GCONV_PATH", "it makes the C library load other code into the job"},
		{"CUDA_INJECTION64_PATH", "it makes CUDA load other code into the job"},
		{"NVTX_INJECTION64_PATH", "it makes NVTX load other code into the job"},
		{"OPENSSL_*", "it makes OpenSSL load other code into the job"},
		{"TORCH_EXTENSIONS_DIR", "it makes torch load other code into the job"},
		{"TORCHINDUCTOR_CACHE_DIR", "it makes torch load other code into the job"},
		{"TRITON_CACHE_DIR", "it makes Triton load other code into the job"},
		{"NCCL_NET_PLUGIN", "it makes NCCL load other code into the job"},
		{"CUDA_COREDUMP_FILE", "the agent chooses the folders"},
		{"PYTHON*", "the agent chooses the Python interpreter and its module path"},
		{"VIRTUAL_ENV", "the agent chooses the Python interpreter and its module path"},
		{"PATH", "the agent chooses which programs can run"},
		{"HOME", "the agent chooses the folders"},
		{"TMPDIR", "the agent chooses the folders"},
		{"SHELL", "the agent chooses which programs can run"},
		{"BASH_ENV", "it makes shells run other code"},
		{"ENV", "it makes shells run other code"},
		{"IFS", "it changes how shells read commands"},
		{"CUDA_VISIBLE_DEVICES", "the agent chooses the card"},
		{"CUDA_DEVICE_ORDER", "the agent chooses the card"},
		{"NVIDIA_VISIBLE_DEVICES", "the agent chooses the card"},
		{"NVIDIA_DRIVER_CAPABILITIES", "the agent chooses the card"},
		{"CUDA_MPS_*", "the fleet sets process quotas with it"},
		{"PYTORCH_NO_CUDA_MEMORY_CACHING", "without the caching allocator a run cannot be capped or recorded"},
		{"OOMFLEET_*", "names with this prefix are reserved for OOMFleet"},
		{"NATS_*", "it configures the agent's connection to NATS or S3"},
		{"AWS_*", "it configures the agent's connection to NATS or S3"},
	}
}

// owner returns why a matrix may not set a variable, "" where it may.
func owner(name string) string {
	for _, o := range owned() {
		prefix, all := strings.CutSuffix(o.name, "*")
		if name == o.name || (all && strings.HasPrefix(name, prefix)) {
			return o.reason
		}
	}
	return ""
}
