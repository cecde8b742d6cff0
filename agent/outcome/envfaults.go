package outcome

import (
	"slices"

	"github.com/oomfleet/oomfleet/agent/internal/torchbuild"
)

const (
	notMemory   = "This is not a memory problem: "
	mayFallBack = " Until then, a script may fall back to the CPU, and run out of host RAM there."
)

// What is wrong with a driver, and what to do. Each follows a colon.
const (
	upgradedDriverAdvice = "NVIDIA's libraries and the loaded kernel module have different versions, " +
		"usually because the driver was upgraded while the node was running. Reboot the node, or stop all that " +
		"uses the GPU and reload the kernel module. In a container, also check that its image brings no driver."
	oldDriverAdvice = "the driver is too old for this build's CUDA, or missing. " +
		"If torch.version.cuda is higher than the CUDA version that nvidia-smi shows, upgrade the driver " +
		"or install a build of torch for an older CUDA. " + torchbuild.CardRule
	failedNVMLAdvice = "NVML, the driver's management library, did not start. The usual cause is a driver that " +
		"was upgraded while the node was running: if nvidia-smi reports a version mismatch, reboot the node, " +
		"and otherwise check that the job's libnvidia-ml.so.1 belongs to the loaded driver."
)

// How NVML and CUDA fail after an upgrade has replaced the libraries of a running driver. CUDA often works where only
// NVML complains.
var (
	nvmlMismatchWords = []string{
		"driver/libraryversionmismatch", "nvmlerror_librmversionmismatch", "nvml_error_lib_rm_version_mismatch",
		"nvrm:apimismatch",
	}
	cudaMismatchWords = []string{
		"doesnotmatchdsoversion", "unsupporteddisplaydriver/cudadrivercombination",
		"system_driver_mismatch", "systemdrivermismatch", "forwardcompatibilitywasattempted",
	}
)

var upgradedDriver = wording{
	words: slices.Concat(nvmlMismatchWords, cudaMismatchWords),
	kind:  KindEnvFault,
	says:  notMemory + upgradedDriverAdvice + mayFallBack,
}

// oldDriver is how CUDA fails under a driver from before its own release.
var oldDriver = wording{
	words: []string{"driveronyoursystemistooold", "driverversionisinsufficient"},
	kind:  KindEnvFault,
	says:  notMemory + oldDriverAdvice + mayFallBack,
}

// failedNVML is how torch fails where it needs NVML, as for expandable segments, and cannot start it.
var failedNVML = wording{
	words: []string{"nvmlinit_v2_()internalassertfailed", "nvmlinit_v2_internalassertfailed"},
	kind:  KindEnvFault,
	says:  notMemory + failedNVMLAdvice,
}

// readEnvFault explains the faults of a setting or a driver that have a remedy. kind is what the text's words say.
func readEnvFault(f folded, kind string) (Reading, bool) {
	if kind != KindEnvFault {
		return Reading{}, false
	}
	if f.has(badOptions...) {
		return Reading{Kind: KindEnvFault, says: notMemory + refusedOption}, true
	}
	return readWording(f, []wording{upgradedDriver, oldDriver, failedNVML})
}
