package joblog

import (
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// The wording of PyTorch's error shows which releases can have written it. Advice leaves out what none of them has,
// and names the release that it needs where only some have it.

// statedVersion is how collect_env and many scripts print the version.
var statedVersion = lazyregexp.New(`(?i)\b(?:py)?torch[ ._]*version_*\W{1,3}([12])\.([0-9]{1,2})\b`)

// findStatedRelease returns the release that a line of a log says is in use, or 0.
func findStatedRelease(line string) outcome.Release {
	if !hasAny(line, []string{"orch version", "orch Version", "orch_version", "orch.__version__"}) {
		return 0
	}
	found := statedVersion().FindStringSubmatch(line)
	if found == nil || strings.ContainsAny(found[0], "<>") {
		return 0
	}
	major, _ := strconv.Atoi(found[1])
	minor, _ := strconv.Atoi(found[2])
	return outcome.Release(100*major + minor)
}

// suggestSetting returns a sentence on the allocator's setting against fragmentation.
func suggestSetting(r outcome.Reading) string {
	splitSetting := "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128" + r.Torch.Condition(outcome.SinceMaxSplitSize)
	needs := "Expandable segments need torch " + r.FirstExpandable().String()
	switch {
	case r.Vendor == outcome.Intel && r.MayExpand():
		return "Try " + r.ExpandableSetting() + " before you change the job."
	case r.Vendor == outcome.Intel, !r.Torch.MayHave(outcome.SinceMaxSplitSize):
		return needs + ", and this release has no other setting against fragmentation, so upgrade if you can."
	case !r.Torch.MayHave(outcome.SinceExpandable):
		return needs + ", and this message is from an older release, so try " + splitSetting + ", or upgrade."
	case r.NoExpandable:
		return "This platform has no expandable segments, so try PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128 alone."
	case r.IsOnWindows:
		return "Most builds for Windows have no expandable segments, so try " + splitSetting + " alone."
	case !r.MayExpand():
		return needs + " on this GPU, so try " + splitSetting + " alone."
	case r.Vendor == outcome.AMD:
		return "With ROCm 7, try " + r.ExpandableSetting() + "; otherwise try max_split_size_mb:128 in its place."
	}
	return "Try " + r.ExpandableSetting() + " before you change the job, but not with max_split_size_mb: " +
		"together they can reserve all the memory that the job may have."
}

// suggestForLoading returns the remedy for an error while the weights were loaded.
func suggestForLoading(r outcome.Reading) string {
	how := ""
	if r.Torch.SurelyHave(outcome.SinceMemoryMap) {
		how = " (memory-mapped)"
	}
	return "It failed while the model was loading, so a smaller batch will not help: " +
		"load the weights on the CPU" + how +
		", convert them to 16 bits there and then move them, or reserve enough for that peak."
}

// suggestForOptimizer returns the remedy for an error in an optimizer's step.
func suggestForOptimizer(r outcome.Reading) string {
	text := "It failed in the optimizer, whose memory does not depend on the batch: try "
	if r.Torch.MayHave(outcome.SinceFusedAdamW) {
		text += "fused=True or foreach=False" + r.Torch.Condition(outcome.SinceFusedAdamW) + ", "
	}
	if !r.Torch.MayHave(outcome.SinceFSDP) {
		return text + "an optimizer with less state, such as SGD, or fewer trained parameters."
	}
	return text + "an 8-bit optimizer, fewer trained parameters (LoRA) or sharding with FSDP" +
		r.Torch.Condition(outcome.SinceFSDP) + "."
}

// suggestForTraining returns the remedy for an error in a training loop.
func suggestForTraining(r outcome.Reading) string {
	how := ""
	if r.Torch.SurelyHave(outcome.SinceAutocast) {
		how = " (torch.autocast)"
	}
	return "To train in less memory, use a smaller batch with gradient accumulation, gradient checkpointing, " +
		"or mixed precision" + how + "."
}
