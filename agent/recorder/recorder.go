// Package recorder owns the recording of programs that know nothing of it: two
// Python files that every interpreter below a command loads, and what they say
// of each process. It refuses to start a program, to write files and to read
// the recordings themselves, which are memory snapshots of PyTorch.
//
// Files belongs into a folder of its own, Environ is the environment of the
// program, and afterwards each PID.json of the answers' folder is a Report.
//
// A program cannot undo its recording: its calls of _record_memory_history do nothing
// (its own snapshots follow the Order), peaks that it resets are remembered, and a
// fraction that it sets cannot lift the quota. It needs Python 3.9 and torch 2.1.
//
// Start reading at Order, then Report and recorder.py.
package recorder

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/proto"
)

//go:embed sitecustomize.py
var hook string

//go:embed recorder.py
var script string

// Files are the Python files by name, to be written into a folder of their own.
func Files() map[string]string {
	return map[string]string{"sitecustomize.py": CapHook(), "recorder.py": runner.Inline(script, hookParts)}
}

// Order is what is to be recorded of a program.
type Order struct {
	// Hook is the folder with Files, Answers the one for reports and snapshots.
	Hook, Answers string
	// Quota is a limit in bytes for the allocator of each process and device, to
	// the byte; 0 for none.
	Quota int64
	// Devices get the quota when CUDA starts, the others when they are first used.
	Devices []int
	// UntilUnix is when to write the snapshot of a program that goes on; 0 is at
	// its end.
	UntilUnix int64
	// NoSnapshot asks for reports alone.
	NoSnapshot bool
	// Stacks adds the Python stack of each allocation to the snapshot.
	Stacks bool
	// Weights asks for the memory of the program's parameters and buffers.
	// Without a snapshot, fewer counts are certain.
	Weights bool
	// Inputs asks for the calls of the program's outermost modules, on the first GPU.
	Inputs bool
}

// The variables that an Order travels in.
const (
	envAnswers = "OOMFLEET_RECORD_DIR"
	envQuota   = "OOMFLEET_RECORD_QUOTA"
	envDevices = "OOMFLEET_RECORD_DEVICES"
	envUntil   = "OOMFLEET_RECORD_UNTIL"
	envTrace   = "OOMFLEET_RECORD_TRACE"
	envStacks  = "OOMFLEET_RECORD_STACKS"
	envWeights = "OOMFLEET_RECORD_WEIGHTS"
	envInputs  = "OOMFLEET_RECORD_INPUTS"
	pythonPath = "PYTHONPATH"
)

// IsOfOrder reports whether an entry of Order.Environ belongs to one run. With the others alone, a process loads the
// hook but is not recorded.
func IsOfOrder(entry string) bool { return strings.HasPrefix(entry, "OOMFLEET_RECORD_") }

// Environ is an environment with the order in it, for the program and all that it
// starts.
func (o Order) Environ(environ []string) []string {
	env := withHook(environ, o.Hook, envAnswers, envQuota, envDevices, envUntil, envTrace, envStacks, envWeights,
		envInputs)
	env = append(env, envAnswers+"="+o.Answers)
	if o.Weights {
		env = append(env, envWeights+"=1")
	}
	if o.Inputs {
		env = append(env, envInputs+"=1")
	}
	if o.Quota > 0 {
		env = append(env, envQuota+"="+strconv.FormatInt(o.Quota, 10))
	}
	if len(o.Devices) > 0 {
		env = append(env, envDevices+"="+strings.Trim(fmt.Sprint(o.Devices), "[]"))
	}
	if o.UntilUnix > 0 {
		env = append(env, envUntil+"="+strconv.FormatInt(o.UntilUnix, 10))
	}
	if o.NoSnapshot {
		env = append(env, envTrace+"=0")
	}
	if o.Stacks {
		env = append(env, envStacks+"=1")
	}
	return env
}

// State is how far a process's recording came.
type State string

const (
	// Recording: the process ended without a word, or is still there.
	Recording State = "recording"
	// Writing: it is writing its snapshot, or ended while it did.
	Writing State = "writing"
	// Ended: the process came to its end, by an error too.
	Ended State = "end"
	// TimedOut: the order's time was up.
	TimedOut State = "time"
	// Signalled: SIGTERM ended it.
	Signalled State = "signal"
)

