package runner

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Protocol is the version that a runner announces in its Hello.
const Protocol = 1

// MaxLine is the longest line, in bytes without its newline, that either side
// accepts. A longer one is a violation of the protocol.
const MaxLine = 16 << 20

// Op is what a request asks for.
type Op string

const (
	// OpRun starts a run. A runner has one run at a time.
	OpRun Op = "run"
	// OpKill ends the run's whole process group with SIGKILL.
	OpKill Op = "kill"
	// OpExit ends the runner; closing its stdin means the same.
	OpExit Op = "exit"
)

// WorkloadCheck is a built-in workload that every runner knows: it makes a
// context, computes a little on the card and fails unless the numbers are right.
// A matrix cannot name it (esmfold, or a name with a colon).
const WorkloadCheck = "check"

// WorkloadBaseline is like WorkloadCheck, but only makes a context and reports its size and the card's.
const WorkloadBaseline = "baseline"

// Workload names the program to run and its parameters, as in proto.Workload.
type Workload struct {
	Name   string            `json:"name"`
	Params map[string]string `json:"params,omitempty"`
}

// The endings of the files that Request.Steps asks for.
const (
	StepsSnapshot = ".pickle"
	StepsCalls    = ".json"
)

// Request is one line from agent to runner. ID names the run for OpRun and
// OpKill; the other fields belong to OpRun alone.
type Request struct {
	Op       Op       `json:"op"`
	ID       string   `json:"id,omitempty"`
	Workload Workload `json:"workload,omitzero"`
	SeqLen   int      `json:"seq_len,omitempty"`
	Batch    int      `json:"batch,omitempty"`
	// ChunkSize 0 is no chunking.
	ChunkSize int `json:"chunk_size"`
	// Env is added to the run's environment before its first CUDA call.
	Env       map[string]string `json:"env,omitempty"`
	QuotaKind string            `json:"quota_kind,omitempty"`
	// QuotaBytes 0 is no quota.
	QuotaBytes int64 `json:"quota_bytes"`
	// Record asks for the allocator's trace.
	Record bool `json:"record"`
	// Steps, if set, asks a function's recording for two files: this path plus StepsSnapshot, which has the trace with
	// its Python stacks, and plus StepsCalls, which has the calls of its outermost modules.
	Steps string `json:"steps,omitempty"`
	// Command takes the workload's place; nil for none.
	Command *Command `json:"command,omitempty"`
	// Journal is the file in which the run's Python processes note what they open; see package jobwatch.
	Journal string `json:"journal,omitempty"`
	// Launcher is a command line that is put before the run's own, such as that of a sandbox.
	Launcher []string `json:"launcher,omitempty"`
	// NewInterpreter says that Env comes too late for the libraries that the runner has imported.
	NewInterpreter bool `json:"new_interpreter,omitempty"`
}

// Command is a program that the run's process becomes, without a shell. It sends no
// events: an allocator's quota and the trace are its environment's business.
type Command struct {
	Args []string `json:"args"`
	Dir  string   `json:"dir"`
	// Env has NAME=VALUE for each variable that is added to the runner's.
	Env []string `json:"env"`
	// IsScript has a warm interpreter run Args itself, in its own folder. They are what follows Python's options.
	IsScript bool `json:"is_script,omitempty"`
	// Input and Output are set for one of the agent's own commands, and are the files for its standard streams. It runs
	// in the runner's folder and environment.
	Input  string `json:"input,omitempty"`
	Output string `json:"output,omitempty"`
}

// WriteRequest writes r as one line.
func WriteRequest(w io.Writer, r Request) error { return writeLine(w, r, string(r.Op)+" request") }

// writeLine writes a value as one line of JSON, in one Write.
func writeLine(w io.Writer, value any, what string) error {
	if err := json.NewEncoder(w).Encode(value); err != nil {
		return fmt.Errorf("write %s: %w", what, err)
	}
	return nil
}

// Requests reads requests from in, for a runner written in Go.
type Requests struct{ lines *bufio.Scanner }

// NewRequests returns a reader of requests. It reads nothing yet.
func NewRequests(in io.Reader) *Requests { return &Requests{newLines(in)} }

// Next returns the next request, io.EOF at the end of the input, and any other
// error for a line that is not a request.
func (r *Requests) Next() (Request, error) {
	if !r.lines.Scan() {
		return Request{}, cmp.Or(r.lines.Err(), io.EOF)
	}
	line := r.lines.Bytes()
	var req Request
	if err := strict(line, &req); err != nil {
		return Request{}, fmt.Errorf("request %s: %.300w", excerpt(line), err)
	}
	switch req.Op {
	case OpRun, OpKill:
		if req.ID == "" {
			return Request{}, fmt.Errorf("request %s: no id", excerpt(line))
		}
	case OpExit:
	default:
		return Request{}, fmt.Errorf("request %s: unknown op", excerpt(line))
	}
	return req, nil
}

// ErrLineTooLong is returned when a line is longer than MaxLine.
var ErrLineTooLong = fmt.Errorf("line is longer than %d bytes", MaxLine)

// newLines splits a stream into bounded lines. A last line without a newline was
// cut short: it is io.ErrUnexpectedEOF, as half a line is no message.
func newLines(in io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), MaxLine+1)
	lines.Split(func(data []byte, atEOF bool) (advance int, line []byte, err error) {
		switch end := bytes.IndexByte(data, '\n'); {
		case end >= 0:
			return end + 1, data[:end], nil
		case len(data) > MaxLine:
			err = ErrLineTooLong
		case atEOF && len(data) > 0:
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, err
	})
	return lines
}

// strict decodes one JSON value that fills the line and has no unknown field.
func strict(line []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON value on the line")
	}
	return nil
}

// excerpt shows the beginning of a line safely: control bytes are escaped.
func excerpt(line []byte) string {
	const most = 80
	if len(line) > most {
		return fmt.Sprintf("%q...", line[:most])
	}
	return fmt.Sprintf("%q", line)
}
