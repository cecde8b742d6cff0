package runner

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Event is one line from runner to agent: *Hello, *Started, *Phase, *Trace, *Pools,
// *Done, *Failed, *Exited or *Fault. The set is closed.
type Event interface {
	kind() string
	// Run is the id of the run that the event belongs to, "" for none.
	Run() string
	check() error
	head() *header
}

// header carries the event's name on the wire; Encode fills it in.
type header struct {
	Ev string `json:"ev"`
}

func (h *header) head() *header { return h }

// RunID is the part that every event of a run has: the id in its request.
type RunID struct {
	ID string `json:"id"`
}

// Run returns the run's id.
func (r RunID) Run() string { return r.ID }

func (r RunID) check() error {
	if r.ID == "" {
		return errors.New("no id")
	}
	return nil
}

// Meters are what a run saw of its memory, named as in proto.Meters, in bytes.
// A meter that the runner cannot read is nil.
type Meters struct {
	PeakAllocated    *int64            `json:"peak_allocated_bytes,omitempty"`
	PeakReserved     *int64            `json:"peak_reserved_bytes,omitempty"`
	LoadedAllocated  *int64            `json:"loaded_allocated_bytes,omitempty"`
	LoadedReserved   *int64            `json:"loaded_reserved_bytes,omitempty"`
	Weights          *int64            `json:"weights_bytes,omitempty"`
	ProcessPeak      *int64            `json:"process_peak_bytes,omitempty"`
	Context          *int64            `json:"context_bytes,omitempty"`
	DeviceFreeBefore *int64            `json:"device_free_before_bytes,omitempty"`
	DeviceTotal      *int64            `json:"device_total_bytes,omitempty"`
	NumAllocRetries  *int64            `json:"num_alloc_retries,omitempty"`
	NumOOMs          *int64            `json:"num_ooms,omitempty"`
	ForwardSeconds   float64           `json:"forward_seconds,omitempty"`
	Missing          map[string]string `json:"missing,omitempty"`
	// FFTPlans is how many plans of cuFFT PyTorch has cached, and FFTPlanLimit how many it may. Both are 0 without any.
	FFTPlans     int `json:"fft_plans,omitempty"`
	FFTPlanLimit int `json:"fft_plan_limit,omitempty"`
	// OutsideFell is set if ProcessPeak and Context were taken from the whole card's use. It is the most that the use
	// outside the run's allocator fell during the run, which shows that another process has moved.
	OutsideFell *int64 `json:"outside_fell_bytes,omitempty"`
}

// Hello is the runner's first event: what it runs on. The fields of Sim are a
// simulated runner's own.
type Hello struct {
	header
	Protocol     int      `json:"protocol"`
	PID          int      `json:"pid"`
	Python       string   `json:"python"`
	Torch        string   `json:"torch"`
	Transformers string   `json:"transformers"`
	CUDA         string   `json:"cuda"`
	QuotaKinds   []string `json:"quota_kinds"`
	// StartsCUDA is the first import that each run makes by itself, because it starts CUDA. It is mostly empty.
	StartsCUDA string `json:"starts_cuda,omitempty"`
	Sim
}

// Sim is what a simulated runner says in place of NVML. Everything that comes
// from a runner with Simulated set is of origin simulated.
type Sim struct {
	Simulated  bool   `json:"simulated,omitempty"`
	GPU        string `json:"gpu,omitempty"`
	Driver     string `json:"driver,omitempty"`
	UUID       string `json:"uuid,omitempty"`
	TotalBytes int64  `json:"total_bytes,omitempty"`
}

// Started says that the run's process exists.
type Started struct {
	header
	RunID
	PID int `json:"pid"`
}

// PhaseCompare begins when a workload was measured and will run again: what the
// process holds from then on is not the workload's.
const PhaseCompare = "compare"

// Phase says how far a run is: start, load, forward, compare, done.
type Phase struct {
	header
	RunID
	Phase  string `json:"phase"`
	Meters Meters `json:"meters"`
}

// The letters of Trace.Actions.
const (
	ActionAlloc         = 'a'
	ActionFreeRequested = 'r'
	ActionFreeCompleted = 'f'
	ActionSegmentAlloc  = 's'
	ActionSegmentFree   = 'x'
	ActionSegmentMap    = 'm'
	ActionSegmentUnmap  = 'u'
	ActionOOM           = 'o'
	ActionSnapshot      = 'p'
)

// ActionLetters lists every letter that Trace.Actions may hold, in the order of package allocator's actions.
const ActionLetters = "arfsxmuop"

// MaxTraceRows is the most rows that one Trace event carries; a run's trace
// comes as several events in order.
const MaxTraceRows = 20_000

// Trace is a stretch of the allocator's trace, one row an event, as columns of
// the same length. Addr is an unsigned 64-bit address; for an oom row it is the
// free bytes of the device. TimeUS is in microseconds since the epoch.
type Trace struct {
	header
	RunID
	Actions string   `json:"actions"`
	Addr    []uint64 `json:"addr"`
	Size    []int64  `json:"size"`
	Stream  []int64  `json:"stream"`
	TimeUS  []int64  `json:"time_us"`
}

