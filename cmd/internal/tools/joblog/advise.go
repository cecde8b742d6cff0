package joblog

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/proto"
)

// Advise says in one to three sentences what a reading means and what to do
// next, with the numbers that the text held.
func Advise(r outcome.Reading) string { return translate(r.Vendor, adviseForNVIDIA(r)) }

func adviseForNVIDIA(r outcome.Reading) string {
	if r.Says != "" {
		return advice(r)
	}
	if orZero(r.Tried) > largestCard && strings.HasPrefix(r.Kind, outcome.KindOOM) {
		return "One request for " + r.Tried.InUnits() + " is more than any card has, so no GPU or allocator setting will help. " +
			"Check the shapes at the failing line: the usual causes are unintended broadcasting, attention over a very long input, or a corrupt size."
	}
	switch r.Kind {
	case outcome.KindOOM, outcome.KindTruncated, outcome.KindAtCap, outcome.KindOtherTenant,
		outcome.KindFreeExceedsTried, outcome.KindUnaccounted, outcome.KindHostSpill, outcome.KindAsyncBackend:
		return adviseRefusal(r)
	case outcome.KindNoSize:
		if r.Where == outcome.InAsyncBackend {
			return "The GPU ran out of memory: \"Allocation on device\" is how PyTorch's cudaMallocAsync backend says so. " +
				"For the sizes, run with the native backend (ComfyUI: --disable-cuda-malloc). " + suggestRemedy(r)
		}
		if r.Where == "" {
			return "The GPU ran out of memory, and the message has no sizes; if the script caught the error, have it print the original. " + suggestRemedy(r)
		}
		return "The GPU ran out of memory outside PyTorch's allocator (CUDA context, kernels or a library's buffers), so the message has no sizes. " +
			"Check nvidia-smi for other processes, keep PyTorch's cap 1 to 2 GiB below the card's memory, and retry in a fresh process."
	case outcome.KindNCCL:
		return join("NCCL could not allocate GPU memory"+sized(r)+"; its buffers are outside PyTorch's allocator.",
			"Lower PyTorch's cap to leave room for them, or use fewer channels (NCCL_MAX_NCHANNELS) and smaller buffers (NCCL_BUFFSIZE).")
	case outcome.KindXLA:
		return join("XLA could not allocate GPU memory"+sized(r)+".",
			"By default JAX takes 75 % of the card at startup: check XLA_PYTHON_CLIENT_MEM_FRACTION and other processes on the card, then use a smaller input.")
	case outcome.KindTF:
		return join("TensorFlow or ONNX Runtime could not allocate GPU memory"+sized(r)+".",
			"Check for other processes on the card and for a configured memory limit, then use a smaller batch.")
	case outcome.KindMaybe:
		return adviseUnclear(r)
	case outcome.KindHostOOM:
		return join("The host ran out of RAM"+sized(r)+"; this is not about GPU memory.", "Give the job more RAM, or load less data at once.")
	case outcome.KindHostOOMKill:
		return "The process was killed with SIGKILL, most likely because the host ran out of RAM. " +
			"Unless the log names the OOM killer, confirm with dmesg or the cgroup's oom_kill counter, since a time limit or an operator gives the same exit code. Then request more RAM."
	case outcome.KindBogus:
		return "The requested size is invalid: a length was negative or memory was corrupted. More memory will not help; check the shapes at the failing line."
	case outcome.KindEnvFault:
		if r.Where == outcome.InOldBuild {
			return "This is not a memory problem: the installed library has no code for this card. Install a build that supports it" + newestCards + ". " +
				"Then measure again, because memory use differs between cards and builds."
		}
		return "This is a problem with the machine, its driver or a setting, not with memory. Check nvidia-smi and dmesg for errors, " +
			"that the driver supports the installed libraries, and that this PyTorch version accepts every option and value in PYTORCH_CUDA_ALLOC_CONF. " +
			"Retry without expandable_segments" + expandableFails + "."
	case outcome.KindUnrecognised:
		return "An error mentions memory, but doctor does not recognise the message. " +
			"Check nvidia-smi to see whether the GPU is full, and dmesg or the scheduler's accounting for the host's RAM."
	}
	return "Nothing in this text matches a known out-of-memory error. Read the first error in the log; " +
		"if the process ended without one, check dmesg or the scheduler's accounting."
}

