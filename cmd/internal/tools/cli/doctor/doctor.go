// Package doctor holds the command that explains an out-of-memory error. It parses
// flags and prints; decisions belong to the packages that it calls. Start reading at
// Commands.
package doctor

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/joblog"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
)

// DoctorDocument is the document of doctor; what the text does not
// hold is null.
type DoctorDocument struct {
	Kind      string       `json:"kind"`
	Tried     *proto.Bytes `json:"tried_bytes"`
	Total     *proto.Bytes `json:"total_bytes"`
	Free      *proto.Bytes `json:"free_bytes"`
	Allocated *proto.Bytes `json:"allocated_bytes"`
	Reserved  *proto.Bytes `json:"reserved_bytes"`
	Allowed   *proto.Bytes `json:"allowed_bytes"`
	Advice    string       `json:"advice"`
	// WentOn is the line that shows that the run lived through it; absent where
	// none does.
	WentOn int `json:"went_on_line,omitempty"`
	// Refused and Lines come from a recording with Python stacks.
	Refused *memprofile.Line  `json:"refused,omitempty"`
	Lines   []memprofile.Line `json:"lines,omitempty"`
}

// diagnosis is the document and what the screen lays out separately.
type diagnosis struct {
	DoctorDocument
	line    int      // of the log
	endedAt int      // the line of a later failure with another cause
	next    []string // commands
	// needsNewerTorch says that those commands cannot record the job's torch.
	needsNewerTorch bool
	// lackedGPU says that the host's RAM ran out in a job that could not use its GPU.
	lackedGPU bool
}

type app struct{ *cli.App }

// Commands returns the command doctor.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{{Use: "doctor FILE|-", Short: "Explain an out-of-memory error from a log or snapshot, and what to do", Args: cobra.ExactArgs(1),
		Long: `Doctor reads an error message, a log of any size, a PyTorch memory snapshot or a
trace. It says which memory ran out, why, and what to try next. Logs and snapshots
may be gzipped. It needs no fleet and no GPU. See also: fleetctl help logs.`,
		Example: "  fleetctl doctor train.log\n  fleetctl doctor snapshot.pickle\n  kubectl logs job/fold | fleetctl doctor -",
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := a.diagnoseLog(args[0])
			if errors.Is(err, errRecording) {
				d, err = diagnoseRecording(cmd.Context(), args[0])
			}
			if err != nil {
				return err
			}
			document := d.DoctorDocument
			document.Advice += cli.Prefixed(" Next: ", strings.Join(d.next, ", then "))
			return a.Show(document, d.write)
		}}}
}

func (a *app) diagnoseLog(path string) (diagnosis, error) {
	log, err := a.readLog(path)
	if err != nil {
		return diagnosis{}, err
	}
	a.severalRefusals(log)
	r := log.Reading
	d := diagnosis{line: log.Line, endedAt: log.EndedLater, DoctorDocument: DoctorDocument{Kind: r.Kind, Tried: r.Tried, Total: r.Total, Free: r.Free,
		Allocated: r.Allocated, Reserved: r.Reserved, Allowed: r.Allowed, WentOn: log.WentOn}}
	switch {
	case log.Warning > 0 && r.Kind != outcome.KindNotOOM:
		d.Advice = fmt.Sprintf("The error in line %d does not say why it happened, but PyTorch failed to allocate memory just before (line %d). ", log.Line, log.Warning)
	case log.Warning > 0 && log.WentOn > 0:
		d.Advice = fmt.Sprintf("Line %d is only a warning: the job went on and finished (line %d). ", log.Warning, log.WentOn)
	case log.Warning > 0:
		d.Advice = fmt.Sprintf("Line %d is only a warning, and this log has no out-of-memory error. ", log.Warning)
	case log.EndedLater > 0:
		d.Advice = fmt.Sprintf("The job went on after this error and failed later, so look at line %d first. ", log.EndedLater)
	case log.WentOn > 0:
		d.Advice = fmt.Sprintf("The job went on after this (line %d), so first check that its results are complete. ", log.WentOn)
	}
	if log.HostKill > 0 {
		d.Advice += fmt.Sprintf("The job was also killed for using too much host RAM (line %d), so request more of that too. ", log.HostKill)
	}
	if log.NoGPU.Line > 0 {
		d.lackedGPU = log.NoGPU.IsSure
		d.Advice += log.NoGPU.Advice + " "
	}
	d.Advice += joblog.Advise(r)
	d.needsNewerTorch = r.IsTooOldToMeasure()
	switch next := joblog.NextCommand(r); next {
	case "":
	case joblog.MeasureCommand:
		d.suggestMeasuring()
	case joblog.VaryCommand:
		d.suggestMeasuring()
		fallthrough
	default:
		d.next = append(d.next, next)
	}
	return d, nil
}

