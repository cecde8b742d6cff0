package gpu

import (
	"cmp"
	"errors"
	"fmt"
)

// ErrNoDriver is returned when NVML cannot be loaded: no NVIDIA driver here.
var ErrNoDriver = errors.New("no NVIDIA driver found (libnvidia-ml.so.1): install the driver, or run this agent " +
	"on a GPU node; without a GPU, try a simulated agent (dev --agent sim, or agent --sim)")

// status is an nvmlReturn_t.
type status int32

const (
	statusOK               status = 0
	statusNotSupported     status = 3
	statusNoPermission     status = 4
	statusNotFound         status = 6
	statusInsufficientSize status = 7
	statusDriverNotLoaded  status = 9
	statusGPULost          status = 15
	statusResetRequired    status = 16
	statusDriverMismatch   status = 18
)

var explanations = map[status]string{
	statusNotSupported:    "not supported on this card",
	statusNoPermission:    "no permission: run the agent as a user that may read the card",
	statusGPULost:         "the card is lost (it fell off the bus): stop the agent and reset the card, or reboot this machine",
	statusDriverMismatch:  "the driver and its library are of different versions (an upgrade without a restart): reboot this machine",
	statusDriverNotLoaded: "the driver is not loaded: check nvidia-smi",
	statusResetRequired:   "the card requires a reset: stop the agent first, because it keeps the card open",
	statusNotFound:        "not found",
}

// explain says what an NVML status means and what to do about it.
func (s status) explain() string {
	return cmp.Or(explanations[s], fmt.Sprintf("NVML status %d: check nvidia-smi and dmesg", int32(s)))
}

// memoryInfo is nvmlMemory_t.
type memoryInfo struct{ total, free, used uint64 }

// memoryInfoV2 is nvmlMemory_v2_t. Only reserved is read: NVIDIA's headers disagree on
// whether used includes it.
type memoryInfoV2 struct {
	version                     uint32
	_                           uint32
	total, reserved, free, used uint64
}

// memoryVersion2 is nvmlMemory_v2: the struct's size, and its version in the top byte.
const memoryVersion2 = 40 | 2<<24

// utilizationInfo is nvmlUtilization_t, in percent.
type utilizationInfo struct{ gpu, memory uint32 }

// processList fills an array of nvmlProcessInfo_t. Its size depends on the driver, so it is read as 64-bit words: the
// lower half of the first is the pid, and the second is the used memory.
type processList func(card uintptr, count *uint32, words *uint64) status

// usedUnknown is what NVML writes where it cannot tell a process's memory.
const usedUnknown = ^uint64(0)

// nvml holds the few entry points that are used.
type nvml struct {
	initV2      func() status
	shutdown    func() status
	count       func(*uint32) status
	byIndex     func(uint32, *uintptr) status
	byUUID      func(string, *uintptr) status
	name        func(uintptr, *byte, uint32) status
	uuid        func(uintptr, *byte, uint32) status
	driver      func(*byte, uint32) status
	memory      func(uintptr, *memoryInfo) status
	computeProc processList
	optionalCalls
	// path is the library's file, whose name ends in the driver's version; empty if it is not known.
	path string
	// longProcessInfo says that nvmlProcessInfo_t has four words instead of three.
	longProcessInfo bool
}

// optionalCalls are nil where the library lacks them.
type optionalCalls struct {
	graphicsProc processList
	memoryV2     func(uintptr, *memoryInfoV2) status
	utilization  func(uintptr, *utilizationInfo) status
	computeMode  func(card uintptr, mode *uint32) status
	migMode      func(card uintptr, current, pending *uint32) status
}
