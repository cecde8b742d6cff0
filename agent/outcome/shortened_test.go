package outcome

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAMessageThatWasShortenedByHand(t *testing.T) {
	for rest, want := range map[string]struct{ total, free proto.Bytes }{
		" (GPU 0; 24.00 GiB total; 5.00 MiB free)":        {24 * proto.GiB, 5 * proto.MiB},
		" (24 GiB in total, 5 MiB free)":                  {24 * proto.GiB, 5 * proto.MiB},
		". GPU 1, total: 24 GiB, free: 5 MiB":             {24 * proto.GiB, 5 * proto.MiB},
		" (GPU 1; capacity 24 GiB)":                       {total: 24 * proto.GiB},
		" (GPU 0; 7.50 GiB reserved in total by PyTorch)": {},
		"": {},
	} {
		r := Read("CUDA out of memory.\nTried to allocate 2.25 GiB" + rest)
		if orZero(r.Total) != want.total || orZero(r.Free) != want.free {
			t.Errorf("%q: read %s, want %+v", rest, brief(r), want)
		}
		if advice := Advise(r); strings.Contains(advice, "PyTorch 2.3") {
			t.Errorf("%q: %s", rest, advice)
		}
	}
}

func TestAMessageThatPyTorchCutOff(t *testing.T) {
	r := Read("CUDA out of memory. Tried to allocate 2.25 GiB. GPU \x00\nsaved a checkpoint, 3.00 GiB total\n")
	if advice := Advise(r); r.Total != nil || !strings.Contains(advice, "PyTorch 2.3") {
		t.Errorf("read %s: %s", brief(r), advice)
	}
}

func TestTheNVMLAssertionMeansAFullSlice(t *testing.T) {
	const (
		inAllocator = ` INTERNAL ASSERT FAILED at "/pytorch/c10/cuda/CUDACachingAllocator.cpp":1016`
		wholeCard   = "| N/A 31C P0 77W / 400W | 9512MiB / 81920MiB | N/A Default |\n"
	)
	for text, isFull := range map[string]bool{
		"RuntimeError: NVML_SUCCESS == r" + inAllocator:                                        true,
		wholeCard + "RuntimeError: NVML_SUCCESS == r" + inAllocator:                            true,
		"RuntimeError: NVML_SUCCESS == DriverAPI::get()->nvmlInit_v2_()" + inAllocator:         false,
		"RuntimeError: NVML_SUCCESS == r INTERNAL ASSERT FAILED":                               true,
		`RuntimeError: NVML_SUCCESS == r INTERNAL ASSERT FAILED at "/c10/cuda/PeerToPeer.cpp"`: false,
		"RuntimeError: !handles_.at(i)" + inAllocator:                                          false,
	} {
		r := logOf(t, text).Reading
		if advice := Advise(r); r.Kind != KindMaybe || strings.Contains(advice, "MIG slice") != isFull {
			t.Errorf("%q is %s: %s", text, r.Kind, advice)
		}
	}
}

func TestTritonsPoolIsNotTheCard(t *testing.T) {
	r := Read("Failed to allocate CUDA memory with byte size 94371840 on GPU 0: " +
		"CNMEM_STATUS_OUT_OF_MEMORY, falling back to pinned system memory")
	if advice := Advise(r); orZero(r.Tried) != 90*proto.MiB || !strings.Contains(advice, "--cuda-memory-pool") {
		t.Errorf("read %s: %s", brief(r), advice)
	}
}
