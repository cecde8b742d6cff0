package outcome

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// The wording of PyTorch's error shows which releases can have written it. Advice leaves out what none of them has,
// and names the release that it needs where only some have it.

// release is a version of PyTorch, as 100 times the major number plus the minor one.
type release int

func (r release) String() string { return fmt.Sprintf("%d.%d", r/100, r%100) }

// The first releases with what advice can name.
const (
	sinceMaxSplitSize release = 110
	sinceAutocast     release = 110 // as torch.autocast
	sinceFSDP         release = 111
	sinceFusedAdamW   release = 200 // which also made foreach the default
	sinceMemoryMap    release = 201
	sinceMeasure      release = 201
	sinceExpandable   release = 201
	// Other GPUs got expandable segments later (pytorch/pytorch#166292, pytorch/pytorch#177974).
	sinceExpandableOnIntel release = 210
	sinceExpandableOnAMD   release = 212
)

// releases is a range of versions. An end that is not known is 0.
type releases struct{ oldest, newest release }

func (r releases) surelyHave(since release) bool { return r.oldest >= since }

func (r releases) mayHave(since release) bool { return r.newest == 0 || r.newest >= since }

// condition returns the words that must follow the name of a feature, or "" if all the releases have it.
func (r releases) condition(since release) string {
	if r.surelyHave(since) {
		return ""
	}
	return " (torch " + since.String() + " or later)"
}

// oldForm is "(GPU 0; 15.77 GiB total capacity", or the beginning of it. torch_npu still writes "(NPU 0; ".
var oldForm = lazyregexp.New(`\(gpu[0-9]+;(?:` + sizeText + `totalcapac|[0-9.]*[a-z]{0,14}(?:\.\.\.|…|$))`)

// findReleases returns the releases whose allocator writes a sentence. before is the text that leads to it.
func findReleases(before, text string) releases {
	text = text[:min(len(text), 4*afterWords)]
	hasErrorClass := strings.Contains(before[max(0, len(before)-window):], "outofmemoryerror:")
	switch isOld := oldForm().MatchString(text); {
	case isOld && hasErrorClass:
		return releases{113, 200}
	case isOld && strings.Contains(text, "allocatedmemorytrysettingmax_split_size_mb"):
		return releases{110, 200}
	case isOld && strings.Contains(text, "cached)"):
		return releases{100, 103}
	case isOld: // the end of the sentence may have been cut off
		return releases{100, 200}
	case strings.Contains(text, "totalcapactyof"):
		return releases{201, 201}
	case strings.Contains(text, "totalcapacityof"), cutAtDevice().MatchString(text):
		return releases{oldest: 202}
	}
	return releases{}
}

// statedVersion is how collect_env and many scripts print the version.
var statedVersion = lazyregexp.New(`(?i)\b(?:py)?torch[ ._]*version_*\W{1,3}([12])\.([0-9]{1,2})\b`)

// findStatedRelease returns the release that a line of a log says is in use, or 0.
func findStatedRelease(line string) release {
	if !hasAny(line, []string{"orch version", "orch Version", "orch_version", "orch.__version__"}) {
		return 0
	}
	found := statedVersion().FindStringSubmatch(line)
	if found == nil || strings.ContainsAny(found[0], "<>") {
		return 0
	}
	major, _ := strconv.Atoi(found[1])
	minor, _ := strconv.Atoi(found[2])
	return release(100*major + minor)
}

// endAt leaves out the releases after one that the log states, unless the error's wording contradicts it. The lower
// end stays, so that advice still names what it needs if the log is wrong.
func (r releases) endAt(stated release) releases {
	if stated > 0 && stated >= r.oldest && r.mayHave(stated) {
		r.newest = stated
	}
	return r
}

// windowsPath is a file of a traceback on Windows.
var windowsPath = lazyregexp.New(`file"[a-z]:|\\site-packages`)

// mayExpand reports whether expandable segments may work where the error happened. Builds for Windows, like those for
// ROCm, long had none, and only warn when they are asked for.
func (r Reading) mayExpand() bool {
	return !r.noExpandable && !r.isOnWindows && r.torch.mayHave(r.firstExpandable())
}

func (r Reading) firstExpandable() release {
	switch r.vendor {
	case amd:
		return sinceExpandableOnAMD
	case intel:
		return sinceExpandableOnIntel
	case huawei:
		return 0 // they come with torch_npu
	}
	return sinceExpandable
}

func (r Reading) expandableSetting() string {
	return "PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True" + r.torch.condition(r.firstExpandable())
}

// suggestSetting returns a sentence on the allocator's setting against fragmentation.
func (r Reading) suggestSetting() string {
	splitSetting := "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128" + r.torch.condition(sinceMaxSplitSize)
	needs := "Expandable segments need torch " + r.firstExpandable().String()
	switch {
	case r.vendor == intel && r.mayExpand():
		return "Try " + r.expandableSetting() + " before you change the job."
	case r.vendor == intel, !r.torch.mayHave(sinceMaxSplitSize):
		return needs + ", and this release has no other setting against fragmentation, so upgrade if you can."
	case !r.torch.mayHave(sinceExpandable):
		return needs + ", and this message is from an older release, so try " + splitSetting + ", or upgrade."
	case r.noExpandable:
		return "This platform has no expandable segments, so try PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:128 alone."
	case r.isOnWindows:
		return "Most builds for Windows have no expandable segments, so try " + splitSetting + " alone."
	case !r.mayExpand():
		return needs + " on this GPU, so try " + splitSetting + " alone."
	case r.vendor == amd:
		return "With ROCm 7, try " + r.expandableSetting() + "; otherwise try max_split_size_mb:128 in its place."
	}
	return "Try " + r.expandableSetting() + " before you change the job, but not with max_split_size_mb: " +
		"together they can reserve all the memory that the job may have."
}

// suggestForLoading returns the remedy for an error while the weights were loaded.
func (r Reading) suggestForLoading() string {
	how := ""
	if r.torch.surelyHave(sinceMemoryMap) {
		how = " (memory-mapped)"
	}
	return "It failed while the model was loading, so a smaller batch will not help: " +
		"load the weights on the CPU" + how +
		", convert them to 16 bits there and then move them, or reserve enough for that peak."
}

// suggestForOptimizer returns the remedy for an error in an optimizer's step.
func (r Reading) suggestForOptimizer() string {
	text := "It failed in the optimizer, whose memory does not depend on the batch: try "
	if r.torch.mayHave(sinceFusedAdamW) {
		text += "fused=True or foreach=False" + r.torch.condition(sinceFusedAdamW) + ", "
	}
	if !r.torch.mayHave(sinceFSDP) {
		return text + "an optimizer with less state, such as SGD, or fewer trained parameters."
	}
	return text + "an 8-bit optimizer, fewer trained parameters (LoRA) or sharding with FSDP" +
		r.torch.condition(sinceFSDP) + "."
}

// suggestForTraining returns the remedy for an error in a training loop.
func (r Reading) suggestForTraining() string {
	how := ""
	if r.torch.surelyHave(sinceAutocast) {
		how = " (torch.autocast)"
	}
	return "To train in less memory, use a smaller batch with gradient accumulation, gradient checkpointing, " +
		"or mixed precision" + how + "."
}

// IsTooOldToMeasure reports whether the error is from a torch that fleetctl measure cannot record.
func (r Reading) IsTooOldToMeasure() bool { return !r.torch.mayHave(sinceMeasure) }
