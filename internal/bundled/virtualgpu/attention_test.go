//go:build nightly && long

package virtualgpu

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// The driver functions that cuDNN looks for while it plans. The first ones return a handle.
const (
	handleFunctions = `cuCtxGetCurrent cuKernelGetFunction cuLibraryGetKernel cuLibraryLoadData cuModuleGetFunction cuModuleLoadData cuModuleLoadDataEx`
	otherFunctions  = `cuCtxGetDevice cuCtxGetLimit cuCtxPopCurrent cuCtxPushCurrent cuDeviceGet cuDeviceGetAttribute cuDeviceGetCount
		cuDevicePrimaryCtxRelease cuDevicePrimaryCtxReset cuDevicePrimaryCtxRetain cuDriverGetVersion cuFuncGetAttribute cuFuncSetAttribute
		cuGetErrorName cuGetErrorString cuKernelGetAttribute cuKernelSetAttribute cuLaunchCooperativeKernel cuLaunchKernel cuLaunchKernelEx
		cuLibraryLoadFromFile cuLibraryUnload cuLinkAddData cuLinkAddData_v2 cuLinkAddFile_v2 cuLinkComplete cuLinkCreate cuLinkCreate_v2
		cuLinkDestroy cuMemcpyDtoH_v2 cuModuleGetGlobal_v2 cuModuleLoadFatBinary cuModuleUnload cuOccupancyMaxActiveBlocksPerMultiprocessor
		cuOccupancyMaxPotentialClusterSize cuStreamGetCtx cuStreamGetGreenCtx cuStreamSynchronize cuTensorMapEncodeIm2col cuTensorMapEncodeTiled cuThreadExchangeStreamCaptureMode`
	// The driver has no device, so that cuDNN goes by the description.
	driverStart = `#include <dlfcn.h>
int cuInit(void) { return 100; }
int cuGetProcAddress_v2(const char* name, void** function) {
  *function = dlsym(dlopen("libcuda.so.1", RTLD_NOW), name) ?: (void*)cuInit;
  return 0;
}
`
)

func TestAttentionWorkspacesAreThoseThatCuDNNPlans(t *testing.T) {
	python, folder := torchtest.CUDAPython(t), t.TempDir()
	run := func(env []string, input string, words ...string) []string {
		t.Helper()
		command := exec.CommandContext(t.Context(), words[0], words[1:]...)
		command.Env, command.Stdin, command.Stderr = env, strings.NewReader(input), os.Stderr
		output, err := command.Output()
		if err != nil {
			t.Fatalf("%v: %v", words, err)
		}
		return strings.Fields(string(output))
	}
	var driver strings.Builder
	driver.WriteString(driverStart)
	for name := range strings.FieldsSeq(handleFunctions) {
		fmt.Fprintf(&driver, "int %s(void** handle) { *handle = (void*)1; return 0; }\n", name)
	}
	for name := range strings.FieldsSeq(otherFunctions) {
		fmt.Fprintf(&driver, "int %s(void) { return 0; }\n", name)
	}
	run(nil, driver.String(), "cc", "-shared", "-fPIC", "-x", "c", "-o", filepath.Join(folder, "libcuda.so.1"), "-")

	// cuDNN's frontend has no build for Python 3.15. So an older Python plans, with the libraries of the newest torch.
	planner := torchtest.Python(t)
	run(nil, "", planner, "-m", "pip", "install", "--quiet", "--no-deps", "--no-compile", "--target", folder,
		"nvidia-cudnn-frontend==1.36.0", "cuda-bindings==13.5.1", "cuda-pathfinder==1.10.2")
	runtime, _ := filepath.Glob(filepath.Join(python, "../../lib/*/site-packages/nvidia/*/lib"))
	env := append(os.Environ(), "PYTHONPATH="+folder, "LD_LIBRARY_PATH="+strings.Join(append(runtime, folder), ":"))
	for _, card := range []string{"H100", "B200"} {
		planned := run(env, "", planner, "testdata/attention.py", card, "planned")
		allocated := run(openCard(t, card).Environ(os.Environ()), "", python, "testdata/attention.py", card)
		if len(planned) == 0 || len(planned) != len(allocated) {
			t.Fatalf("%s: planned %v, allocated %v", card, planned, allocated)
		}
		t.Logf("%s: planned %v, allocated %v", card, planned, allocated)
		for i := range planned {
			want, _ := strconv.Atoi(planned[i])
			got, _ := strconv.Atoi(allocated[i])
			if max(got-want, want-got) > 4096 { // PyTorch adds a few scalars
				t.Errorf("%s, size %d, pass %d: the virtual GPU takes %d bytes, and cuDNN plans %d", card, i/2, i%2, got, want)
			}
		}
	}
}