// adviseUnclear is for an error that may hide an out-of-memory.
func adviseUnclear(r outcome.Reading) string {
	switch r.Where {
	case outcome.AtFirstUse:
		return "A CUDA library failed at its first call, when it needs memory outside PyTorch's allocator. " +
			"If the card was nearly full, a second try may pass: start the job with a short warm-up run, and reserve 1 GiB more than PyTorch's cap. " +
			"If most of it was free, this is no out-of-memory: check that the CUDA libraries match PyTorch's build and the driver."
	case outcome.InErrorMessage:
		return join("The GPU, usually a MIG slice, almost certainly ran out of memory: "+
			"PyTorch makes this NVML call while it writes its out-of-memory message, and MIG does not allow it.",
			"Ask for a larger slice, or retry without expandable_segments if the job should fit.", suggestRemedy(r))
	case outcome.WithoutNVML:
		return join("The GPU probably ran out of memory, since PyTorch makes this call while it writes its "+
			"out-of-memory message. The message was lost to a second fault: "+outcome.FailedNVMLAdvice,
			suggestRemedy(r))
	case outcome.InCompiledCode:
		return "Compiled code or a custom operator failed, and its error does not say why; a call that creates a tensor most often fails because the GPU is full. " +
			"Look for the reason in the lines of stderr before it, or retry with a smaller input: if that passes, it was memory."
	}
	return "This error can mean out of memory, but also bad indices, a broken installation or unsupported hardware. " +
		"Retry in a fresh process with more free memory or a smaller input: if that passes, it was memory."
}

// largestCard is several times the memory of any GPU.
const largestCard = 1024 * proto.GiB

// NextCommand returns the command that finds out what would fit, or "" where a
// measurement of the job would not help.
func NextCommand(r outcome.Reading) string {
	switch {
	case r.Where == outcome.InESMFold:
		return "fleetctl plan PROTEINS.fasta --gpu NAME"
	case r.Says != "" || r.Remedy != "" || r.Vendor != outcome.NVIDIA:
		return ""
	}
	switch r.Kind {
	case outcome.KindOOM, outcome.KindAtCap, outcome.KindTruncated, outcome.KindNoSize, outcome.KindHostSpill:
		if r.Where == outcome.InTraining && orZero(r.Tried) <= largestCard {
			return VaryCommand
		}
		return MeasureCommand
	case outcome.KindFreeExceedsTried, outcome.KindOtherTenant, outcome.KindUnaccounted, outcome.KindAsyncBackend:
		return MeasureCommand
	case outcome.KindMaybe:
		if r.Where == outcome.InCompiledCode || r.FailedInErrorMessage() {
			return MeasureCommand
		}
	}
	return ""
}

// Commands that NextCommand returns.
const (
	MeasureCommand = "fleetctl measure -- python SCRIPT.py"
	VaryCommand    = "fleetctl measure --vary batch=2,4,6 -- python SCRIPT.py --batch-size {batch}"
)

// suggestRemedy is one sentence on how the job can need less.
func suggestRemedy(r outcome.Reading) string {
	if isHeldByPools(r) {
		return strings.TrimSpace(join(suggestForPools(r), r.Remedy))
	}
	if r.Remedy != "" {
		return r.Remedy
	}
	if mayLeak(r) {
		return suggestLeak
	}
	switch r.Where {
	case outcome.AtLoading:
		return suggestForLoading(r)
	case outcome.InOptimizer:
		return suggestForOptimizer(r)
	case outcome.InTraining:
		return suggestForTraining(r)
	case outcome.InESMFold:
		return "Fold one sequence at a time and in chunks: set_chunk_size(64) on model.trunk, or esm-fold --chunk-size 64."
	}
	return "Use a smaller batch or a shorter input; for training also try gradient checkpointing or mixed precision, for inference torch.no_grad()."
}

