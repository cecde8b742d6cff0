package joblog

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
		refused + "cudart",
		refused + `"max_split_size_mb`,
		refused + "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb",
		"RuntimeError: Expected a single True/False argument for expandable_segments",
		"RuntimeError: CachingAllocator option max_split_size_mb too small, must be > 20",
	} {
		checkAdvice(t, text, text, "refused an option in PYTORCH_CUDA_ALLOC_CONF", "!dmesg", "!wants a colon")
	}
}

func TestAMisspelledOptionIsCorrected(t *testing.T) {
	const refused = "RuntimeError: Unrecognized CachingAllocator option: "
	for text, want := range map[string]string{
		refused + "max_split_size\nsrun: error: task 0: Exited":                "Did you mean max_split_size_mb?",
		refused + "max-split-size-mb":                                          "Did you mean max_split_size_mb?",
		refused + "max_split_size=128":                                         "max_split_size_mb:128",
		refused + "Expandable_Segments":                                        "Did you mean expandable_segments?",
		refused + "expandable_segmentss":                                       "Did you mean expandable_segments?",
		refused + "garbage_collect_threshold":                                  "mean garbage_collection_threshold?",
		"Unrecognized key 'expandable_segment' in CUDA allocator config.":      "Did you mean expandable_segments?",
		"Unrecognized key 'max_splitsize_mb' in Accelerator allocator config.": "Did you mean max_split_size_mb?",
		refused + "expandable_segments_reserve":                                "this release of torch lacks",
		"Unrecognized key 'throw_on_cudamalloc_oom' in CUDA allocator config":  "this release of torch lacks",
	} {
		checkAdvice(t, text, text, want, "!torch 2.1")
	}
}

func TestABrokenNVMLIsNotBlamedOnMIG(t *testing.T) {
	const (
		atStart     = "RuntimeError: NVML_SUCCESS == DriverAPI::get()->nvmlInit_v2_() INTERNAL ASSERT FAILED at "
		atLaterCall = "RuntimeError: NVML_SUCCESS == r INTERNAL ASSERT FAILED at "
		allocator   = `"/pytorch/c10/cuda/CUDACachingAllocator.cpp":1016`
		mismatch    = "Failed to initialize NVML: Driver/library version mismatch\n"
	)
	for text, want := range map[string]string{
		atStart + allocator:                                     "probably ran out of memory",
		mismatch + atLaterCall + allocator:                      "probably ran out of memory",
		atStart + `"/pytorch/c10/cuda/PeerToPeerAccess.cpp":83`: "not a memory problem",
	} {
		checkAdvice(t, text, text, want, "reboot the node", "!MIG")
	}
}
