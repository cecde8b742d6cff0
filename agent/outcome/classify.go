package outcome

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// Run is all that a judgement rests on.
type Run struct {
	// Task is what was asked for: cell, kind of run and quota.
	Task proto.Task
	// Stack is what the run really ran on.
	Stack proto.Stack
	// Evidence is what was seen.
	Evidence proto.Evidence
	// BadCell says that the runner rejected the cell's environment itself.
	BadCell bool
	// Room is what other programs left of the card.
	Room desktop.Room
}

// neighbourMargin is by how much the memory of other processes may move during
// a run that is still believed: display servers and monitors breathe.
const neighbourMargin = 16 * proto.MiB

// Classify names the outcome of a run, and why in one sentence. It never
// returns proto.OutcomeLost: that is for a run of which there is no evidence.
//
// The order is the order of trust. An agent that could not run the task learnt
// nothing; then what makes the cell impossible here or anywhere; then a run that
// ended well; then, of a failed one, everything that disturbed it before what
// its own words say.
func Classify(run Run) (proto.Outcome, string) {
	e := run.Evidence
	switch {
	case e.Fault != "":
		return proto.OutcomeAgentFault, e.Fault
	case run.Stack.GPU != run.Task.Cell.GPU:
		return proto.OutcomeWrongStack, fmt.Sprintf("the cell is for GPU %q, the run was on %q", run.Task.Cell.GPU, run.Stack.GPU)
	case run.Stack.Driver != run.Task.Cell.Driver:
		return proto.OutcomeWrongStack, fmt.Sprintf("the cell is for driver %q, the run was on %q", run.Task.Cell.Driver, run.Stack.Driver)
	case e.Exception == proto.ExceptionOtherCommand:
		return proto.OutcomeWrongStack, excerpt(e.Message)
	case run.BadCell:
		return proto.OutcomeBadCell, "the cell's environment was rejected: " + run.error()
	case e.Exception == "Unsupported":
		return proto.OutcomeUnsupported, sentenceOr(e.Message, "the runner does not support this cell")
	case run.ended() && run.mayHaveSpilled():
		return run.classifySpill()
	case run.overdrawn() != "":
		return proto.OutcomeAgentFault, run.overdrawn()
	case e.Exception == "WrongOutput":
		return proto.OutcomeWrongOutput, sentenceOr(e.Message, "the output is wrong")
	case e.TimedOut:
		return proto.OutcomeHang, fmt.Sprintf("the run did not end within %d s, in phase %s", run.Task.TimeoutSeconds, sentenceOr(e.Phase, "start"))
	}
	if why := run.ineffective(); why != "" {
		return proto.OutcomeUnsupported, why
	}
	if run.ended() {
		return run.classifyEnded()
	}
	return run.blameDisplay(run.classifyFailed())
}

func (run Run) isCommand() bool {
	_, ok := run.Task.Cell.Workload.Command()
	return ok
}

// ended reports whether the workload came to its end.
func (run Run) ended() bool {
	e := run.Evidence
	return e.Exception == "" && (e.Phase == "done" || e.OutputFinite != nil)
}

// classifyEnded judges a run that came to its end. What went wrong after that
// (an exit code, a kill during clean-up) says nothing of memory.
func (run Run) classifyEnded() (proto.Outcome, string) {
	e := run.Evidence
	output := "finite output"
	switch {
	case e.OutputFinite == nil:
		output = "output that was not checked"
	case !*e.OutputFinite:
		return proto.OutcomeWrongOutput, "the run finished, but its output is not finite (NaN or infinity); parameters: " + sentenceOr(proto.EnvString(e.Dtypes), "types unknown")
	case e.Message != "":
		output += " that " + excerpt(e.Message)
	}
	if e.NeighbourMoved > neighbourMargin && run.neighbourMatters() {
		return proto.OutcomeCrowded, fmt.Sprintf("the run passed, but other processes took or freed %s of the card's memory meanwhile", e.NeighbourMoved.InUnits())
	}
	if retries := e.Meters.NumAllocRetries; retries != nil && *retries > 0 {
		times := "once"
		if *retries > 1 {
			times = fmt.Sprintf("%d times", *retries)
		}
		return proto.OutcomePassRetried, fmt.Sprintf("ended with %s; the allocator retried %s", output, times)
	}
	return proto.OutcomePass, "ended with " + output
}