// suggestMeasuring names the command that finds the need of a job that does not fit.
func (d *diagnosis) suggestMeasuring() {
	d.Advice += " To learn what the job really needs, run it on a virtual GPU that never fills up."
	if d.needsNewerTorch {
		d.Advice += " That takes torch 2.1 or later, which is newer than this job's."
	}
	d.next = append(d.next, "fleetctl measure --no-gpu --gpu NAME -- COMMAND")
}

// readLog reads a file, or stdin for "-". What holds no text at all is wrong
// input: "no allocation failed" would be a claim about something not looked at.
func (a *app) readLog(path string) (joblog.Log, error) {
	in, name, err := a.Input(path, "the log")
	if err != nil {
		return joblog.Log{}, err
	}
	defer in.Close()
	log, err := readPackedLog(in)
	var bad *os.PathError // a directory, for one
	switch {
	case errors.Is(err, errRecording):
		return log, err
	case errors.As(err, &bad):
		return log, exitcode.WrongInput(err)
	case err != nil:
		return log, exitcode.WrongInput(fmt.Errorf("%s is damaged or cut off: %w", name, err))
	case log.Size == 0:
		return log, exitcode.Usagef("%s is empty: give the text of the error, or the log that holds it", name)
	case log.Reading.Kind == outcome.KindNotOOM && log.Binary():
		return log, exitcode.Usagef("%s is not text, a snapshot or a trace; if it is compressed, unpack it, for example with zstdcat FILE | fleetctl doctor -", name)
	}
	return log, nil
}

// readPackedLog reads a log that gzip may have packed, as rotation leaves it.
func readPackedLog(in io.Reader) (joblog.Log, error) {
	buffered := bufio.NewReader(in)
	if head, _ := buffered.Peek(3); string(head) == "\x1f\x8b\x08" { // an error comes again when it is read
		unpacked, err := gzip.NewReader(buffered)
		if err != nil {
			return joblog.Log{}, fmt.Errorf("unpack the log: %w", err)
		}
		buffered = bufio.NewReader(unpacked)
	}
	if head, _ := buffered.Peek(1024); isRecording(string(head)) {
		return joblog.Log{}, errRecording
	}
	return joblog.ReadLog(buffered)
}

// severalRefusals says which of several refusals is told.
func (a *app) severalRefusals(log joblog.Log) {
	switch {
	case log.LivedThrough > 0:
		fmt.Fprintf(a.Err, "the job recovered from the error in line %d; explaining the later one in line %d\n", log.LivedThrough, log.Line)
	case log.Processes > 1 && log.Refusals > 1 && log.Line == log.FirstLine:
		fmt.Fprintf(a.Err, "%d out-of-memory errors in this log, by %d processes or GPUs at once; explaining the first, in line %d\n", log.Refusals, log.Processes, log.Line)
	case log.Refusals > 1:
		first := "in line " + fmt.Sprint(log.FirstLine)
		if log.First.Tried != nil {
			first += ", when " + log.First.Tried.String() + " was requested"
		}
		fmt.Fprintf(a.Err, "%d out-of-memory errors in this log; explaining the one in line %d; the first is %s (%s)\n", log.Refusals, log.Line, first, log.First.Kind)
	}
}

