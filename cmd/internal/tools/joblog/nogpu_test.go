package joblog

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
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

func TestAFaultAfterWorkOnTheGPUIsOnlyASuspicion(t *testing.T) {
	for _, fault := range []string{jaxFallback, oldDriverWarning, "No usable GPUs were detected\n"} {
		got := logOf(t, "Using device: cuda:0\n"+fault+slurmKill).NoGPU
		if got.Line != 2 || got.IsSure {
			t.Errorf("%q: got %+v, want only a suspicion about line 2", fault, got)
		}
	}
}

const jaxFallback = "WARNING: a CUDA-enabled jaxlib is not installed. Falling back to cpu.\n"

func TestXLAOnTheCPURunsOutOfHostRAM(t *testing.T) {
	const (
		ofCPU = "XlaRuntimeError: RESOURCE_EXHAUSTED: Out of memory allocating 8589934592 bytes.\n"
		ofGPU = "XlaRuntimeError: RESOURCE_EXHAUSTED: Out of memory while trying to allocate 8589934592 bytes.\n"
	)
	for text, want := range map[string]string{
		jaxFallback + ofCPU: outcome.KindHostOOM,
		"No GPU/TPU found, falling back to CPU.\n" + ofGPU: outcome.KindHostOOM,
		oldDriverWarning + ofCPU:                           outcome.KindHostOOM,
		ofGPU:                                              outcome.KindXLA,
		ofGPU + "second try\n" + jaxFallback:               outcome.KindXLA,
		jaxFallback + "Running on GPU\n" + ofGPU:           outcome.KindXLA,
		"GPU available: False, used: False\n" + ofGPU:      outcome.KindXLA, // torch for the CPU, beside JAX
	} {
		got := logOf(t, text)
		namesFallback := got.NoGPU.Line == 1
		if got.Reading.Kind != want || namesFallback != (want == outcome.KindHostOOM) ||
			orZero(got.Reading.Tried) != 8<<30 {
			t.Errorf("%q: got %+v, want %s", text, got, want)
		}
	}
}

func TestAJobThatSaysItRanOnTheCPUIsToldSo(t *testing.T) {
	for line, isFault := range map[string]bool{
		"No usable GPUs were detected":                                        true,
		"time=1 msg=\"no CUDA devices found\"":                                true,
		"The NVIDIA Driver was not detected.":                                 true,
		"provider 'CUDAExecutionProvider' is not in available provider names": false,
		"[INFO] Setting device to CPU. That is slow.":                         false,
		"\x1b[33mRunning on the CPU\x1b[0m":                                   false,
		"Device: cpu":                                                         false,
		"Device set to use cpu":                                               false,
		"The model will be on CPU.":                                           false,
		"GPU available: True (cuda), used: False":                             false,
		"FP16 is not supported on CPU; using FP32 instead":                    false,
	} {
		got := logOf(t, "starting\n"+line+"\n"+slurmKill).NoGPU
		if got.Line != 2 || got.IsSure != isFault || !strings.Contains(got.Advice, "on the CPU") {
			t.Errorf("%q: got %+v, want line 2, and IsSure %v", line, got, isFault)
		}
	}
	if got := logOf(t, "CUDA available: True\nUsing device: cpu\n"+slurmKill).NoGPU; got.Line != 2 {
		t.Errorf("got %+v, want line 2: a GPU that is available need not be used", got)
	}
}

func TestOtherMentionsOfTheCPUAreNoSign(t *testing.T) {
	for _, text := range []string{
		jaxFallback + "\x1b[1;32mUsing device: cuda:1\x1b[0m\r",
		jaxFallback + "Device set to use cuda:0",
		jaxFallback + "[rank0] Training on GPU 0 (NVIDIA L4)",
		"++ test -e /dev/nvidia0 || echo CUDA is not available",
		"+ python -c '\nif not ok:\n    print(\"No GPU found. Using CPU.\")'",
		"Using device: cuda\nTokenizer: running on CPU",
		"Using CPU offload for the optimizer",
		"Using CPU: False",
		"offload_param:\n  device: cpu",
		"If it is slow, try running on CPU.",
		"--strict  stop if no CUDA device is found",
		"No GPU processes found",
	} {
		if got := logOf(t, text+"\n"+slurmKill).NoGPU; got.Line != 0 {
			t.Errorf("%q: got %+v, want no sign", text, got)
		}
	}
}

func TestAFaultOutlastsLinesThatOnlyMentionTheGPU(t *testing.T) {
	for _, line := range []string{
		"+ echo Using device: cuda", "Not using GPU.", "Using CUDA: False", "Using CUDA 12.6", "device: cuda",
		"+ echo 'A CUDA-enabled jaxlib is not installed'",
	} {
		if got := logOf(t, jaxFallback+line+"\n"+slurmKill).NoGPU; got.Line != 1 {
			t.Errorf("%q: got %+v, want the fault in line 1", line, got)
		}
	}
}
