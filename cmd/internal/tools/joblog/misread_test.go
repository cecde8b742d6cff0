package joblog

import (
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func TestDecimalCommasInEveryMessage(t *testing.T) {
	point := regexp.MustCompile(`([0-9])\.([0-9]{1,2}(?: ?[KMGT]|/[0-9]))`)
	var texts []string
	for _, s := range samples(t) {
		texts = append(texts, s.Text)
	}
	for _, c := range wordingCases {
		texts = append(texts, c.text)
	}
	for _, text := range texts {
		local := point.ReplaceAllString(text, "$1,$2")
		if got, want := brief(outcome.Read(local)), brief(outcome.Read(text)); got != want {
			t.Errorf("%q\n got %s\nwant %s", local, got, want)
		}
	}
}

func TestLocalNumberFormats(t *testing.T) {
	for _, size := range []string{"1,50 GiB", "1,500 GiB", "1.500 GiB", "1,50\nGiB", "1.536,00 MiB", "1,536.00 MiB", "1,536 MiB", "1'536.00 MiB", "1’536.00 MiB",
		"1\u202f536,00\u00a0MiB", "1,610,612,736 bytes", "1.610.612.736 bytes"} {
		r := outcome.Read("CUDA out of memory. Tried to allocate " + size + " (GPU 0; " + size + " total capacity)")
		if orZero(r.Tried) != 1536<<20 || orZero(r.Total) != 1536<<20 {
			t.Errorf("%q: %s", size, brief(r))
		}
	}
}

func TestWarningsOfAJobThatFinished(t *testing.T) {
	for _, warning := range []string{
		"W bfc_allocator.cc:275] Allocator (GPU_0_bfc) ran out of memory trying to allocate 1.00GiB with freed_by_count=0. The caller indicates that this is not a failure",
		"conv.py:456: UserWarning: Plan failed with an " + sentenceOf(1),
		"E cuda_driver.cc:936] failed to allocate 7.92G (8507555840 bytes) from device: CUDA_ERROR_OUT_OF_MEMORY: out of memory",
		"[W CUDACachingAllocator.cpp:3933] memory allocation failed with OOM on device 0 while trying to allocate 2048 bytes (free: 1024, total: 8192).",
		"[TRT] [W] Tactic Device request: 2048MB Available: 1024MB.",
		"UserWarning: expandable_segments not supported on this platform",
		"WARNING: not enough memory for the fast path",
	} {
		for _, end := range []string{"Done", "Training completed.", "Process finished with exit code 0", "Saved model to out.pt", "Training time 0:41:07", "final test accuracy: 0.91"} {
			l := logOf(t, "start\n"+warning+"\nmodel 1 took 80 s\n"+end+"\n")
			if l.Reading.Kind != outcome.KindNotOOM || l.Warning != 2 {
				t.Errorf("%q, then %q: %+v", warning, end, l)
			}
		}
		for _, end := range []string{tracebackHead + sentenceOf(2), sentenceOf(2), "Killed", "Could not predict x. Not Enough GPU memory? RESOURCE_EXHAUSTED: Out of memory", "WARNING: ran out of memory, skipping batch"} {
			if l := logOf(t, warning+"\n"+end+"\nDone\n"); l.Reading.Kind == outcome.KindNotOOM {
				t.Errorf("%q hides %q", warning, end)
			}
		}
	}
}

func TestWarningsThatMayHaveCostWork(t *testing.T) {
	const tf = "W bfc_allocator.cc:479] Allocator (GPU_0_bfc) ran out of memory trying to allocate 9.0GiB\n"
	const retry = "[W CUDACachingAllocator.cpp:3933] memory allocation failed with OOM on device 0 while trying to allocate 2048 bytes (free: 1024, total: 8192).\n"
	if l := logOf(t, "WARNING: "+sentenceOf(2)+"\nDone\n"+tracebackHead+sentenceOf(2)); l.Line < 4 || l.WentOn != 0 {
		t.Errorf("the warning hides the same error in a traceback: %+v", l)
	}
	for _, c := range []struct {
		text, kind    string
		wentOn, ended int
	}{
		{"include/alloc.h:178 NCCL WARN Cuda failure 'out of memory'\ndone\n", outcome.KindNCCL, 0, 0},
		{retry + "step 20\njob killed, total time 3 s\n", outcome.KindOOM, 0, 3},
		{retry + "step 20\n" + tracebackHead + "KeyError: 'x'\n", outcome.KindOOM, 0, 3},
		{retry + "Epoch 1 finished\njob.sh: line 12: 4411 Killed python train.py\n", outcome.KindOOM, 0, 3},
		{sentenceOf(2) + "\nAutoBatch: Using batch-size 12\n100 epochs completed\n", outcome.KindOOM, 3, 0},
		{"WARNING: item 7: " + sentenceOf(2) + "\nDone\n", outcome.KindOOM, 2, 0},
		{"WARNING: CUDA out of memory on item 7\nDone\n", outcome.KindNoSize, 2, 0},
		{tf + "Could not predict x.\nDone\n", outcome.KindTF, 0, 0},
		{tf + "step 1\nstep 2\nstep 3\n" + tracebackHead + "KeyError: 'x'\n", outcome.KindTF, 0, 5},
	} {
		if l := logOf(t, c.text); l.Reading.Kind != c.kind || l.WentOn != c.wentOn || l.EndedLater != c.ended {
			t.Errorf("%q: %+v", c.text, l)
		}
	}
}

func TestAdviceSuitsTheJob(t *testing.T) {
	const (
		single = "26/02/03 09:12:52 | INFO | root | Failed (CUDA out of memory) on sequence sp|P1 of length 7 kinase of length 1310.\n"
		batch  = "26/02/03 09:12:52 | INFO | root | Failed (CUDA out of memory) to predict batch of size 4. Try lowering `--max-tokens-per-batch`.\n"
	)
	padding := strings.Repeat("Predicted structure for "+strings.Repeat("p", 3000)+". 1 / 5 completed.\n", 200)
	for _, c := range []struct{ text, says, not string }{
		{single, `1 sequence,.*length 1310.*--chunk-size.*fleetctl plan`, "batch"},
		{batch, `4 sequences.*--max-tokens-per-batch`, "chunk"},
		{batch + single + padding + strings.ReplaceAll(single, "1310", "1502"), `6 sequences.*4 failed in batches.*1310`, "outside"},
		{"CUDA out of memory on image 7", "smaller batch", "outside"},
		{"RuntimeError: CUDA error: out of memory", "outside PyTorch", "batch"},
		{"4.26 GiB KV cache is needed, which is larger than the available KV cache memory (4.25 GiB). The estimated maximum model length is 9712.", "max_model_len to 9712", "fleetctl"},
		{"| CUDA OOMs: 2 | cudaMalloc retries: 2 |\n| Allocated memory | 1024 MiB | 2048 MiB |\n| GPU reserved memory | 4096 MiB | 4096 MiB |", `\(2\).*3.00 GiB is reserved`, "Nothing"},
		{"| CUDA OOMs: 0 | cudaMalloc retries: 0 |", "Nothing", "summary"},
		{sentenceOf(98211), "any card", "larger card"},
		{tracebackHead + "    loss.backward()\n" + sentenceOf(2), "checkpointing.*mixed precision.*measure --vary", "chunk"},
		{tracebackHead + "  File \"/x/torch/optim/adam.py\", line 1, in _init_group\n" + sentenceOf(2), "8-bit optimizer", "checkpointing"},
		{"MPS backend out of memory (MPS allocated: 3.00 GB, other allocations: 14.25 GB, max allowed: 18.00 GB). Tried to allocate 2.00 GB", "14.25 GiB", "fleetctl"},
	} {
		r := logOf(t, c.text).Reading
		if got := Advise(r) + NextCommand(r); !regexp.MustCompile(c.says).MatchString(got) || strings.Contains(got, c.not) {
			t.Errorf("%.120q: %s", c.text, got)
		}
	}
}

func TestChunksAreNotAdvisedForAShortProtein(t *testing.T) {
	for length, chunks := range map[string]bool{"60": false, "900": true} {
		advice := Advise(logOf(t, "Failed (CUDA out of memory) on sequence p of length "+length+".\n").Reading)
		if strings.Contains(advice, "--chunk-size") != chunks || strings.Contains(advice, "nvidia-smi") == chunks {
			t.Errorf("length %s: %s", length, advice)
		}
	}
}
