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
	UpgradedDriverAdvice = "NVIDIA's libraries and the loaded kernel module have different versions, " +
		"usually because the driver was upgraded while the node was running. Reboot the node, or stop all that " +
		"uses the GPU and reload the kernel module. In a container, also check that its image brings no driver."
	OldDriverAdvice = "the driver is too old for this build's CUDA, or missing. " +
		"If torch.version.cuda is higher than the CUDA version that nvidia-smi shows, upgrade the driver " +
		"or install a build of torch for an older CUDA. " + torchbuild.CardRule
	FailedNVMLAdvice = "NVML, the driver's management library, did not start. The usual cause is a driver that " +
		"was upgraded while the node was running: if nvidia-smi reports a version mismatch, reboot the node, " +
		"and otherwise check that the job's libnvidia-ml.so.1 belongs to the loaded driver."
)

// How NVML and CUDA fail after an upgrade has replaced the libraries of a running driver. CUDA often works where only
// NVML complains.
var (
	NVMLMismatchWords = []string{
		"driver/libraryversionmismatch", "nvmlerror_librmversionmismatch", "nvml_error_lib_rm_version_mismatch",
		"nvrm:apimismatch",
	}
	CUDAMismatchWords = []string{
		"doesnotmatchdsoversion", "unsupporteddisplaydriver/cudadrivercombination",
		"system_driver_mismatch", "systemdrivermismatch", "forwardcompatibilitywasattempted",
	}
)

var upgradedDriver = wording{
	words: slices.Concat(NVMLMismatchWords, CUDAMismatchWords),
	kind:  KindEnvFault,
	says:  notMemory + UpgradedDriverAdvice + mayFallBack,
}

// OldDriverWords are how CUDA fails under a driver from before its own release.
var OldDriverWords = []string{"driveronyoursystemistooold", "driverversionisinsufficient"}

var oldDriver = wording{
	words: OldDriverWords,
	kind:  KindEnvFault,
	says:  notMemory + OldDriverAdvice + mayFallBack,
}

// failedNVML is how torch fails where it needs NVML, as for expandable segments, and cannot start it.
var failedNVML = wording{
	words: []string{"nvmlinit_v2_()internalassertfailed", "nvmlinit_v2_internalassertfailed"},
	kind:  KindEnvFault,
	says:  notMemory + FailedNVMLAdvice,
}

// readEnvFault explains the faults of a setting or a driver that have a remedy. kind is what the text's words say.
func readEnvFault(f Folded, kind string) (Reading, bool) {
	if kind != KindEnvFault {
		return Reading{}, false
	}
	if f.Has(badOptions...) {
		return Reading{Kind: KindEnvFault, Says: notMemory + refusedOption}, true
	}
	return ReadWording(f, []wording{upgradedDriver, oldDriver, failedNVML})
}
