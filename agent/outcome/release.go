package outcome

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// The wording of PyTorch's error shows which releases can have written it. Advice leaves out what none of them has,
// and names the release that it needs where only some have it.

// Release is a version of PyTorch, as 100 times the major number plus the minor one.
type Release int

func (r Release) String() string { return fmt.Sprintf("%d.%d", r/100, r%100) }

// The first releases with what advice can name.
const (
	SinceMaxSplitSize Release = 110
	SinceAutocast     Release = 110 // as torch.autocast
	SinceFSDP         Release = 111
	SinceFusedAdamW   Release = 200 // which also made foreach the default
	SinceMemoryMap    Release = 201
	sinceMeasure      Release = 201
	SinceExpandable   Release = 201
	// Other GPUs got expandable segments later (pytorch/pytorch#166292, pytorch/pytorch#177974).
	sinceExpandableOnIntel Release = 210
	sinceExpandableOnAMD   Release = 212
)

// releases is a range of versions. An end that is not known is 0.
type releases struct{ oldest, newest Release }

// SurelyHave reports whether all the releases have a feature.
func (r releases) SurelyHave(since Release) bool { return r.oldest >= since }

// MayHave reports whether any of them has it.
func (r releases) MayHave(since Release) bool { return r.newest == 0 || r.newest >= since }

// Condition returns the words that must follow the name of a feature, or "" if all the releases have it.
func (r releases) Condition(since Release) string {
	if r.SurelyHave(since) {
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

// EndAt leaves out the releases after one that the log states, unless the error's wording contradicts it. The lower
// end stays, so that advice still names what it needs if the log is wrong.
func (r releases) EndAt(stated Release) releases {
	if stated > 0 && stated >= r.oldest && r.MayHave(stated) {
		r.newest = stated
	}
	return r
}

// windowsPath is a file of a traceback on Windows.
var windowsPath = lazyregexp.New(`file"[a-z]:|\\site-packages`)

// MayExpand reports whether expandable segments may work where the error happened. Builds for Windows, like those for
// ROCm, long had none, and only warn when they are asked for.
func (r Reading) MayExpand() bool {
	return !r.NoExpandable && !r.IsOnWindows && r.Torch.MayHave(r.FirstExpandable())
}

// FirstExpandable returns the first release with expandable segments for the text's GPU.
func (r Reading) FirstExpandable() Release {
	switch r.Vendor {
	case AMD:
		return sinceExpandableOnAMD
	case Intel:
		return sinceExpandableOnIntel
	case Huawei:
		return 0 // they come with torch_npu
	}
	return SinceExpandable
}

// ExpandableSetting returns the variable that turns them on, with the release that it needs.
func (r Reading) ExpandableSetting() string {
	return "PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True" + r.Torch.Condition(r.FirstExpandable())
}

// IsTooOldToMeasure reports whether the error is from a torch that fleetctl measure cannot record.
func (r Reading) IsTooOldToMeasure() bool { return !r.Torch.MayHave(sinceMeasure) }