// adviseRefusal is for the kinds that come from PyTorch's allocators.
func adviseRefusal(r outcome.Reading) string {
	switch r.Kind {
	case outcome.KindAtCap:
		text := "The process reached its cap"
		if r.Allowed != nil {
			text += " of " + r.Allowed.InUnits()
		}
		if r.Free != nil && *r.Free < orZero(r.Tried) {
			return join(text+", but a higher one will not help, because the card had only "+r.Free.InUnits()+" free"+reuse(r)+"."+held(r), suggestRemedy(r))
		}
		if r.Free != nil {
			text += " while the card had " + r.Free.InUnits() + " free"
		}
		return join(text+": raise the cap (the memory fraction) if you can"+reuse(r)+"."+held(r), suggestRemedy(r))
	case outcome.KindOtherTenant:
		if mayBeOwnRanks(r) {
			return adviseOwnRanks(r)
		}
		return join("Other processes are using the card: "+full(r)+".", "Move to a free card, or wait.",
			"Jobs that share a card each need an enforced cap, and room for their peak reserved memory and a CUDA context (0.5 to 1 GiB), not just for their weights.")
	case outcome.KindFreeExceedsTried:
		return adviseUnexplained(r)
	case outcome.KindUnaccounted:
		const look = "Run nvidia-smi on the host (a container hides other processes) and look for other jobs, or a crashed one that still holds memory."
		unlisted := "Most of the card is used by something that the message does not list: " + full(r) + "."
		if r.Vendor == outcome.AMD {
			return join(unlisted, look, integratedGPU)
		}
		if r.IsDistributed {
			return join(unlisted, look, "If it is the job's own ranks, "+keepRanksApart+".")
		}
		return join(unlisted+held(r), look)
	case outcome.KindHostSpill:
		return join("More was allocated than the card has, because the driver on Windows and WSL spills GPU memory to the host.",
			"To see the card's real limit, turn off CUDA - Sysmem Fallback Policy or run on Linux.", suggestRemedy(r))
	case outcome.KindTruncated:
		if exceedsCard(r) {
			return adviseFull(r)
		}
		missing := "the message does not say how much PyTorch held"
		if r.Allocated != nil {
			missing = "the message ends before it says how much PyTorch had cached"
		}
		if r.CutAtDevice {
			missing = "the message is cut off (PyTorch 2.3 does this for GPU 0)"
		}
		return join("The GPU ran out of memory, and "+missing+": "+full(r)+".",
			"Check nvidia-smi for other processes on the card.", suggestRemedy(r))
	case outcome.KindAsyncBackend:
		return join("The cudaMallocAsync backend ran out of memory: "+full(r)+"."+held(r),
			"Check for other processes on the card, or switch to the native backend, which fleetctl can measure.")
	}
	return adviseFull(r)
}

// adviseUnexplained is for a refusal by a card that had room. Most often a quota
// that the text cannot know of stands below the card's size.
func adviseUnexplained(r outcome.Reading) string {
	numbers := full(r)
	if both := sum(r.Reserved, r.Free); both != nil && r.Total != nil && *both > *r.Total+2*outcome.Rounding {
		numbers += " (reserved and free memory even add up to " + both.InUnits() + ", more than the card)"
	}
	quota := "Most likely the job hit a quota below the card's size"
	if wanted := sum(cmp.Or(r.Reserved, r.Allocated), r.Tried); wanted != nil && *r.Tried > 2*outcome.Rounding {
		quota += " while growing from " + cmp.Or(r.Reserved, r.Allocated).InUnits() + " to " + wanted.InUnits()
	}
	retry := "If there is none, retry with no other process on the card"
	if r.MayExpand() {
		retry += " and without expandable_segments" + expandableFails
	}
	return join("The request failed although the card had room: "+numbers+".",
		quota+": check the scheduler's or container's limit (such as HAMi's), "+nvidiaShares+
			", and the memory fraction (some releases of PyTorch do not print it).",
		retry+".")
}

// exceedsCard reports whether the one request that failed is larger than the whole card.
func exceedsCard(r outcome.Reading) bool {
	return r.Tried != nil && r.Total != nil && *r.Tried > *r.Total
}

