package joblog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// adviseLog returns the advice for a log.
func adviseLog(t *testing.T, text string) string {
	t.Helper()
	log, err := ReadLog(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return Advise(log.Reading)
}

// checkAdvice looks for parts in the advice for a log. A part that begins with "!" must be absent.
func checkAdvice(t *testing.T, name, text string, parts ...string) {
	t.Helper()
	advice := adviseLog(t, text)
	for _, part := range parts {
		words, isUnwanted := strings.CutPrefix(part, "!")
		if strings.Contains(advice, words) == isUnwanted {
			t.Errorf("%s: want %q, but the advice is: %s", name, part, advice)
		}
	}
}

// The same fragmented card, in the words of each release.
const (
	oldStart = "CUDA out of memory. Tried to allocate 3.00 GiB (GPU 0; 16.00 GiB total capacity; " +
		"8.00 GiB already allocated; 2.00 GiB free; "
	torch13  = "RuntimeError: " + oldStart + "5.00 GiB cached)\n"
	torch19  = "RuntimeError: " + oldStart + "13.00 GiB reserved in total by PyTorch)\n"
	oldHint  = " If reserved memory is >> allocated memory try setting max_split_size_mb to avoid fragmentation.\n"
	torch110 = "RuntimeError: " + oldStart + "13.00 GiB reserved in total by PyTorch)" + oldHint
	torch20  = "torch.cuda.OutOfMemoryError: " + oldStart + "13.00 GiB reserved in total by PyTorch)" + oldHint
	torch22  = "torch.cuda.OutOfMemoryError: CUDA out of memory. Tried to allocate 3.00 GiB. GPU 0 has a total " +
		"capacity of 16.00 GiB of which 2.00 GiB is free. Of the allocated memory 8.00 GiB is allocated by PyTorch, " +
		"and 5.00 GiB is reserved by PyTorch but unallocated.\n"
)

func tracebackThrough(file, code string) string {
	return fmt.Sprintf("Traceback (most recent call last):\n  File \"%s\", line 7, in run\n    %s\n", file, code)
}

func TestAdviceSuitsTheReleaseOfTheMessage(t *testing.T) {
	const expandable = "expandable_segments"
	torch21 := strings.Replace(torch22, "capacity", "capacty", 1)
	on := func(device, text string) string { return strings.Replace(text, "CUDA", device, 1) }
	capped := strings.Replace(torch20, "free; ", "free; 14.00 GiB allowed; ", 1)
	withRoom := strings.Replace(torch20, "3.00 GiB (", "20.00 MiB (", 1)
	optimizer := tracebackThrough("torch/optim/adam.py", "denom = exp_avg_sq.sqrt()")
	training := tracebackThrough("train.py", "loss.backward()")
	loading := tracebackThrough("run.py", "model.load_state_dict(state)")
	windows := tracebackThrough(`C:\Users\me\run.py`, "y = model(x)")
	for name, c := range map[string][]string{
		"1.3":                {torch13, "!" + expandable, "!max_split_size_mb", "upgrade"},
		"1.4 to 2.0":         {torch19, "!" + expandable, "max_split_size_mb:128 (torch 1.10 or later)"},
		"1.9 by its log":     {"PyTorch version: 1.9.0+cu111\n" + torch19, "!max_split_size_mb", "upgrade"},
		"1.12 by its log":    {"torch.__version__ = 1.12.1\n" + torch19, "max_split_size_mb:128"},
		"a requirement":      {"needs torch version >= 1.9\n" + torch19, "max_split_size_mb:128"},
		"a wrong version":    {"PyTorch version: 1.9.0\n" + torch22, expandable + ":True before"},
		"1.10":               {torch110, "!" + expandable, "max_split_size_mb:128, or upgrade"},
		"2.0":                {torch20, "!" + expandable, "max_split_size_mb:128, or upgrade", "torch 2.1"},
		"2.0 at its cap":     {capped, "!" + expandable, "cap of 14.00 GiB"},
		"2.0 with room":      {withRoom, "!" + expandable, "had room"},
		"2.1":                {torch21, expandable + ":True before"},
		"2.2":                {torch22, expandable + ":True before"},
		"Windows":            {windows + torch22, "!" + expandable, "max_split_size_mb:128"},
		"ROCm 2.1":           {on("HIP", torch21), "!" + expandable, "PYTORCH_HIP_ALLOC_CONF=max_split_size_mb"},
		"ROCm":               {on("HIP", torch22), expandable + ":True (torch 2.12 or later)", "max_split_size_mb"},
		"Intel":              {on("XPU", torch22), expandable + ":True (torch 2.10 or later)", "!max_split_size_mb"},
		"Intel's extension":  {on("XPU", torch19), "!" + expandable, "!max_split_size_mb"},
		"Huawei":             {strings.Replace(on("NPU", torch110), "GPU", "NPU", 1), expandable + ":True before"},
		"optimizer in 1.3":   {optimizer + torch13, "!fused", "!FSDP"},
		"optimizer in 2.0":   {optimizer + torch20, "foreach=False (torch 2.0 or later)", "FSDP."},
		"optimizer in 2.2":   {optimizer + torch22, "foreach=False, "},
		"training in 1.9":    {training + torch19, "mixed precision", "!torch.autocast"},
		"training in 1.10":   {training + torch110, "torch.autocast"},
		"loading in 2.0":     {loading + torch20, "on the CPU", "!memory-mapped"},
		"the option refused": {"RuntimeError: Unrecognized CachingAllocator option: " + expandable, "torch 2.1"},
	} {
		checkAdvice(t, name, c[0], c[1:]...)
	}
	if !outcome.Read(torch20).IsTooOldToMeasure() || outcome.Read(torch21).IsTooOldToMeasure() {
		t.Error("measure needs torch 2.1")
	}
}

func TestNoOldSampleIsToldToExpand(t *testing.T) {
	for _, s := range samples(t) {
		isOld := strings.Contains(s.Text, "(GPU ") && strings.Contains(s.Text, "total capacity;")
		if advice := Advise(outcome.Read(s.Text)); isOld && strings.Contains(advice, "expandable_segments") {
			t.Errorf("%s: %s", s.ID, advice)
		}
	}
}
