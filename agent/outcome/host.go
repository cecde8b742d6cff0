package outcome

// hostWordings are refusals of the host's memory, which the same logs hold.
var hostWordings = []wording{
	{words: []string{"outofsharedmemory", "insufficientsharedmemory", "unabletowritetofile</torch_", "creatingsharedmemorysegment", "nospaceleftondevice:'/dev/shm",
		"failedtoextend/dev/shm", "unabletoallocatesharedmemory", "iskilledbysignal:buserror"}, kind: KindHostOOM,
		sizes: sizes(`creatingsharedmemorysegment[^(]{0,80}\(size(?P<tried>#)\)`, `failedtoextend/dev/shm/.{0,40}to(?P<tried>[0-9]+bytes)`),
		says:  "Shared memory (/dev/shm) is full{}, not the GPU. A container has 64 MB of it by default: start it with --shm-size or --ipc=host (Kubernetes: an emptyDir of medium Memory), or use fewer loader workers."},
	{words: []string{"pinnedhostmemoryofsize", "cudahostalloc", "cudamallochost", "cumemhostalloc"}, kind: KindHostOOM, needed: true,
		sizes: sizes(`pinnedhostmemoryofsize:?(?P<tried>#)`, `(?:cudahostalloc|cudamallochost|cumemhostalloc)[^;]{0,80}?(?P<tried>[0-9]+(?:bytes|[kmgt]i?b))`),
		says:  pinned},
	{words: []string{"hostallocfailed:outofmemory"}, kind: KindHostOOM, says: pinned},
	{words: []string{".pin_memory("}, kind: KindHostOOM, needed: true, sizes: sizes(`\.pin_memory\([a-z_.]*\)[~^]*[a-z.]+error:cudaerror:outofmemory`),
		says: "Pinning host memory failed. Try pin_memory=False, and check the host's free memory and ulimit -l. A card too full for a new context fails in the same line, so look at nvidia-smi as well."},
	{words: []string{"calltoibv_"}, kind: KindHostOOM, needed: true, sizes: sizes(`calltoibv_[a-z0-9_]+failedwitherrorcannotallocatememory`),
		says: "InfiniBand could not lock memory for NCCL. Raise the limit on locked memory (ulimit -l unlimited; Docker: --ulimit memlock=-1); a larger GPU does not help."},
	// Languages and libraries beside the model: R, Rust, Arrow, mmap, TensorFlow on the host.
	{words: []string{"cannotallocatevectorofsize", "bytesfailed", "arrowmemoryerror", "unabletommap", "_bfc)ranoutofmemory"}, kind: KindHostOOM, needed: true,
		sizes: sizes(`cannotallocatevectorofsize(?P<tried>#)`, `memoryallocationof(?P<tried>#)failed`, `allocofsize(?P<tried>#)failed`,
			`unabletommap(?P<tried>#)fromfile.{0,400}cannotallocatememory`, `(?:host|cpu)_bfc\)ranoutofmemorytryingtoallocate(?P<tried>#)`)},
	{words: []string{"fatalerror:runtime:outofmemory", "javascriptheapoutofmemory", "data.cerror:outofmemory", "objectstorefullerror:", "byallocatorcpu", "byallocatormklcpu"}, kind: KindHostOOM},
	{words: []string{"memoryspecificationcannotbesatisfied", "memoryrequiredbytaskisnotavailable"}, kind: KindHostOOM,
		says: "Slurm did not start this job or step: it requests more RAM than is available to it. Lower --mem or --mem-per-cpu, which do not include GPU memory; sinfo -o '%P %m' lists each partition's RAM."},
	{words: []string{"requiresmoresystemmemory"}, kind: KindHostOOM, sizes: sizes(`systemmemory\((?P<tried>#)\)thanisavailable\((?P<free>#)\)`),
		says: "The host has too little memory for the part of the model that does not go to the GPU{}. Free some, use a smaller model or context, or put more layers on the GPU."},
	{words: []string{"failedtoallocatecpubuffer", "failedtoallocatecuda_hostbuffer"}, kind: KindHostOOM, sizes: sizes(`bufferofsize(?P<tried>#)`),
		says: "This buffer did not fit in the host's RAM{}; this is not about GPU memory. Put more layers on the GPU, or use a smaller model or context."},
	{words: []string{"exceededlimit"}, kind: KindHostOOMKill, needed: true, sizes: sizes(`mem(?P<tried>#)exceededlimit(?P<allowed>#)`), says: manager},
	{words: []string{"memusagehardlimit("}, kind: KindHostOOMKill, unit: "mb", sizes: sizes(`hardlimit\((?P<tried>#)>(?P<allowed>#)\)`), says: manager},
	{words: []string{"exceededmemorylimit("}, kind: KindHostOOMKill, unit: "kb", sizes: sizes(`memorylimit\((?P<tried>#)>(?P<allowed>#)\)`), says: manager},
	{words: []string{"term_memlimit", "lsfmemoryusagelimit", "exceededamemoryresourcelimit", "exceededstepmemorylimit", "cgroupmemlimitexceeded", `hardlimit"h_vmem"`,
		"goneovermemorylimitof", "lowonresource:memory", "state:out_of_me", "stateout_of_me", "state=out_of_me", "out_of_me+", "|out_of_memory", "out_of_memory0:125",
		"overcgroupmemorylimit", "exceededmemoryallocationonnode", "cgroupmemswlimitexceeded", "containerkilledduetomemory", "forexceedingmemorylimits"}, kind: KindHostOOMKill,
		unit: "mb", sizes: sizes(`memorylimitof(?P<allowed>[0-9]+)megabytes`), says: manager},
	{words: []string{",out_of_memory"}, kind: KindHostOOMKill, needed: true, sizes: sizes(`runtime[0-9:-]+,out_of_memory`), says: manager},
	{words: []string{"oom_killevent", "oom-killevent"}, kind: KindHostOOMKill, says: manager},
	{words: []string{"reason:oomkilled", `"reason":"oomkilled"`, `"oomkilled":true`}, kind: KindHostOOMKill,
		says: "The container was killed for exceeding its RAM limit; this is not about GPU memory. Raise resources.limits.memory (Docker: --memory); files in /dev/shm count too."},
	{words: []string{"earlyoom", "systemd-oomd", "%memorybudget"}, kind: KindHostOOMKill, needed: true,
		sizes: sizes(`sendingsig(?:term|kill)toprocess`, `killed.{0,300}duetomemory`, `exceeded[0-9]+%memorybudget\.restarting`),
		says:  "A memory monitor (earlyoom, systemd-oomd or Dask's) ended the process for using too much host RAM; this is not about GPU memory. Give the job more RAM, or load less data at once."},
	{words: []string{"afterusingallavailableram", "notebooktriedtoallocatemorememory"}, kind: KindHostOOMKill,
		says: "The notebook was restarted because the host's memory ran out, not the GPU's. Choose a runtime with more RAM, or load less at once."},
	{words: []string{":outofmemory"}, kind: KindHostOOMKill, needed: true, sizes: sizes(`tasks?[0-9,-]+:outofmemory`), says: manager},
}

const (
	pinned = "The host could not allocate pinned (page-locked) RAM{}; this is not about GPU memory. Check ulimit -l and the cgroup's limit; WSL can pin only part of its RAM. Or set pin_memory=False."
	// manager is for a job that its workload manager ended.
	manager = "The workload manager killed the job for using too much host RAM{}; this is not about GPU memory. Request more (Slurm --mem, LSF -M or rusage[mem=], PBS -l mem=, Kubernetes resources.requests.memory), or load less data at once."
)