// adviseFull is for a card that this process alone has filled.
func adviseFull(r outcome.Reading) string {
	switch {
	case exceedsCard(r):
		return join("This one request is larger than the card: "+full(r)+".",
			"No allocator setting helps: check the shapes at the failing line, and use a smaller chunk or batch, a shorter input or a larger card.")
	case scattered(r) && !mayLeak(r) && !isHeldByPools(r):
		unused := outcome.UnusedPart(r).InUnits() + " is reserved but unused because of fragmentation" + together(r)
		return join("The card is full: "+full(r)+lastFree(r)+", and "+unused+".", suggestSetting(r), suggestRemedy(r))
	}
	return join("The card is full: "+full(r)+lastFree(r)+"."+held(r), suggestRemedy(r))
}

// lastFree explains a refusal of less than was free.
func lastFree(r outcome.Reading) string {
	if r.Free == nil || r.Tried == nil || *r.Free < *r.Tried {
		return ""
	}
	return " (the driver cannot hand out its last free memory)"
}

// scattered reports whether what PyTorch holds unused, with what is free beside it,
// would be enough in one piece.
func scattered(r outcome.Reading) bool {
	unused := outcome.UnusedPart(r)
	if unused == nil || r.Tried == nil || *unused < proto.MiB {
		return false
	}
	free := orZero(r.Free)
	if r.Kind == outcome.KindOOM && free >= *r.Tried { // the request missed by an unknown part of it
		free = max(0, *r.Tried-r.UnusableFree())
	}
	if r.Allowed != nil && r.Reserved != nil {
		free = min(free, max(0, *r.Allowed-*r.Reserved))
	}
	return *unused+free >= *r.Tried
}

// reuse is advice to use what is held already, where that would do.
func reuse(r outcome.Reading) string {
	if !scattered(r) || !r.MayExpand() || mayLeak(r) || isHeldByPools(r) {
		return ""
	}
	return "; " + outcome.UnusedPart(r).InUnits() + " is reserved but unused, which " + r.ExpandableSetting() +
		" alone may recover"
}

// together says that it takes the free memory as well.
func together(r outcome.Reading) string {
	if *outcome.UnusedPart(r) >= *r.Tried {
		return ""
	}
	return "; together with the free memory that would have been enough"
}

func join(sentences ...string) string { return strings.Join(sentences, " ") }

// full says what was asked for and what was there.
func full(r outcome.Reading) string {
	var parts []string
	if r.Tried != nil {
		parts = append(parts, r.Tried.InUnits()+" was requested")
	}
	switch {
	case r.Free != nil && r.Total != nil:
		parts = append(parts, r.Free.InUnits()+" of "+r.Total.InUnits()+" was free")
	case r.Free != nil:
		parts = append(parts, r.Free.InUnits()+" was free")
	}
	if r.Allowed != nil {
		parts = append(parts, r.Allowed.InUnits()+" was allowed")
	}
	return cmp.Or(strings.Join(parts, ", "), "no sizes are known")
}

// sized is the size that was asked for, in brackets.
func sized(r outcome.Reading) string {
	if r.Tried == nil {
		return ""
	}
	return " (" + r.Tried.InUnits() + " was requested)"
}

func held(r outcome.Reading) string {
	switch {
	case r.Reserved != nil && r.Allocated != nil:
		text := fmt.Sprintf(" PyTorch reserved %s, of which tensors use %s", r.Reserved.InUnits(), r.Allocated.InUnits())
		if r.Own != nil && *r.Own > *r.Reserved+outcome.MaxContext {
			text += fmt.Sprintf("; the process uses another %s outside PyTorch's allocator (CUDA context, other libraries)", (*r.Own - *r.Reserved).InUnits())
		}
		return text + "."
	case r.Allocated != nil:
		return fmt.Sprintf(" Tensors use %s.", r.Allocated.InUnits())
	}
	return ""
}

// advice is what the wording means, with the numbers of the text.
func advice(r outcome.Reading) string {
	numbers := ""
	if r.Tried != nil || r.Free != nil || r.Allowed != nil {
		numbers = " (" + full(r) + ")"
	}
	return strings.Replace(r.Says, "{}", numbers, 1)
}
