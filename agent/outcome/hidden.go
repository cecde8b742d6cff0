package outcome

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// An out-of-memory error loses its text when it crosses the C interface of AOTInductor or of
// a custom operator, and when PyTorch fails to describe it. This file finds such errors.

var (
	failedCall = lazyregexp.New(`(aoti_torch_[a-z0-9_]+|torch_call_dispatcher|torch_parallel_for|[a-z]_func_|aotinductor[a-z]+)\(.{0,600}?\)apicallfailed`)
	// allocatesNothing are the shims that only read or free a tensor.
	allocatesNothing = lazyregexp.New(`^aoti_torch_(?:get_|item_|check|delete_)`)
	// asyncRefusal is all that newer versions of the cudaMallocAsync backend say.
	asyncRefusal = lazyregexp.New(`Allocation on device(?: [0-9]+)?[\s"'.,)]*(?:$|This error means)`)
)

// failedInCompiledCode reports whether compiled code failed without giving a reason.
func failedInCompiledCode(f Folded) bool {
	if !f.Has("apicallfailed") || f.Has("unmatcheddim", "unmatcheddtype", "unmatchedstride", "dimvalueistoo") {
		return false
	}
	m := failedCall().FindStringSubmatch(f.Compact)
	return m != nil && !allocatesNothing().MatchString(m[1]) && !strings.Contains(m[0], "device_type_cpu")
}

// nvmlAssertion is a failed NVML call in the allocator, or one whose file name was cut off. The allocator
// calls NVML only to list the card's processes in its out-of-memory message (reportProcessMemoryInfo).
var nvmlAssertion = lazyregexp.New(`nvml_success==.{0,120}internalassertfailed` +
	`(?:at.{0,200}cudacachingallocator|(?:at)?$|[^a]|a[^t])`)

func failedToListProcesses(f Folded) bool {
	return f.Has("nvml_success==") && nvmlAssertion().MatchString(f.Compact)
}

// isNVMLBroken reports whether NVML fails as a whole. Under MIG it starts, and only refuses to list the processes.
func isNVMLBroken(f Folded) bool {
	return f.Has("nvmlinit", "can'tinitializenvml", "failedtoinitializenvml") || f.Has(upgradedDriver.words...)
}

func refusedByAsyncBackend(f Folded) bool {
	if !f.Has("allocationondevice") {
		return false
	}
	return slices.ContainsFunc(f.lines, asyncRefusal().MatchString) ||
		f.lines == nil && strings.HasSuffix(f.Compact, "allocationondevice")
}

const (
	// LeastContext is less than any CUDA context takes.
	LeastContext = 100 * proto.MiB
)
