package outcome

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// upgradedDriver is how CUDA and NVML fail after an upgrade has replaced the libraries of a running driver.
var upgradedDriver = wording{
	words: []string{
		"driver/libraryversionmismatch", "nvmlerror_librmversionmismatch", "nvml_error_lib_rm_version_mismatch",
		"doesnotmatchdsoversion", "nvrm:apimismatch", "unsupporteddisplaydriver/cudadrivercombination",
		"system_driver_mismatch", "systemdrivermismatch", "forwardcompatibilitywasattempted",
	},
	kind: KindEnvFault,
	says: "This is not a memory problem: NVIDIA's libraries and the loaded kernel module have different versions, " +
		"usually because the driver was upgraded while the node was running. Reboot the node, or stop all that " +
		"uses the GPU and reload the kernel module. In a container, also check that its image brings no driver.",
}

// oldDriver is how CUDA fails under a driver from before its own release.
var oldDriver = wording{
	words: []string{"driveronyoursystemistooold", "driverversionisinsufficient"},
	kind:  KindEnvFault,
	says: "This is not a memory problem: the driver is missing, or older than this build's CUDA needs. " +
		"Compare the CUDA version that nvidia-smi shows with torch.version.cuda, and upgrade the driver " +
		"or install a build of torch for that version.",
}

// refusedOption is the advice for an allocator setting that torch has refused, where its exact fault is not known.
const refusedOption = "This is not a memory problem: torch has refused an option in " + allocator.EnvConf +
	" or PYTORCH_ALLOC_CONF. Check the option's spelling and value, and that this release of torch has it. " +
	"The variable must hold only pairs like max_split_size_mb:128, separated by commas, and no quotes."

// readEnvFault explains the faults of a setting or a driver that have a remedy. kind is what the text's words say.
func readEnvFault(f folded, kind string) (Reading, bool) {
	if kind != KindEnvFault {
		return Reading{}, false
	}
	if f.has(badOptions...) {
		return Reading{Kind: KindEnvFault, says: refusedOption}, true
	}
	return readWording(f, []wording{upgradedDriver, oldDriver})
}

// equalsSign finds an allocator option that torch refused because it has an = in place of its colon.
var equalsSign = lazyregexp.New(`(?:cachingallocatoroption:|unrecognizedkey')([a-z_0-9]+)=` +
	`([0-9]+(?:\.[0-9]+)?|true|false|native|cudamallocasync)?`)

// readUnknownOption explains why torch has refused an option of its allocator.
func readUnknownOption(f folded) (Reading, bool) {
	if !f.has(badOptions...) {
		return Reading{}, false
	}
	match := equalsSign().FindStringSubmatch(f.compact)
	if match == nil || !slices.Contains(allocator.Keys(), match[1]) {
		return readWording(f, []wording{unknownExpandable})
	}
	capitals := strings.NewReplacer("true", "True", "false", "False", "cudamallocasync", "cudaMallocAsync")
	says := fmt.Sprintf("This is not a memory problem: torch wants a colon between an option and its value, not an =. "+
		"Write %s=%.40s:%s.", allocator.EnvConf, match[1], cmp.Or(capitals.Replace(match[2]), "VALUE"))
	return Reading{Kind: KindEnvFault, says: says}, true
}
