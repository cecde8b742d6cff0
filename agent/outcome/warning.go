package outcome

// readWarning reads what programs say when memory is short and they help
// themselves. It counts only where a text holds nothing worse, and is never
// evidence of how a run of the fleet ended.
func readWarning(f Folded) (Reading, bool) {
	r, ok := ReadWording(f, WarningWordings)
	if !ok {
		r, ok = readSummary(f)
	}
	r.IsWarning = ok
	return r, ok
}

// WarningWordings are what programs say about memory and mostly live through.
var WarningWordings = []wording{
	{words: []string{"failedwithoomondevice"}, kind: KindOOM, needed: true,
		sizes: sizes(`whiletryingto(?:allocate|map)(?P<tried>#)\(free:(?P<free>[0-9]+),total:(?P<total>[0-9]+)\)`),
		says:  "PyTorch warned that an allocation failed{}. It then empties its cache and retries, and this log has no OutOfMemoryError. If the retry succeeded, the run is at the card's limit, and a slightly larger input may fail."},
	{words: []string{"byrematerialization;onlyreducedto"}, kind: KindXLA,
		sizes: sizes(`memoryusebelow[0-9.]+[a-z]+\((?P<allowed>#)\)`, `onlyreducedto(?P<tried>#)`),
		says:  "XLA warns that the compiled program needs more than its share of the card{}. If the run fails, use a shorter input or a larger card, or let it spill to the host (TF_FORCE_UNIFIED_MEMORY=true and a memory fraction above 1)."},
	{words: []string{"decodeoutofmemoryhappened", "kvcachepoolisfull"}, kind: KindNoSize,
		says: "SGLang's KV cache was full, so it put requests back in the queue; the server goes on, more slowly. If this is frequent, lower --max-running-requests or raise --mem-fraction-static."},
	{words: []string{"notenoughkvcachespace"}, kind: KindNoSize,
		says: "vLLM's KV cache was full, so it preempted requests; the server goes on, more slowly. If this is frequent, lower max_num_seqs or raise gpu_memory_utilization."},
	{words: []string{"becausetheywereoffloadedtothe"}, kind: KindNoSize,
		says: "accelerate left a part of the model on the host or the disk, as it does when the GPU's free memory is too small; the run goes on, much more slowly. Free the card, quantize the weights or use a larger card."},
	{words: []string{"allocatorcacheflushessincelaststep"}, kind: KindNoSize,
		says: "DeepSpeed warns that the card was full and PyTorch had to empty its cache; the run goes on, more slowly. If this is frequent, lower the batch or try PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True."},
	// Triton Inference Server takes both pools when it starts (triton-inference-server/server#1765, #7809).
	{words: []string{"cnmem_status_out_of_memory", "failedtoallocatecudamemorywithbytesize"},
		kind: KindAtCap, needed: true,
		sizes: sizes(`cudamemorywithbytesize(?P<tried>[0-9]+)ongpu[0-9]+:(?:cnmem|cudamemorymanager|nopreallocated)`,
			`cnmem_status_out_of_memory,fallingback`),
		says: "Triton Inference Server's own CUDA memory pool is too small{}, even if the card is nearly empty. " +
			"The server falls back to host memory, which is slower and can make a backend's requests fail. " +
			"The pool has 64 MiB by default: raise it with --cuda-memory-pool-byte-size GPU:BYTES."},
	{words: []string{"fallingbacktonon-pinnedsystemmemory"}, kind: KindHostOOM,
		says: "Triton Inference Server's pool of pinned host memory is too small or missing, " +
			"so it copies through ordinary memory, more slowly. Raise --pinned-memory-pool-byte-size."},
	// A program falls back to memory that is not pinned, and a pod that waited may start later.
	{words: []string{"ofpinnedmemory:"}, kind: KindHostOOM, needed: true, sizes: sizes(`failedtoallocate(?P<tried>#)ofpinnedmemory`), says: pinned},
	{words: []string{"cardinsufficientmemory"}, kind: KindNoSize,
		says: "HAMi's scheduler found no card with as much unassigned memory as the pod asks for, so the pod has not started. Lower its nvidia.com/gpumem, or wait for other pods to end."},
	{words: []string{"nodesareavailable:"}, kind: KindHostOOM, needed: true, sizes: sizes(`[0-9]insufficientmemory`),
		says: "Kubernetes found nodes with too little host memory left for this pod. Lower resources.requests.memory, which does not count the GPU's memory, or wait for a node."},
	// Autotuners print this for each candidate that they drop.
	{words: []string{"outofresource:sharedmemory", "outofmemoryerror:outofresource", "sharedmemorysizelimitexceeded"}, kind: KindEnvFault,
		sizes: sizes(`(?:required:|requested)(?P<tried>[0-9]+),?(?:hardwarelimit|available):(?P<allowed>[0-9]+)`),
		says:  "A Triton or XLA kernel needs more on-chip shared memory than this kind of GPU has{}. That is neither the card's memory nor /dev/shm, so a larger quota does not help. Use smaller block sizes, fewer num_stages or another attention implementation; during autotuning it is harmless."},
}
