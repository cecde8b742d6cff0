package joblog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func mallocWarning(mib int) string {
	return fmt.Sprintf("[W312 10:11:12.5 CUDACachingAllocator.cpp:3933] memory allocation failed with OOM on device 1 while trying to allocate %d bytes (free: 1048576, total: 85017493504).\n", mib<<20)
}

func TestErrorAfterTheAllocatorsWarning(t *testing.T) {
	const (
		operator = `RuntimeError: torch_call_dispatcher("aten::new_empty", "", stack.data(), TORCH_ABI_VERSION) API call failed at ops.h, line 901` + "\n"
		nvml     = `RuntimeError: NVML_SUCCESS == DriverAPI::get()->nvmlInit_v2_() INTERNAL ASSERT FAILED at "/pytorch/c10/cuda/CUDACachingAllocator.cpp":1098` + "\n"
		steps    = "step 1\nstep 2\nstep 3\n"
	)
	for _, c := range []struct {
		text, kind        string
		mib, warned, late int
	}{
		{mallocWarning(8) + steps + mallocWarning(256) + tracebackHead + "    f(batch[0])\n" + operator,
			outcome.KindOOM, 256, 5, 0},
		{mallocWarning(256) + " 40%|##  | 4/10\n" + tracebackHead + nvml + mallocWarning(8), outcome.KindOOM, 256, 1,
			0},
		{mallocWarning(256) + "RuntimeError: CUDA driver error: device not ready\n", outcome.KindOOM, 256, 1, 0},
		{mallocWarning(256) + tracebackHead + "RuntimeError: fused_kernel returned 2\n", outcome.KindOOM, 256, 1, 0},
		{mallocWarning(256) + "KeyError: 'label'\n", outcome.KindOOM, 256, 0, 2},
		{mallocWarning(256) + steps + tracebackHead + operator, outcome.KindMaybe, 0, 0, 0},
		{mallocWarning(256) + tracebackHead + sentenceOf(2), outcome.KindOOM, 2048, 0, 0},
	} {
		l := logOf(t, c.text)
		if l.Reading.Kind != c.kind || int(orZero(l.Reading.Tried)>>20) != c.mib || l.Warning != c.warned || l.EndedLater != c.late || l.WentOn != 0 {
			t.Errorf("%q: %+v", c.text, l)
		}
	}
}

func TestLibraryErrorOnAFreeCard(t *testing.T) {
	const failure = "RuntimeError: cusolver error: CUSOLVER_STATUS_NOT_INITIALIZED, when calling `cusolverDnCreate(handle)`\n"
	for before, want := range map[string]string{
		"GPU memory: 3.0 of 140 GiB used\n":                                outcome.KindNotOOM,
		"| N/A 31C P0 77W / 700W | 3012MiB / 143771MiB | 0% Default |\n":   outcome.KindNotOOM,
		"cuda:0 has 136.5 GiB free of 139.8 GiB\n":                         outcome.KindNotOOM,
		"cuda:0 has 0.2 GiB free of 139.8 GiB\n":                           outcome.KindMaybe,
		"| N/A 31C P0 77W / 700W | 0MiB / 143771MiB | 0% Default |\n":      outcome.KindMaybe,
		"GPU memory: 3.0 of 140 GiB used\n" + strings.Repeat("step\n", 99): outcome.KindMaybe,
		"model.bin: 1.2GB/9.0GB\n":                                         outcome.KindMaybe,
	} {
		if got := logOf(t, before+failure).Reading.Kind; got != want {
			t.Errorf("%.60q: %s, want %s", before, got, want)
		}
	}
}

func TestAdviceForOtherVendorsNamesNothingOfNVIDIA(t *testing.T) {
	for _, kind := range kinds {
		for _, where := range []outcome.Where{"", outcome.AtFirstUse, outcome.InOldBuild, outcome.InDriver} {
			r := outcome.Reading{Kind: kind, Where: where, Vendor: outcome.AMD}
			if got := Advise(r) + NextCommand(r); hasAny(got, []string{"nvidia", "CUDA", "MIG", "RTX", "fleetctl measure"}) {
				t.Errorf("%s: %s", kind, got)
			}
		}
	}
	const unlisted = " out of memory. Tried to allocate 2.50 GiB. GPU 0 has a total capacity of 112.00 GiB of which 610.00 MiB is free. Of the allocated memory 48.20 GiB is allocated by PyTorch"
	for start, want := range map[string]string{"HIP": "rocm-smi", "XPU": "xpu-smi", "ROCM used to build PyTorch: N/A\nCUDA": "nvidia-smi"} {
		if alone, inLog := Advise(outcome.Read(start+unlisted)),
			Advise(logOf(t, start+unlisted).Reading); !strings.Contains(alone, want) || alone != inLog {
			t.Errorf("%s: %s\n%s", start, alone, inLog)
		}
	}
}