// triesForSize is how many recordings are made for the process's size. The last one counts without it, so that its
// cell gets a cap, and its reserve from other recordings or none.
const triesForSize = 3

// neighbourMatters reports whether a pass beside a moving neighbour is void. The card's free memory is what a device
// quota limits. A recording is void if it has lost the process's size, or if its boundary depends on that to the MiB.
func (run Run) neighbourMatters() bool {
	kind := run.Task.Cell.QuotaKind
	if run.Task.Kind != proto.TaskRecord {
		return kind == proto.QuotaDevice
	}
	lacksSize := run.Evidence.Meters.ProcessPeak == nil
	return kind != proto.QuotaAllocator || (lacksSize && run.Task.Attempt < triesForSize)
}

// spills is what to do about a machine whose driver moves GPU memory to the host. It
// is that agent's fault: another one may run the cell.
const spills = "the driver moves GPU memory to the host here, as under WSL2: " +
	"measure sizes that fill the card, and device quotas, under Linux"

// overdrawn says why a run proves nothing, however it ended: it held more than the
// driver had to give. It is empty for all others.
func (run Run) overdrawn() string {
	m, kind := run.Evidence.Meters, run.Task.Cell.QuotaKind
	held, total := max(orZero(m.PeakReserved), orZero(m.PeakAllocated)), orZero(m.DeviceTotal)
	switch {
	case total > 0 && held > total:
		return fmt.Sprintf("the run used %s on a card that has only %s; %s", held.InUnits(), total.InUnits(), spills)
	case run.Task.Quota == 0 || held <= run.Task.Quota+run.Evidence.NeighbourMoved:
	case kind == proto.QuotaDevice:
		return fmt.Sprintf("the run used %s although only %s were free; %s", held.InUnits(), run.Task.Quota.InUnits(), spills)
	case kind == proto.QuotaProcess:
		return fmt.Sprintf("the run used %s under a process quota of %s: check why MPS does not enforce its limit on this agent", held.InUnits(), run.Task.Quota.InUnits())
	}
	return ""
}

// classifyFailed judges a run that did not come to its end.
func (run Run) classifyFailed() (proto.Outcome, string) {
	e := run.Evidence
	r, raw := run.read()
	text := telling(raw)
	switch {
	case e.HostOOMKills > 0:
		return proto.OutcomeHostMemory, fmt.Sprintf("the kernel killed %d processes in the agent's cgroup because the host's memory ran out", e.HostOOMKills)
	case e.Exception == proto.ExceptionCaughtOOM:
		return run.classifyCaught()
	case r.Kind == KindHostOOM || r.Kind == KindHostOOMKill:
		return proto.OutcomeHostMemory, "the host's memory ran out: " + text
	case r.Kind == KindEnvFault:
		return run.classifyFault(raw)
	case r.Kind == KindBogus:
		return proto.OutcomeCrash, "the job requested an impossible tensor size, which is a bug in the job: " + text
	case r.Kind != KindNotOOM && e.NeighbourMoved > neighbourMargin && run.mayBeRefusedForOthers(r):
		return proto.OutcomeCrowded, fmt.Sprintf("ran out of memory while other processes took or freed %s of the card's memory", e.NeighbourMoved.InUnits())
	case r.Kind != KindNotOOM:
		return run.classifyRefusal(r, text)
	case hubKernelError().MatchString(cmp.Or(e.Message, quoteLastWords(e.StderrTail))):
		return proto.OutcomeCrash, "transformers needs a kernel from the Hub, and this node is offline: " +
			"cache the kernel, or set USE_HUB_KERNELS=0 here and for the real job (see fleetctl help workloads)"
	case e.Exception != "" || e.Message != "":
		return proto.OutcomeCrash, fmt.Sprintf("an error other than out-of-memory, in phase %s: %s", sentenceOr(e.Phase, "start"), run.error())
	case e.Signal != "":
		return proto.OutcomeCrash, fmt.Sprintf("ended by signal %s in phase %s, and the host's kernel counted no out-of-memory kill", e.Signal, sentenceOr(e.Phase, "start"))
	case e.ExitCode != nil && run.isCommand() && strings.TrimSpace(e.StderrTail) != "":
		return proto.OutcomeCrash, fmt.Sprintf("ended with exit code %d, last output: %s", *e.ExitCode, quoteLastWords(e.StderrTail))
	case e.ExitCode != nil:
		return proto.OutcomeCrash, fmt.Sprintf("ended with exit code %d in phase %s without a message", *e.ExitCode, sentenceOr(e.Phase, "start"))
	}
	return proto.OutcomeCrash, "ended without a result, an error or an exit code"
}

