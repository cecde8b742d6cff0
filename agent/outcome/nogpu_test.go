package outcome

import (
	"strings"
	"testing"
)

const (
	oldDriverWarning = "torch/cuda/__init__.py:180: UserWarning: CUDA initialization: " +
		"The NVIDIA driver on your system is too old (found version 12080).\n"
	nvmlMismatch = "Failed to initialize NVML: Driver/library version mismatch\n"
	slurmKill    = "slurmstepd: error: Detected 1 oom_kill event in StepId=7.batch.\n"
)

func TestAJobThatFellBackToTheCPUIsToldWhy(t *testing.T) {
	faults := map[string]string{
		oldDriverWarning: "too old",
		strings.Replace(oldDriverWarning, "your ", "your\n", 1):                            "too old",
		"ggml_cuda_init: failed to initialize CUDA: forward compatibility was attempted\n": "Reboot",
		nvmlMismatch + "CUDA available: False\n":                                           "Reboot",
		"UserWarning: CUDA initialization: CUDA unknown error\n":                           "nvidia-smi works",
		"GPU available: False, used: False\n":                                              "--gres",
		"WARNING: no GPU detected, will be using CPU\n":                                    "--gres",
		"A CUDA-enabled jaxlib is not installed. Falling back to cpu.\n":                   "JAX",
	}
	ends := []string{
		slurmKill,
		"Process 4711 was terminated by signal 9\n",
		"    Reason: OOMKilled\n",
		"RuntimeError: DefaultCPUAllocator: can't allocate memory: you tried to allocate 9663676416 bytes.\n",
	}
	for fault, remedy := range faults {
		for _, end := range ends {
			text := "starting\n" + fault + "Namespace(device='cuda')\n" + end
			got := logOf(t, text).NoGPU
			if got.Line != 2 || !got.IsSure || !strings.Contains(got.Advice, remedy) {
				t.Errorf("%q: got %+v, want a sure fault in line 2 with %q", text, got, remedy)
			}
		}
	}
}

func TestABareKillAfterAFaultOfTheDriverIsExplainedByIt(t *testing.T) {
	checkAdvice(t, "old driver", oldDriverWarning+"Killed\n", "too old", "fall back to the CPU", "Blackwell")
	checkAdvice(t, "mismatch", nvmlMismatch+"MemoryError\n", "Reboot", "fall back to the CPU")
}

func TestTheFaultOfTheGPUIsRememberedThroughALongLog(t *testing.T) {
	steps := strings.Repeat("the next protein was folded and written to its file\n", 2*logWindow/40)
	if got := logOf(t, "starting\n"+oldDriverWarning+steps+slurmKill).NoGPU; got.Line != 2 {
		t.Errorf("got %+v, want the fault in line 2", got)
	}
}

func TestAJobOnTheGPUIsNotSaidToHaveFallenBack(t *testing.T) {
	for _, text := range []string{
		slurmKill,
		oldDriverWarning,
		oldDriverWarning + "second try\nUsing device: cuda:0\n" + slurmKill,
		nvmlMismatch + "GPU available: True (cuda), used: True\n" + slurmKill,
		"Could not find cuda drivers on your machine, GPU will not be used.\n" + slurmKill, // TensorFlow, beside torch
		nvmlMismatch + torch22 + slurmKill,
	} {
		if got := logOf(t, text).NoGPU; got.Line != 0 {
			t.Errorf("%q: got %+v, want no fault", text, got)
		}
	}
	if got := logOf(t, nvmlMismatch+slurmKill).NoGPU; got.IsSure || !strings.Contains(got.Advice, "may have run") {
		t.Errorf("got %+v, want only a suspicion, since CUDA may work where nvidia-smi fails", got)
	}
}