func (t *Trace) check() error {
	n := len(t.Actions)
	if n > MaxTraceRows {
		return tooManyRows(n)
	}
	if len(t.Addr) != n || len(t.Size) != n || len(t.Stream) != n || len(t.TimeUS) != n {
		return fmt.Errorf("columns of different lengths: %d actions, %d addr, %d size, %d stream, %d time_us",
			n, len(t.Addr), len(t.Size), len(t.Stream), len(t.TimeUS))
	}
	if rest := strings.TrimLeft(t.Actions, ActionLetters); rest != "" {
		return fmt.Errorf("unknown action %q", rest[0])
	}
	return t.RunID.check()
}

func tooManyRows(n int) error {
	return fmt.Errorf("the runner sent %d trace rows in one message, at most %d are allowed", n, MaxTraceRows)
}

// Done says that the workload came to its end.
type Done struct {
	header
	RunID
	Meters         Meters            `json:"meters"`
	OutputFinite   *bool             `json:"output_finite,omitempty"`
	Settings       map[string]string `json:"settings"`
	Dtypes         map[string]string `json:"dtypes"`
	Seconds        float64           `json:"seconds"`
	TraceTruncated bool              `json:"trace_truncated"`
	// Compared ends the sentence "the output ...", for a workload with a reference
	// run. Output that differs is a Failed with the exception WrongOutput.
	Compared string `json:"compared,omitempty"`
}

// Failed says that the workload ended by an error of its own. An out-of-memory
// is such an error. BadCell is true when the environment itself was rejected.
type Failed struct {
	header
	RunID
	Phase     string            `json:"phase"`
	Exception string            `json:"exception"`
	Message   string            `json:"message"`
	Traceback string            `json:"traceback"`
	Meters    Meters            `json:"meters"`
	Settings  map[string]string `json:"settings"`
	Seconds   float64           `json:"seconds"`
	BadCell   bool              `json:"bad_cell"`
}

// Exited is always the last event of a run: its process ended, with a code or
// by a signal (its name, for example "SIGKILL").
type Exited struct {
	header
	RunID
	Code   *int   `json:"code,omitempty"`
	Signal string `json:"signal,omitempty"`
	// ProcessorSeconds includes those of the children that the process has waited for. It is 0 if it is not known.
	ProcessorSeconds float64 `json:"processor_seconds,omitempty"`
}

func (e *Exited) check() error {
	if (e.Code == nil) == (e.Signal == "") {
		return errors.New("a process that ended must have either an exit code or a signal")
	}
	return e.RunID.check()
}

// Fault says that the runner itself cannot work; Message is one sentence that
// says what to do. ID is "" when no run is concerned.
type Fault struct {
	header
	ID      string `json:"id,omitempty"`
	Message string `json:"message"`
	// NoDevice says that torch finds no GPU, and that the message quotes its reason.
	NoDevice bool `json:"no_device,omitempty"`
}

// Run returns the run's id, "" for none.
func (f *Fault) Run() string { return f.ID }

// Run of a hello is "".
func (h *Hello) Run() string { return "" }

func (h *Hello) check() error {
	if h.PID <= 0 {
		return errors.New("no pid")
	}
	return nil
}

func (f *Fault) check() error {
	if f.Message == "" {
		return errors.New("no message")
	}
	return nil
}

func (*Hello) kind() string   { return "hello" }
func (*Started) kind() string { return "started" }
func (*Phase) kind() string   { return "phase" }
func (*Trace) kind() string   { return "trace" }
func (*Done) kind() string    { return "done" }
func (*Failed) kind() string  { return "failed" }
func (*Exited) kind() string  { return "exited" }
func (*Fault) kind() string   { return "fault" }

func newEvent(kind string) Event {
	for _, e := range []Event{&Hello{}, &Started{}, &Phase{}, &Trace{}, &Pools{}, &Done{}, &Failed{}, &Exited{}, &Fault{}} {
		if e.kind() == kind {
			return e
		}
	}
	return nil
}

// WriteEvent writes e as one line, in one Write.
func WriteEvent(w io.Writer, e Event) error {
	e.head().Ev = e.kind()
	return writeLine(w, e, e.kind()+" event")
}

// ParseEvent decodes one line. It refuses what is neither one JSON object nor a packed
// trace, an unknown ev or field, and an event that breaks the protocol's own rules.
func ParseEvent(line []byte) (Event, error) {
	if rest, ok := bytes.CutPrefix(line, []byte(packedPrefix)); ok {
		t, err := parsePacked(rest)
		if err != nil {
			return nil, fmt.Errorf("packed trace: %w", err)
		}
		return t, nil
	}
	var h header
	if err := json.Unmarshal(line, &h); err != nil {
		return nil, fmt.Errorf("event %s: %.300w", excerpt(line), err)
	}
	e := newEvent(h.Ev)
	if e == nil {
		return nil, fmt.Errorf("event %s: unknown ev %.80q", excerpt(line), h.Ev)
	}
	if err := strict(line, e); err != nil {
		return nil, fmt.Errorf("event %s: %.300w", excerpt(line), err)
	}
	if err := e.check(); err != nil {
		return nil, fmt.Errorf("%s event: %w", h.Ev, err)
	}
	return e, nil
}

// Events reads events from a runner.
type Events struct{ lines *bufio.Scanner }

// NewEvents returns a reader of events. It reads nothing yet.
func NewEvents(in io.Reader) *Events { return &Events{newLines(in)} }

// Next returns the next event, io.EOF at the end, and any other error for a
// violation of the protocol; after one the stream is of no further use.
func (e *Events) Next() (Event, error) {
	if !e.lines.Scan() {
		return nil, cmp.Or(e.lines.Err(), io.EOF)
	}
	return ParseEvent(e.lines.Bytes())
}