// Final reports whether the process has said all that it has to say.
func (s State) Final() bool { return s != Recording && s != Writing }

// Report is what a process says of itself that has initialised CUDA.
type Report struct {
	PID int `json:"pid"`
	// Program is its command line, Rank its number in a job of several.
	Program string `json:"program"`
	Rank    string `json:"rank"`
	State   State  `json:"state"`
	Versions
	Allocator
	Activity
	// Problem is why there is no recording, or no whole one; empty for none.
	Problem string `json:"problem"`
	// Exception and Message are of the error that ended the program.
	Exception string `json:"exception"`
	Message   string `json:"message"`
	// Convolutions is whether the program built a layer of that kind.
	Convolutions bool `json:"convolutions"`
	// Snapshot is the file beside the report; empty for none.
	Snapshot string   `json:"snapshot"`
	Devices  []Device `json:"devices"`
	// Calls are those of its outermost modules, if the order asked for them. Package recording reads them.
	Calls json.RawMessage `json:"calls"`
	// Optimizers says what its optimizers did, unless the order was for reports alone.
	Optimizers []proto.Optimizer `json:"optimizers"`
}

// Activity is what a process did that its allocator's history does not show.
type Activity struct {
	// Started and Ended bound its use of CUDA, in Unix seconds; 0 if not known.
	Started float64 `json:"started"`
	Ended   float64 `json:"ended"`
	// ColdCompile is whether torch.compile missed its cache, ReadCardMemory whether
	// code outside torch asked for the GPU's memory; nil if not known.
	ColdCompile    *bool `json:"cold_compile"`
	ReadCardMemory *bool `json:"read_card_memory"`
}

// Allocator is how the process's allocator was set, and how much of its history is kept.
type Allocator struct {
	// Quota is what the order asked for, once it was in force.
	Quota int64 `json:"quota_bytes"`
	// Backend is "native", or the name of one that keeps no history.
	Backend string `json:"backend"`
	// Env has its variables at the first CUDA call, which the program may have set;
	// Settings is what it made of them.
	Env      map[string]string `json:"env"`
	Settings map[string]string `json:"settings"`
	// BeginningOnly says that the run had too many events: the snapshot is of its
	// beginning, after which no peak rose and nothing was refused.
	BeginningOnly bool `json:"beginning_only"`
}

// Versions are what the process ran on.
type Versions struct {
	Python string `json:"python"`
	Torch  string `json:"torch"`
	CUDA   string `json:"cuda"`
	Driver string `json:"driver"`
}

// Device is what a process used of one card, in bytes.
type Device struct {
	Index         int    `json:"index"`
	GPU           string `json:"gpu"`
	UUID          string `json:"uuid"`
	Total         int64  `json:"total_bytes"`
	PeakAllocated int64  `json:"peak_allocated_bytes"`
	PeakReserved  int64  `json:"peak_reserved_bytes"`
	Retries       int64  `json:"num_alloc_retries"`
	OOMs          int64  `json:"num_ooms"`
	// Weights is what parameters and buffers held; nil unless the order asked, and the count is certain.
	Weights *int64 `json:"weights_bytes"`
	// RaisedOOMs is how many of the OOMs reached Python code; libraries such as
	// cuDNN handled the others. It is nil where the recorder did not count them.
	RaisedOOMs *int64 `json:"raised_ooms"`
	// Outside is the most that the process held beside the allocator's memory; nil where
	// the driver does not tell.
	Outside *int64 `json:"outside_allocator_bytes"`
	// ByDifference says that Outside comes from the whole card's use, before and
	// after: what other processes did meanwhile is in it.
	ByDifference bool `json:"outside_by_difference"`
	// OutsideFell is as in runner.Meters.
	OutsideFell *int64 `json:"outside_fell_bytes"`
	// FFTPlans and FFTPlanLimit are as in runner.Meters too.
	FFTPlans     int `json:"fft_plans"`
	FFTPlanLimit int `json:"fft_plan_limit"`
}

// ParseReport reads a report.
func ParseReport(text []byte) (Report, error) {
	var r Report
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("read the report of a recorded process: %.300w", err)
	}
	if r.PID <= 0 || strings.ContainsAny(r.Snapshot, "/\x00") {
		return r, errors.New("read the report of a recorded process: it has no process id, or names a file outside its folder")
	}
	return r, nil
}
