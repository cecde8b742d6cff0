package joblog

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func TestAdviceNamesTheRightCause(t *testing.T) {
	const (
		head   = "CUDA out of memory. Tried to allocate 1.00 GiB. GPU 0 has a total capacity of 40.00 GiB of which "
		tail   = " Of the allocated memory 20.00 GiB is allocated by PyTorch, and 64.00 MiB is reserved by PyTorch but unallocated.\n"
		full   = head + "512.00 MiB is free. Process 7 has 39.49 GiB memory in use." + tail
		frames = "Traceback (most recent call last):\n  File \"/lib/vllm/worker.py\", line 2, in execute_model\n"
	)
	startup := func(sizes string) string {
		return "ValueError: Free memory on device (" + sizes + " GiB) on startup is less than desired GPU memory utilization (0.95, 45.00 GiB)."
	}
	for name, c := range map[string]struct{ text, kind, says, omits string }{
		"alone in a container": {full, outcome.KindOOM, "another 19.4", "Other processes"},
		"beside a small process": {head + "512.00 MiB is free. Process 3 has 300.00 MiB memory in use. Process 7 has 39.19 GiB memory in use." + tail,
			outcome.KindOOM, "card is full", "Other processes"},
		"beside a large process": {head + "512.00 MiB is free. Process 3 has 15.00 GiB memory in use. Process 7 has 24.49 GiB memory in use." + tail,
			outcome.KindOtherTenant, "Other processes", "card is full"},
		"not among the listed": {head + "512.00 MiB is free. Process 3 has 30.00 GiB memory in use." + strings.Replace(tail, "20.00", "9.00", 1),
			outcome.KindOtherTenant, "Other processes", "card is full"},
		"cut short with room":    {head + "30.00 GiB is free", outcome.KindFreeExceedsTried, "quota", "smaller batch"},
		"cut short without room": {head + "30.00 MiB is free", outcome.KindTruncated, "smaller batch", "quota"},
		"vLLM's warm-up": {full + "RuntimeError: CUDA out of memory occurred when warming up sampler with " +
			"256 dummy requests.", outcome.KindOOM, "max_num_seqs", "checkpointing"},
		"vLLM's frames": {frames + full, outcome.KindOOM, "gpu_memory_utilization", "checkpointing"},
		"SGLang's graphs": {"Exception: Capture cuda graph failed: " + full, outcome.KindOOM,
			"--mem-fraction-static", "checkpointing"},
		"accelerate's search": {full + "RuntimeError: No executable batch size found, reached zero.",
			outcome.KindOOM, "even one sample", "smaller batch"},
		"a vGPU's own memory": {startup("43.10/47.50"), outcome.KindOOM, "to 0.90 or less", "Stop other"},
		"a second server":     {startup("20.00/47.50"), outcome.KindOtherTenant, "Stop other", "vGPU"},
		"Ray's monitor": {"Task was killed due to the node running low on memory.\nMemory on the node where the task was running was 30.10GB / 31.25GB (0.96)",
			outcome.KindHostOOMKill, "30.10 of 31.25 GB", "dmesg"},
	} {
		r := logOf(t, c.text).Reading
		if advice := Advise(r); r.Kind != c.kind || !strings.Contains(advice, c.says) || strings.Contains(advice, c.omits) {
			t.Errorf("%s: %s: %s", name, r.Kind, advice)
		}
	}
}
