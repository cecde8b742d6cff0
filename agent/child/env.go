package child

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// inherited reports whether a runner gets a variable of the agent's environment.
// Everything else stays behind: a stray allocator setting or CUDA_* variable
// would change what a cell measures without being part of the cell.
func inherited(name string) bool {
	return slices.Contains([]string{"PATH", "HOME", "USER", "LANG", "LC_ALL", "TZ", "TMPDIR", "SSL_CERT_FILE", "GOCOVERDIR",
		"HF_HOME", "HF_HUB_CACHE", "HF_HUB_OFFLINE", "TRANSFORMERS_OFFLINE", "TORCH_HOME", "XDG_CACHE_HOME",
		"KERNELS_CACHE", "USE_HUB_KERNELS", // without network, transformers needs its kernels cached or turned off
		"PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV", "CONDA_PREFIX", "LD_LIBRARY_PATH",
		"CUDA_HOME", "CUDA_PATH", "CUDA_VISIBLE_DEVICES", "CUDA_DEVICE_ORDER",
		"NVIDIA_VISIBLE_DEVICES", "NVIDIA_DRIVER_CAPABILITIES"}, name)
}

// runnerEnv filters an environment down to the allowed names and adds extra.
func runnerEnv(environ, extra []string) []string {
	env := lists.Keep(environ, func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return inherited(name)
	})
	return append(env, extra...)
}

// agentsOwn reports whether a variable is not a cell's to set: it would make the
// run load code from somewhere, find other programs or folders, or speak for the
// agent. A matrix that sets one is refused when it is submitted; this is for a
// task that came another way.
func agentsOwn(name string) bool {
	return hasPrefix(name, "LD_", "PYTHON", "OPENSSL_", "OOMFLEET_", "NATS_", "AWS_", "CUDA_MPS_") ||
		slices.Contains([]string{"PATH", "HOME", "TMPDIR", "SHELL", "BASH_ENV", "ENV", "IFS", "GCONV_PATH", "GLIBC_TUNABLES", "VIRTUAL_ENV",
			"CUDA_INJECTION64_PATH", "NVTX_INJECTION64_PATH", "CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES", "NCCL_NET_PLUGIN",
			"TORCH_EXTENSIONS_DIR", "TORCHINDUCTOR_CACHE_DIR", "TRITON_CACHE_DIR", "CUDA_COREDUMP_FILE"}, name)
}

// refuseEnv says why a cell's environment is not handed to a run, empty when it
// is.
func refuseEnv(env map[string]string, isCommand bool) string {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		switch {
		case name == "" || strings.ContainsAny(name, "=\x00") || strings.Contains(env[name], "\x00"):
			return fmt.Sprintf("%q is not a valid environment variable", name)
		case agentsOwn(name):
			return fmt.Sprintf("%s is reserved for the agent: a matrix may not set it", name)
		case isCommand && commandline.IsSteeredBy(name):
			return name + " changes what a command runs, so a matrix may not set it: put it into the command"
		}
	}
	return ""
}

func hasPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
