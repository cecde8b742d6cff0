// Package torchtest lets tests run our Python without a GPU: on a stand-in for
// torch, or on the real CPU build, with stand-ins for NVML and libcuda.
//
// Start reading at Env.
package torchtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Python returns an interpreter with real torch and transformers, which .ci/torch
// installs on first use. Only tests with the tag long may call it. The argument
// "oldest" selects Python 3.7 with torch 1.12.
func Python(tb testing.TB, args ...string) string {
	tb.Helper()
	install := exec.CommandContext(tb.Context(), filepath.Join(findRoot(tb), ".ci", "torch"), args...)
	install.Stderr = os.Stderr
	path, err := install.Output()
	if err != nil {
		tb.Fatalf("install torch: %v", err)
	}
	return strings.TrimSpace(string(path))
}

// CUDAPython is Python with PyPI's CUDA build of the newest torch, for the virtual GPU.
func CUDAPython(tb testing.TB) string {
	tb.Helper()
	return Python(tb, "cuda")
}

// Env returns the variables under which Python finds a GPU of 24 GiB with a context of
// 600 MiB, and real torch accepts the device "cuda". The folders join PYTHONPATH.
func Env(tb testing.TB, folders ...string) []string {
	tb.Helper()
	path := append([]string{filepath.Join(findRoot(tb), "internal", "test", "torchtest", "testdata")}, folders...)
	return []string{"PYTHONPATH=" + strings.Join(path, ":"), "OMP_NUM_THREADS=1"}
}

// StandIn returns the folder that has the stand-in for torch.
func StandIn(tb testing.TB) string {
	tb.Helper()
	return filepath.Join(findRoot(tb), "agent", "recorder", "testdata")
}

func findRoot(tb testing.TB) string {
	dir, err := os.Getwd()
	for ; err == nil && dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	tb.Fatal("call torchtest before the test leaves the module's folder")
	return ""
}