// hubKernelError is what the library kernels raises in offline mode.
var hubKernelError = lazyregexp.New(`(?:^|Error: )Version [0-9]+ of '[^']+' is not available in the local cache`)

// classifyFault judges a text about the machine or a setting by whose it is.
func (run Run) classifyFault(raw string) (proto.Outcome, string) {
	f, text := Fold(raw), telling(raw)
	conf := run.allocConf()
	switch {
	case f.Has(badOptions...) && conf != "":
		return proto.OutcomeBadCell, fmt.Sprintf("the library rejects %q: %s", conf, text)
	case asks(conf, "expandable_segments", "true") && f.Has(expandableFaults...):
		return proto.OutcomeUnsupported, "expandable_segments does not work on this platform: " + text
	case asks(conf, "backend", "cudaMallocAsync") && f.Has(notSupported):
		return proto.OutcomeUnsupported, "backend:cudaMallocAsync does not work on this platform: " + text
	case f.Has(notSupported):
		return proto.OutcomeCrash, "the job uses a feature of CUDA that this GPU or its driver lacks: " + text
	}
	return proto.OutcomeAgentFault, "the GPU, its driver or its set-up is broken: " + text
}

// notSupported is how CUDA refuses a call that a platform does not offer. Other jobs run well there.
const notSupported = "operationnotsupported"

// MayBeGPUsFault reports whether the GPU should be tested after a run, although the job got the blame. A platform that
// has lost CUDA as a whole refuses calls in the same words as one that lacks a single feature.
func MayBeGPUsFault(e proto.Evidence) bool {
	run := Run{Evidence: e}
	r, raw := run.read()
	return !run.ended() && r.Kind == KindEnvFault && Fold(raw).Has(notSupported)
}

// expandableFaults is how platforms without virtual memory management (WSL2,
// vGPU, MIG) refuse expandable segments.
var expandableFaults = append([]string{"cudadrivererror:", notSupported}, SoftFaults...)

// read reads what the run said: its error, the chain of errors that led to it,
// and, where it reported none, what it wrote to stderr. A quiet run's stderr
// holds warnings that decide nothing.
func (run Run) read() (Reading, string) {
	e := run.Evidence
	texts := []string{e.Exception + ": " + e.Message, e.Traceback}
	if e.Exception == "" && e.Message == "" {
		texts = []string{e.StderrTail}
	}
	for _, text := range texts {
		if r := Read(text); r.IsRefused() {
			return r, text
		}
	}
	return Reading{Kind: KindNotOOM}, ""
}

// error is the run's error as one line.
func (run Run) error() string {
	e := run.Evidence
	return excerpt(strings.TrimPrefix(strings.TrimSuffix(e.Exception+": "+e.Message, ": "), ": "))
}

// telling is the line of a text that says what happened, or else its beginning.
func telling(text string) string {
	for line := range strings.Lines(text) {
		if Read(line).IsRefused() {
			return excerpt(line)
		}
	}
	return excerpt(text)
}

// excerpt is the beginning of a text as one line without control bytes.
func excerpt(text string) string {
	const most = 240
	words := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !printed(r) }), " ")
	if runes := []rune(words); len(runes) > most {
		return string(runes[:most]) + "..."
	}
	return words
}

func sentenceOr(text, otherwise string) string { return cmp.Or(excerpt(text), otherwise) }
