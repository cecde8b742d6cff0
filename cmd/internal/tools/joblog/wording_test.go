package joblog

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// wordingCases are refusals in the words of other programs, in the form that their
// users report; says is what the advice must name.
var wordingCases = []struct{ name, text, want, says string }{
	{"vLLM, a neighbour at start", "ValueError: Free memory on device cuda:0 (9.81/47.41 GiB) on startup is less than desired GPU memory utilization (0.85, 40.3 GiB). Decrease GPU memory utilization or reduce GPU memory used by other processes.",
		`{"Kind":"oom_other_tenant","Tried":43271795507,"Total":50906099876,"Free":10533407293}`, "gpu_memory_utilization"},
	{"vLLM, its own context at start", "ValueError: Free memory on device (22.9/23.6 GiB) on startup is less than desired GPU memory utilization (0.98, 23.1 GiB).",
		`{"Kind":"oom","Tried":24803436134,"Total":25340307046,"Free":24588687770}`, "gpu_memory_utilization"},
	{"vLLM, one request", "(EngineCore pid=9) ValueError: To serve at least one request with the models's max seq len (65536), (8.00 GiB KV cach\n(EngineCore pid=9) e is needed, which is larger than the available KV cache memory (2.50 GiB).",
		`{"Kind":"oom","Tried":8589934592,"Allowed":2684354560}`, "max_model_len"},
	{"vLLM, older", "ValueError: The model's max seq len (8192) is larger than the maximum number of tokens that can be stored in KV cache (6048). Try increasing `gpu_memory_utilization`", `{"Kind":"oom_no_size"}`, "max_model_len"},
	{"vLLM, no block", "ValueError: No available memory for the cache blocks. Try increasing `gpu_memory_utilization`.", `{"Kind":"oom_no_size"}`, "gpu_memory_utilization"},
	{"SGLang, start", "ValueError: Loaded weights leave no GPU memory for the KV cache under --mem-fraction-static=0.7.", `{"Kind":"oom_no_size"}`, "--mem-fraction-static"},
	{"SGLang, requests", "RuntimeError: alloc_req_slots runs out of memory. Please set a smaller number for `--max-running-requests`.", `{"Kind":"oom_no_size"}`, "--max-running-requests"},
	{"FlashInfer", "RuntimeError: Failed to allocate memory for batch_prefill_tmp_s with size 201326592 and alignment 16 in AlignedAllocator", `{"Kind":"oom","Tried":201326592}`, "workspace"},
	{"TGI", "Error: Warmup(Generation(\"Not enough memory to handle 2048 prefill tokens. You need to decrease `--max-batch-prefill-tokens`\"))", `{"Kind":"oom_no_size"}`, "--max-batch-prefill-tokens"},
	{"HAMi", "[HAMI-core ERROR (pid:3 thread=14 allocator.c:53)]: Device 1 OOM 6442450944 / 4294967296", `{"Kind":"oom_at_cap","Tried":6442450944,"Allowed":4294967296}`, "nvidia.com/gpumem"},
	{"HAMi, a size below zero",
		"[HAMI-core ERROR (pid:3 thread=14 allocator.c:53)]: Device 0 OOM 18446744073609551616 / 4294967296",
		`{"Kind":"env_fault","Allowed":4294967296}`, "its own count"},
	{"HAMi, the card", "[HAMI-core ERROR (pid:7 thread=14 allocator.c:115)]: cuMemoryAllocate failed res=2", `{"Kind":"oom_no_size"}`, "the card itself"},
	{"bitsandbytes", "Error out of memory at line 380 in file /src/csrc/pythonInterface.c", `{"Kind":"oom_no_size"}`, "bitsandbytes"},
	{"accelerate", "RuntimeError: No executable batch size found, reached zero.", `{"Kind":"oom_no_size"}`, "accelerate"},
	{"Boltz", "Predicting DataLoader 0:   0%|          | 0/1 [00:00<?, ?it/s]| WARNING: ran out of memory, skipping batch", `{"Kind":"oom_no_size"}`, "no result"},
	{"llama.cpp, exact", "ggml_backend_cuda_buffer_type_alloc_buffer: allocating 1907.35 MiB on device 0: cudaMalloc failed: out of memory\nalloc_tensor_range: failed to allocate CUDA0 buffer of size 2000000512", `{"Kind":"oom","Tried":2000000512}`, "--n-gpu-layers"},
	{"llama.cpp, a clock behind the size", "0.01.200.300 E ggml_backend_cuda_buffer_type_alloc_buffer: allocating 1907.35 MiB on device 0: cudaMalloc failed: out of memory\n0.01.200.301 E alloc: failed to allocate CUDA0 buffer of size 2000000512\n0.01.200.302 E graph_reserve: failed",
		`{"Kind":"oom","Tried":2000000512}`, "--n-gpu-layers"},
	{"llama.cpp, digits behind the size", "allocating 1907.35 MiB on device 0: cudaMalloc failed: out of memory\nfailed to allocate CUDA0 buffer of size 2000000512\n7777777777777 layers", `{"Kind":"oom","Tried":2000001434}`, "--n-gpu-layers"},
	{"llama.cpp, the host", "alloc_tensor_range: failed to allocate CPU buffer of size 64424509440", `{"Kind":"host_oom","Tried":64424509440}`, "not about GPU memory"},
	{"TensorRT", "[TRT] [W] Tactic Device request: 2048MB Available: 1024MB. Device memory is insufficient to use tactic.", `{"Kind":"oom","Tried":2147483648,"Free":1073741824}`, "TensorRT"},
	{"XPU, a large block", "torch.OutOfMemoryError: XPU out of memory. Tried to allocate 5.00 GiB. GPU 0 has a total capacity of 11.50 GiB. Of the allocated memory 0 bytes is allocated by PyTorch, and 0 bytes is reserved by PyTorch but unallocated.",
		`{"Kind":"env_fault","Tried":5368709120,"Total":12348030976,"Allocated":0,"Reserved":0}`, "no single block"},
	{"cuSolver by number", "RuntimeError: cusolver error: 7, when calling `cusolverDnCreate(handle)`", `{"Kind":"maybe_oom"}`, "first call"},
	{"ONNX Runtime, a size of garbage", "bfc_arena.cc:376 AllocateRawInternal Failed to allocate memory for requested buffer of size 9223372036854775807", `{"Kind":"bogus_request"}`, "size is invalid"},
	// The host's memory.
	{"shared memory", "RuntimeError: unable to write to file </torch_812_33>: No space left on device (28)", `{"Kind":"host_oom"}`, "/dev/shm"},
	{"shared memory of NCCL", "NCCL WARN Error while creating shared memory segment /dev/shm/nccl-Xy (size 9637888)", `{"Kind":"host_oom","Tried":9637888}`, "--shm-size"},
	{"shared memory, then killed", "RuntimeError: DataLoader worker (pid 5) is killed by signal: Bus error. It is possible that dataloader's workers are out of shared memory.", `{"Kind":"host_oom"}`, "/dev/shm"},
	{"pinned", "W device_host_allocator.h:46] could not allocate pinned host memory of size: 8589934592", `{"Kind":"host_oom","Tried":8589934592}`, "ulimit -l"},
	{"ollama", "Error: model requires more system memory (24.0 GiB) than is available (8.0 GiB)", `{"Kind":"host_oom","Tried":25769803776,"Free":8589934592}`, "The host"},
	{"srun", "srun: error: gpu-07-02: tasks 0-3: Out Of Memory", `{"Kind":"host_oom_kill"}`, "--mem"},
	{"Slurm, polled", "slurmstepd-n7: error: Step 1141.0 exceeded memory limit (4194304 > 2097152), being killed", `{"Kind":"host_oom_kill","Tried":4294967296,"Allowed":2147483648}`, "4.00 GiB"},
	{"seff", "Job ID: 77\nState: OUT_OF_MEMORY (exit code 0)", `{"Kind":"host_oom_kill"}`, "workload manager"},
	{"LSF", "TERM_MEMLIMIT: job killed after reaching LSF memory usage limit.", `{"Kind":"host_oom_kill"}`, "LSF"},
	{"PBS", "=>> PBS: job killed: mem 8388608kb exceeded limit 4194304kb", `{"Kind":"host_oom_kill","Tried":8589934592,"Allowed":4294967296}`, "PBS"},
	{"Moab", "job 12 exceeded MEM usage hard limit (4096 > 1024)", `{"Kind":"host_oom_kill","Tried":4294967296,"Allowed":1073741824}`, "1.00 GiB was allowed"},
	// Words that nobody here knows.
	{"unknown server", "FATAL: tensor store: insufficient GPU memory for shard 3", `{"Kind":"not_recognised"}`, "does not recognise"},
	{"unknown pool", "engine.cc:12 device memory pool exhausted", `{"Kind":"not_recognised"}`, "does not recognise"},
	{"unknown plain", "worker 3 ran out of memory", `{"Kind":"not_recognised"}`, "does not recognise"},
	{"a metric", "step 3, GPU memory 12.3 GiB, error rate 0.02", `{"Kind":"not_oom"}`, "Nothing in this text"},
	{"MIOpen", "MIOpen Error: /src/hip/handlehip.cpp:70: Memory not available to allocate buffer: 655360000\nRuntimeError: miopenStatusUnknownError", `{"Kind":"oom","Tried":655360000}`, "MIOpen"},
	{"DirectML", "RuntimeError: Could not allocate tensor with 1073741824 bytes. There is not enough GPU video memory available!", `{"Kind":"oom","Tried":1073741824}`, "DirectML"},
	{"a paged optimizer", "Error out of memory at line 351 in file /src/bitsandbytes/csrc/pythonInterface.c", `{"Kind":"oom_no_size"}`, "not paged"},
	{"Triton on AMD", "RuntimeError: Triton Error [HIP]:  Code: 2, Messsage: out of memory", `{"Kind":"oom_no_size"}`, "amd-smi"},
	{"RCCL", "ncclUnhandledCudaError: Call to CUDA function failed.\nLast error:\nHIP failure 'out of memory'", `{"Kind":"oom_no_size"}`, "amd-smi"},
	{"another fault", "RuntimeError: CUDA error: an illegal memory access was encountered", `{"Kind":"not_oom"}`, "Nothing in this text"},
	{"advice", "To avoid running out of memory, use a smaller batch", `{"Kind":"not_oom"}`, "Nothing in this text"},
}

func TestReadWordings(t *testing.T) {
	for _, c := range wordingCases {
		t.Run(c.name, func(t *testing.T) {
			r := outcome.Read(c.text)
			if got := brief(r); got != c.want {
				t.Errorf("%q\n got %s\nwant %s", c.text, got, c.want)
			}
			if text := Advise(r); !strings.Contains(text, c.says) || strings.Contains(text, "{}") {
				t.Errorf("no %q in %q", c.says, text)
			}
		})
	}
}

// TestUnusedAndFree: what PyTorch holds unused and what is free beside it do for a
// request together, if only the pieces can be joined.
func TestUnusedAndFree(t *testing.T) {
	text := func(free string) string {
		return g + "Tried to allocate 3.00 GiB. GPU 0 has a total capacity of 24.00 GiB of which " + free + " GiB is free. Of the allocated memory 19.00 GiB is allocated by PyTorch, and 2.00 GiB is reserved by PyTorch but unallocated."
	}
	for free, says := range map[string]bool{"1.50": true, "0.50": false} {
		if got := strings.Contains(Advise(outcome.Read(text(free))), "expandable_segments:True"); got != says {
			t.Errorf("%s GiB free: expandable_segments is advised: %v", free, got)
		}
	}
}