// headline is the answer in one sentence.
func (d diagnosis) headline() string {
	meaning := kindMeanings[d.Kind]
	if d.Kind == outcome.KindOOM && d.Tried != nil && d.Total != nil && *d.Tried > *d.Total {
		meaning = "The GPU ran out of memory: one request is larger than the whole card"
	}
	if d.lackedGPU {
		meaning = "The job could not use a GPU, and probably ran out of host RAM on the CPU"
	}
	if d.endedAt > 0 {
		meaning += fmt.Sprintf(". The job went on, and failed in line %d", d.endedAt)
	} else if d.WentOn > 0 && d.Kind != outcome.KindNotOOM {
		meaning += ". The job went on"
	}
	return meaning + "."
}

// write shows the document to a person: the answer, what is known, then the advice.
func (d diagnosis) write(w io.Writer) {
	fmt.Fprintf(w, "%s\n\n", d.headline())
	t := cli.NewTable(w, "kind", d.Kind)
	if d.line > 1 {
		t.Row("line", fmt.Sprint(d.line))
	}
	free := "free on the card"
	if d.Kind == outcome.KindHostOOM {
		free = "free on the host"
	}
	for _, row := range []struct {
		name  string
		bytes *proto.Bytes
	}{
		{"asked for", d.Tried}, {"card's total", d.Total}, {free, d.Free},
		{"used by tensors", d.Allocated}, {"held by PyTorch", d.Reserved}, {"allowed", d.Allowed},
	} {
		if row.bytes != nil {
			t.Row(row.name, row.bytes.InUnits())
		}
	}
	if d.Refused != nil {
		t.Field("failed", d.Refused.Origin().String())
	}
	name := "largest"
	for _, line := range d.Lines {
		t.Field(name, line.String())
		name = " "
	}
	t.Flush()
	next := cli.Prefixed("\n\nNext: ", strings.Join(d.next, "\n      "))
	fmt.Fprintf(w, "\n%s%s\n", prose.Wrap(d.Advice, 100), next)
}

// kindMeanings has a sentence for each kind, without its full stop.
var kindMeanings = map[string]string{
	outcome.KindOOM:              "The GPU ran out of memory",
	outcome.KindAtCap:            "The job reached its cap on GPU memory",
	outcome.KindOtherTenant:      "The GPU ran out of memory because other processes are using it",
	outcome.KindFreeExceedsTried: "The job was refused GPU memory although the card had room",
	outcome.KindUnaccounted:      "The GPU ran out of memory, and most of it is not held by this job",
	outcome.KindHostSpill:        "The GPU ran out of memory, after spilling into the host's RAM",
	outcome.KindTruncated:        "The GPU ran out of memory",
	outcome.KindNoSize:           "The GPU ran out of memory",
	outcome.KindAsyncBackend:     "The GPU ran out of memory",
	outcome.KindNCCL:             "NCCL could not get GPU memory",
	outcome.KindXLA:              "XLA could not get GPU memory",
	outcome.KindTF:               "TensorFlow or ONNX Runtime could not get GPU memory",
	outcome.KindMaybe:            "The GPU may have run out of memory, but the error does not say so",
	outcome.KindHostOOM:          "The host ran out of RAM; this is not about GPU memory",
	outcome.KindHostOOMKill:      "The job was killed, most likely for using too much host RAM",
	outcome.KindBogus:            "The job asked for an invalid amount of memory",
	outcome.KindEnvFault:         "The problem is the machine, its driver or a setting",
	outcome.KindNotOOM:           "No out-of-memory error was found",
	outcome.KindUnrecognised:     "An unknown error mentions memory",
}
