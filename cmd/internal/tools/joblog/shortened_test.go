package joblog

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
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
		r := outcome.Read("CUDA out of memory.\nTried to allocate 2.25 GiB" + rest)
		if orZero(r.Total) != want.total || orZero(r.Free) != want.free {
			t.Errorf("%q: read %s, want %+v", rest, brief(r), want)
		}
		if advice := Advise(r); strings.Contains(advice, "PyTorch 2.3") {
			t.Errorf("%q: %s", rest, advice)
		}
	}
}

func TestAMessageThatPyTorchCutOff(t *testing.T) {
	r := outcome.Read("CUDA out of memory. Tried to allocate 2.25 GiB. GPU \x00\nsaved a checkpoint, 3.00 GiB total\n")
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
		if advice := Advise(r); r.Kind != outcome.KindMaybe || strings.Contains(advice, "MIG slice") != isFull {
			t.Errorf("%q is %s: %s", text, r.Kind, advice)
		}
	}
}

func TestTritonsPoolIsNotTheCard(t *testing.T) {
	r := outcome.Read("Failed to allocate CUDA memory with byte size 94371840 on GPU 0: " +
		"CNMEM_STATUS_OUT_OF_MEMORY, falling back to pinned system memory")
	if advice := Advise(r); orZero(r.Tried) != 90*proto.MiB || !strings.Contains(advice, "--cuda-memory-pool") {
		t.Errorf("read %s: %s", brief(r), advice)
	}
}

// Loggers cut long lines. What is left may be too little for a verdict, but must not blame other processes anew.
func TestACutMessageBlamesOthersOnlyIfTheWholeOneDoes(t *testing.T) {
	const (
		start = "CUDA out of memory. Tried to allocate 812.00 MiB. " +
			"GPU 0 has a total capacity of 39.38 GiB of which 305.38 MiB is free. "
		inContainer = "Process 51877 has 39.07 GiB memory in use. "
		tensors     = "Of the allocated memory 37.91 GiB is allocated by PyTorch, " +
			"and 655.10 MiB is reserved by PyTorch but unallocated."
		cache = "Of the allocated memory 9.50 GiB is allocated by PyTorch, " +
			"and 29.00 GiB is reserved by PyTorch but unallocated."
	)
	texts := []string{
		start + inContainer + tensors,
		start + inContainer + cache,
		start + inContainer + "39.00 GiB allowed; " + tensors,
		start + inContainer + "39.00 GiB allowed; " + cache,
		start + "Process 7 has 200.00 MiB memory in use. Process 8 has 38.87 GiB memory in use. " + tensors,
		start + cache,
		"CUDA out of memory. Tried to allocate 2.00 GiB (GPU 0; 23.69 GiB total capacity; " +
			"6.10 GiB already allocated; 1.02 GiB free; 21.50 GiB reserved in total by PyTorch)",
	}
	for _, s := range samples(t) {
		texts = append(texts, s.Text[:min(len(s.Text), 600)])
	}
	blamesOthers := func(kind string) bool { return kind == outcome.KindOtherTenant || kind == outcome.KindUnaccounted }
	for _, text := range texts {
		if blamesOthers(outcome.Read(text).Kind) {
			continue
		}
		for end := range text {
			if r := outcome.Read(text[:end]); blamesOthers(r.Kind) {
				t.Errorf("%q is %s", text[:end], r.Kind)
				break
			}
		}
	}
}

func TestACutMessageStillShowsWhoFilledTheCard(t *testing.T) {
	const start = "CUDA out of memory. Tried to allocate 812.00 MiB. " +
		"GPU 0 has a total capacity of 39.38 GiB of which 305.38 MiB is free. "
	for _, c := range []struct{ processes, allocated, kind string }{
		{"Process 51877 has 39.07 GiB memory in use. ", "37.91", outcome.KindOOM},
		{"Process 51877 has 39.07 GiB memory in use. ", "9.50", outcome.KindOOM},
		{"Process 7 has 30.00 GiB memory in use. Process 8 has 9.07 GiB memory in use. ", "8.10",
			outcome.KindOtherTenant},
		{"Process 7 has 9.00 GiB memory in use. ", "29.00", outcome.KindOtherTenant},
		{"", "9.50", outcome.KindTruncated},
	} {
		text := start + c.processes + "Of the allocated memory " + c.allocated + " GiB is allocated by PyTorch, and 6"
		if r := outcome.Read(text); r.Kind != c.kind {
			t.Errorf("%q is %s, want %s", text, r.Kind, c.kind)
		}
	}
}
