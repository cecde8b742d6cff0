// Package jobreport owns what a capped job is told about its cap, and what it tells the fleet when it ends.
//
// A report is a hint and never evidence. It can raise a finding and have the fleet run a job again, but only the
// fleet's own runs change an answer. Whoever has a token of the role job can send any report, so all here is bounded.
//
// Start reading at Report, then Job. The other side is agent/recorder/oomfleet_report.py.
package jobreport

import (
	"errors"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/base/validate"
	"github.com/oomfleet/oomfleet/proto"
)

// Outcome is how a job's process ended.
type Outcome string

// The outcomes.
const (
	// Passed means that the process ended with exit code 0 and had the memory that it needed.
	Passed Outcome = "passed"
	// OutOfMemory means that PyTorch raised an error at the cap, even if the job caught it.
	OutOfMemory Outcome = "out_of_memory"
	// CardFull means that the card had no room, although the cap had.
	CardFull Outcome = "card_full"
	// Failed is any other error or signal.
	Failed Outcome = "failed"
)

// Outcomes lists them all.
func Outcomes() []Outcome { return []Outcome{Passed, OutOfMemory, CardFull, Failed} }

// MaxBytes is the size of the largest report. A usual one has about 400 bytes.
const MaxBytes = 4 << 10

// Question is the question that a job's cap answered.
type Question struct {
	Workload   string            `json:"workload" minLength:"1" maxLength:"200"`
	Params     map[string]string `json:"params,omitempty" maxProperties:"16"`
	Env        map[string]string `json:"env,omitempty" maxProperties:"16"`
	ChunkSize  int               `json:"chunk_size,omitempty" minimum:"0"`
	GPU        string            `json:"gpu,omitempty" maxLength:"100"`
	Driver     string            `json:"driver,omitempty" maxLength:"100"`
	Origin     proto.Origin      `json:"origin,omitempty" enum:"measured,simulated,imported"`
	SeqLen     int               `json:"seq_len" minimum:"1" maximum:"4194304"`
	Batch      int               `json:"batch" minimum:"1" maximum:"100000"`
	ManyInputs bool              `json:"many_inputs,omitempty"`
}

// Report is what one process says when it ends.
type Report struct {
	Question Question    `json:"question"`
	Cap      proto.Bytes `json:"cap_bytes" minimum:"1" maximum:"17592186044416"`
	// Peak is the most that the process's tensors held of one GPU, or 0 if the sender does not know.
	Peak    proto.Bytes `json:"peak_allocated_bytes,omitempty" minimum:"0" maximum:"17592186044416"`
	Outcome Outcome     `json:"outcome" enum:"passed,out_of_memory,card_full,failed"`
	// Seconds is for how long the process used the GPU. Reserve is what was to be set aside for it, and Card the GPU's
	// whole memory.
	Seconds float64     `json:"duration_seconds,omitempty" minimum:"0" maximum:"100000000"`
	Reserve proto.Bytes `json:"reserve_bytes,omitempty" minimum:"0" maximum:"17592186044416"`
	Card    proto.Bytes `json:"card_bytes,omitempty" minimum:"0" maximum:"17592186044416"`
	// SeveralProcesses says that another process used the GPU under the same share meanwhile. Coordinators before
	// 0.11.0 refuse a report with it.
	SeveralProcesses bool `json:"several_processes,omitempty"`
	// The rest says where the process ran.
	Host   string `json:"host,omitempty" maxLength:"253"`
	GPU    string `json:"gpu,omitempty" maxLength:"100"`
	Driver string `json:"driver,omitempty" maxLength:"100"`
	Torch  string `json:"torch,omitempty" maxLength:"100"`
}

// Validate refuses texts that a terminal would not show as they are. The tags state the other limits.
func (r Report) Validate() error {
	var problems validate.Problems
	check := func(field, text string) {
		isUnprintable := strings.ContainsFunc(text, func(letter rune) bool { return !unicode.IsPrint(letter) })
		problems.AddIf(isUnprintable, "%s must hold only printable characters", field)
	}
	q := r.Question
	check("host", r.Host)
	check("gpu", r.GPU+q.GPU)
	check("driver", r.Driver+q.Driver)
	check("torch", r.Torch)
	check("workload", q.Workload)
	check("params", proto.EnvString(q.Params))
	check("env", proto.EnvString(q.Env))
	return errors.Join(problems...)
}
