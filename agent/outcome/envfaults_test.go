package outcome

import "testing"

func TestAFaultOfTheDriverOrASettingGetsItsRemedy(t *testing.T) {
	const refused = "RuntimeError: Unrecognized CachingAllocator option: "
	tests := map[string]string{
		refused + "max_split_size_mb=256":                                                 "max_split_size_mb:256",
		refused + "expandable_segments=True":                                              "expandable_segments:True",
		"Unrecognized key 'garbage_collection_threshold=0.6' in CUDA allocator config.":   "threshold:0.6",
		"Failed to initialize NVML: Driver/library version mismatch":                      "Reboot the node",
		"pynvml.NVMLError_LibRmVersionMismatch: RM has detected an NVML/RM version":       "Reboot the node",
		"Error 803: system has unsupported display driver / cuda driver combination":      "Reboot the node",
		"Error 804: forward compatibility was attempted on non supported HW":              "Reboot the node",
		"RuntimeError: The NVIDIA driver on your system is too old (found version 12090)": "upgrade the driver",
	}
	for text, remedy := range tests {
		checkAdvice(t, text, text, remedy, "!dmesg", "!torch 2.1")
	}
}

func TestEveryRefusedOptionPointsToTheVariable(t *testing.T) {
	const refused = "RuntimeError: Unrecognized CachingAllocator option: "
	for _, text := range []string{
		refused + "max_split_size",
		refused + "max_split_size=128",
		refused + `"max_split_size_mb`,
		refused + "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb",
		"ValueError: Unrecognized key 'expandable_segment' in CUDA allocator config.",
		"RuntimeError: Expected a single True/False argument for expandable_segments",
		"RuntimeError: CachingAllocator option max_split_size_mb too small, must be > 20",
	} {
		checkAdvice(t, text, text, "refused an option in PYTORCH_CUDA_ALLOC_CONF", "!dmesg", "!wants a colon")
	}
}
