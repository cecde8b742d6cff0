package outcome

import (
	"cmp"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// wording is how one program says that it got no memory. All of it is compact
// text: lower case, no white space.
type wording struct {
	// words are in the text, any of them; sizes stand near.
	words []string
	// sizes find numbers by the names of their groups: tried, total, free,
	// allowed; the most exact comes first. Where needed is set, the words alone say
	// nothing.
	sizes  []lazyregexp.Regexp
	needed bool
	// unit is that of numbers which are printed without one; empty is bytes.
	unit string
	kind string
	// says is what it means and what to do, in one to three sentences; {} is where
	// the numbers go.
	says string
	// ifHuge replaces says where a number is too large to be a size, and that is not the job's fault.
	ifHuge string
}

// What is looked at around the words for sizes, and how often words are looked at.
const (
	beforeWords = 320
	afterWords  = 640
	maxWordings = 64
)

// ReadWording finds the first of the wordings that the text has.
func ReadWording(f Folded, all []wording) (Reading, bool) {
	for _, w := range all {
		for _, words := range w.words {
			if !f.grams.mayContain(words) {
				continue
			}
			if r, ok := w.read(f.Compact, words); ok {
				return r, true
			}
		}
	}
	return Reading{}, false
}

// fittingLength is the context that vLLM says its cache has room for.
var fittingLength = lazyregexp.New(`(?:estimatedmaximummodellengthis|canbestoredinkvcache\()([0-9]{1,9})[.)]`)

func readDeviceWording(f Folded) (Reading, bool) {
	r, ok := ReadWording(f, deviceWordings)
	if !ok {
		return ReadWording(f, WrapperWordings)
	}
	if option := "max_model_len"; strings.Contains(r.Says, option) {
		if m := fittingLength().FindStringSubmatch(f.Compact); m != nil {
			r.Says = strings.Replace(r.Says, option, option+" to "+m[1], 1)
		}
	}
	return r, ok
}

// ReadHostWording reads a program's own words for a lack of host memory.
func ReadHostWording(f Folded) (Reading, bool) {
	for _, reader := range []func(Folded) (Reading, bool){readRayKill, readFullVolume} {
		if r, ok := reader(f); ok {
			return r, true
		}
	}
	return ReadWording(f, hostWordings)
}

// readFailedStart reads "out of memory" from the calls that start CUDA, which allocate nothing
// on a card (microsoft/WSL#10269, NVIDIA/cudf#14699).
func readFailedStart(f Folded) (Reading, bool) { return ReadWording(f, failedStart) }

var failedStart = []wording{{words: []string{"cuinit", "getdevicecount", "failedtoinitializecuda", "driverinit"}, kind: KindEnvFault, needed: true,
	sizes: sizes(`(?:cuinit|getdevicecount|failedtoinitializecuda|driverinit(?:ialization)?)(?:[^a-z]|failed|with|error|resultsin|returned|code|internal|cuda)*`+
		`(?:out_?of_?memory|memoryallocation)`, `error2:outofmemory`, `(?:cuinit|getdevicecount)(?:\(.?\))?(?:returned|failedwith)(?:error|code)?:?2(?:[^0-9]|$)`,
		`getdevicecount(?:file.{0,120}check_status|raisecudaruntimeerror\(status\))[a-z_.]*cudaruntimeerror:cudaerrormemoryallocation`),
	says: "CUDA could not start. The error says \"out of memory\", but the job had not allocated anything yet, so making it smaller will not help. " +
		"This is known from WSL with several GPUs: show the job only one with CUDA_VISIBLE_DEVICES, update WSL and the driver, and check that ulimit -v is unlimited."}}

func (w wording) read(text, words string) (Reading, bool) {
	for before, after := range FindMentions(text, words, maxWordings) {
		r := Reading{Kind: w.kind, Says: w.says}
		found := w.fill(&r, before[max(0, len(before)-beforeWords):]+words+after[:min(len(after), afterWords)])
		if found || !w.needed {
			return r.explainMissingMemory(), true
		}
	}
	return Reading{}, false
}

// fill reads the sizes; it reports whether any expression found its place.
func (w wording) fill(r *Reading, text string) (found bool) {
	into := map[string]**proto.Bytes{"tried": &r.Tried, "total": &r.Total, "free": &r.Free, "allowed": &r.Allowed}
	bogus := map[string]bool{}
	for _, re := range w.sizes {
		m := re().FindStringSubmatch(text)
		found = found || m != nil
		for i := 1; i < len(m); i++ {
			name := re().SubexpNames()[i]
			if m[i] == "" {
				continue
			}
			digits := strings.TrimRight(m[i], "abcdefghijklmnopqrstuvwxyz")
			size, huge := ParseSize(digits, cmp.Or(m[i][len(digits):], w.unit, "bytes"))
			if first := *into[name]; first != nil && IsNear(first, size) {
				continue // the first is as exact or more so
			}
			*into[name], bogus[name] = size, huge
		}
	}
	for _, huge := range bogus {
		if huge && w.ifHuge != "" {
			r.Kind = KindEnvFault
			r.Says = w.ifHuge
		} else if huge {
			r.Kind, r.Says = KindBogus, ""
		}
	}
	return found
}

// IsNear reports whether two sizes are one, printed twice. A number at the end of a line
// can have run into the next line's first.
func IsNear(a, b *proto.Bytes) bool {
	return b != nil && max(*a, *b)-min(*a, *b) <= max(*a, *b)/100
}

// amount is a size with or without its unit.
const amount = `[0-9]+(?:\.[0-9]+)?(?:bytes|[kmgt]i?b)?`

func sizes(texts ...string) []lazyregexp.Regexp {
	return lists.Map(texts, func(text string) lazyregexp.Regexp { return lazyregexp.New(strings.ReplaceAll(text, "#", amount)) })
}

// resultTwo is CUDA's code for out of memory, in the driver and in the runtime.
const resultTwo = `(?:curesult|cudaerror)(?:error)?[:=]?(?:result=|code[:=]?)?2`

// deviceWordings are refusals of the GPU's memory.
var deviceWordings = []wording{
	{words: []string{"onstartupislessthandesiredgpumemoryutilization"}, kind: KindOtherTenant, unit: "gib",
		sizes: sizes(`\((?P<free>#)/(?P<total>#)\)onstartupisless[a-z]*\([0-9]+(?:[.,][0-9]+)?,(?P<tried>#)\)`),
		says:  vllmClaims + " Stop other processes on the card (including a crashed server), or lower gpu_memory_utilization."},
	{words: []string{"kvcacheisneeded,whichislargerthan"}, kind: KindOOM, unit: "gib",
		sizes: sizes(`(?P<tried>#)kvcacheisneeded,whichislargerthantheavailablekvcachememory\((?P<allowed>#)\)`),
		says:  "After loading the weights, vLLM has too little memory for the KV cache of one full-length request{}. Lower max_model_len, or raise gpu_memory_utilization if the card has room."},
	{words: []string{"noavailablememoryforthecacheblocks", "maximumnumberoftokensthatcanbestoredinkvcache"}, kind: KindNoSize,
		says: "The weights and the profiling run leave vLLM too little memory for its KV cache. Raise gpu_memory_utilization if the card has room; otherwise lower max_model_len, quantize the weights or use more cards."},
	{words: []string{"errorinmemoryprofiling."}, kind: KindOtherTenant,
		says: "Another process allocated or freed memory on this card while vLLM was profiling. Start servers one at a time, or give each its own card."},
	{words: []string{"memorycapacityisunbalanced"}, kind: KindOtherTenant, needed: true, sizes: sizes(`error:thememorycapacityisunbalanced`),
		says: "SGLang found much less free memory on one of its cards than on the others. Check nvidia-smi for other processes, or choose free cards with CUDA_VISIBLE_DEVICES."},
	{words: []string{"toincrease--mem-fraction-static", "leavenogpumemoryforthekvcache"}, kind: KindNoSize,
		says: "The weights leave no room for the cache in SGLang's share of the card. Raise --mem-fraction-static (it counts weights and cache together), quantize the weights or use more cards."},
	{words: []string{"alloc_req_slotsrunsoutofmemory", "prefilloutofmemory.", "decodeoutofmemory."}, kind: KindNoSize,
		says: "SGLang's own pool for requests is full, not the card. Allow fewer requests at once (--max-running-requests) or shorter ones."},
	{words: []string{"inalignedallocator"}, kind: KindOOM, needed: true, sizes: sizes(`(?:failedtoallocate|whenallocating)memoryfor[a-z0-9_]+withsize(?P<tried>#)`),
		says: "FlashInfer's fixed-size workspace is too small for this batch{}. Allow fewer requests or shorter prompts at once, or enlarge it (SGLang: SGLANG_FLASHINFER_WORKSPACE_SIZE)."},
	{words: []string{"oom"}, kind: KindAtCap, needed: true, sizes: sizes(`device[0-9]+oom(?P<tried>[0-9]+)/(?P<allowed>[0-9]+)`),
		ifHuge: HAMiMiscounted,
		says:   "The container reached its HAMi limit{}; the amount covers all of its GPU memory. " + RaiseHAMiLimit},
	{words: []string{"deviceoomencountered:"}, kind: KindAtCap, sizes: sizes(`usage=(?P<tried>[0-9]+)limit=(?P<allowed>[0-9]+)`),
		ifHuge: HAMiMiscounted,
		says:   "The container went over its HAMi limit{}; the amount covers all of its GPU memory. " + RaiseHAMiLimit},
	{words: []string{"oomforquery_id"}, kind: KindNoSize,
		says: "OpenFold3 ran out of GPU memory and skipped this query, so it has no structure, even if the exit code is 0. The sizes are in the file that the line names: run doctor on it."},
	{words: []string{"cumemoryallocatefailedres=2"}, kind: KindNoSize,
		says: "The container is below its HAMi limit, but the card itself is full because it is oversubscribed. Check nvidia-smi on the host, and HAMi's memory scaling."},
	{words: []string{"offloadthewholemodeltothedisk", "insufficientvramformodel", "insufficientvraminsplit"}, kind: KindNoSize,
		says: "There is too little free GPU memory to load the model. Check nvidia-smi for other processes; if there are none, quantize the weights or use a larger card."},
	{words: []string{"bad_alloc:out_of_memory"}, kind: KindOOM, needed: true, sizes: sizes(`\(failedtoallocate(?P<tried>#)\)`),
		says: "RMM, the allocator of cuDF and cuML, could not allocate GPU memory{}. Work on smaller partitions, or turn on spilling or managed memory."},
	{words: []string{"erroroutofmemoryatline"}, kind: KindNoSize, needed: true, sizes: sizes(`atline[0-9]+infile.{0,200}pythoninterface`),
		says: "bitsandbytes could not allocate the managed memory of a paged optimizer, which needs host RAM as well as room on the GPU. Check both, or use an optimizer that is not paged."},
	{words: []string{"erroroutofmemoryatline"}, kind: KindNoSize,
		says: "bitsandbytes could not allocate GPU memory, which it takes outside PyTorch's allocator. Leave it room with a smaller batch, a paged optimizer, or a lower memory fraction for PyTorch."},
	{words: []string{"somemodulesaredispatchedonthecpuorthedisk"}, kind: KindNoSize,
		says: "transformers estimates that the quantized model does not fit in the free GPU memory. Check for other processes on the card and for a max_memory that is too low, or use a larger card."},
	{words: []string{"ranoutofmemory,skipping", "ranoutofmemory,retrying"}, kind: KindNoSize,
		says: "An input did not fit in GPU memory and the job skipped it, as Boltz does: there is no result for it, even if the exit code is 0. Use a larger card, a shorter input or fewer samples at once."},
	{words: []string{"cudamallocfailed:outofmemory"}, kind: KindOOM, needed: true,
		sizes: sizes(`failedtoallocate[a-z0-9_]+bufferofsize(?P<tried>#)`, `allocating(?P<tried>#)ondevice[0-9]+:cudamallocfailed`),
		says:  "llama.cpp could not allocate a GPU buffer{}. Lower --n-gpu-layers, or use a shorter context, a smaller quantization or a larger card."},
	{words: []string{"ofdevicememory(outofmemory)"}, kind: KindOOM, needed: true,
		sizes: sizes(`errorallocating(?P<tried>#)ofdevicememory`, `driverreport(?P<free>#)freeand(?P<total>#)total`),
		says:  "The driver could not allocate GPU memory{}. Use a smaller batch, or check nvidia-smi for other processes."},
	{words: []string{"requestedamountofgpumemory", "requestedamountofmemory(", "tacticdevicerequest:"}, kind: KindOOM, needed: true,
		sizes: sizes(`requestedamountof(?:gpu)?memory\((?P<tried>#)\)`, `tacticdevicerequest:(?P<tried>#)available:(?P<free>#)`),
		says:  "TensorRT could not get GPU memory{}. During a build it skips that tactic and goes on. If the build or the job failed, lower the workspace limit or the largest input shape, or use an empty card."},
	{words: []string{"memorynotavailabletoallocatebuffer"}, kind: KindOOM, sizes: sizes(`toallocatebuffer:(?P<tried>#)`),
		says: "MIOpen could not allocate GPU memory for a convolution{}. Use a smaller batch or input, or leave it room with a lower memory fraction."},
	{words: []string{"notenoughgpuvideomemory"}, kind: KindOOM, sizes: sizes(`allocatetensorwith(?P<tried>#)`),
		says: "DirectML could not allocate GPU memory{}. Use a smaller batch or input, and close other programs that use the GPU (ComfyUI: try --lowvram)."},
	{words: []string{"availablefreemem:"}, kind: KindNoSize, needed: true, sizes: sizes(`hsa_status_error_out_of_resources`),
		says: "The ROCm runtime found no GPU memory for a kernel's scratch space, which lies outside PyTorch's allocator. Leave it more room with a lower memory fraction or a smaller batch."},
	{words: []string{"curesulterror", "cudaerrorerror"}, kind: KindNoSize, needed: true, sizes: sizes(resultTwo + `(?:\(outofmemory\))?file=`),
		says: "torch_memory_saver, which SGLang uses to pause and resume, could not get GPU memory. Lower --mem-fraction-static, and have a trainer on the same card free its memory before the engine resumes."},
	{words: []string{"curesult", "cudaerror"}, kind: KindNoSize, needed: true, sizes: sizes(resultTwo + `(?:\(outofmemory|file|func|at|$)`),
		says: "The GPU ran out of memory outside PyTorch's allocator: that is what CUDA's error 2 means. Check nvidia-smi for other processes, and keep PyTorch's cap 1 to 2 GiB below the card's memory."},
	{words: []string{"devicememoryallocationofsize"}, kind: KindOOM, needed: true, sizes: sizes(`devicememoryallocationofsize(?P<tried>#)failed`),
		says: "A GPU allocation failed{}. Put fewer layers on the GPU, or use a larger card."},
}
