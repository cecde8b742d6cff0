package outcome

import (
	"fmt"
	"strings"
)

// WrapperWordings are what programs say after they have caught PyTorch's error. Their settings
// are the remedy, also where the log has PyTorch's error as well.
var WrapperWordings = []wording{
	{words: []string{"outofmemoryoccurredwhenwarmingup"}, kind: KindNoSize,
		says: "vLLM's warm-up did not fit beside its weights and cache. Lower max_num_seqs, or lower gpu_memory_utilization so that the cache leaves more room."},
	{words: []string{"failedtoloadmodel-notenoughgpumemory"}, kind: KindNoSize,
		says: "The model's weights did not fit while vLLM loaded them. Quantize them, or spread them over more cards with tensor_parallel_size."},
	{words: []string{"capturecudagraphfailed"}, kind: KindNoSize, needed: true, sizes: sizes(`graphfailed:.{0,40}outofmemory`),
		says: "SGLang's CUDA graphs did not fit beside its weights and cache. Lower --mem-fraction-static or --cuda-graph-max-bs."},
	{words: []string{"notenoughmemorytohandle"}, kind: KindNoSize,
		says: "text-generation-inference ran out of memory during warm-up. Lower --max-batch-prefill-tokens and --max-input-length, or use a larger card."},
	{words: []string{"noexecutablebatchsizefound"}, kind: KindNoSize,
		says: "accelerate reduced the batch size to zero: even one sample did not fit. Use shorter samples or a smaller model."},
}

// serverRemedy is the advice for a traceback through a server that fills the card with its cache.
func serverRemedy(frames string) string {
	switch {
	case strings.Contains(frames, "/vllm/"):
		return "Lower vLLM's gpu_memory_utilization so that its cache leaves more room, or lower max_num_seqs or max_num_batched_tokens."
	case strings.Contains(frames, "/sglang/"):
		return "Lower SGLang's --mem-fraction-static so that its cache leaves more room, or lower --chunked-prefill-size or --max-running-requests."
	}
	return ""
}

// vgpuShare bounds the part of a vGPU, one in so many, that its driver keeps. An empty
// process on an A10-24Q found a tenth in use (kaito-project/kaito#1374).
const vgpuShare = 8

// explainMissingMemory corrects a reading that blames other processes for no more memory
// than a context or a vGPU's driver takes.
func (r Reading) explainMissingMemory() Reading {
	if r.Kind != KindOtherTenant || r.Free == nil || orZero(r.Total) == 0 ||
		*r.Total-*r.Free > max(MaxContext, *r.Total/vgpuShare) {
		return r
	}
	r.Kind = KindOOM
	r.Says = fmt.Sprintf("%s The driver may hold the rest, as it does on a vGPU; nvidia-smi shows whether a process "+
		"does. Lower gpu_memory_utilization to %.2f or less.",
		vllmClaims, float64(*r.Free/max(1, *r.Total/100))/100)
	return r
}

const vllmClaims = "vLLM claims a fraction of the whole card at startup, and less than that is free{}."
