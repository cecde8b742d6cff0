package doctor

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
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
}

func (a *app) doctorCommand() *cobra.Command {
	return &cobra.Command{Use: "doctor FILE|-", Short: "Say what an out-of-memory text means and what to do", Args: cobra.ExactArgs(1),
		Long: `Doctor reads the text of an error, or a whole log of any size (also .gz), and says
what was refused, by whom, and what to do next. It needs no fleet and no GPU.

Of several refusals the last counts, as a program may live through the others; of
those of several processes at once, or that one traceback chains, the first does.
One that follows while the program cleans up is the aftermath, and does not count.
Where the log goes on after it, that is said. A text without any is a result too:
kind not_oom, or not_recognised where an error speaks of memory in unknown words.`,
		Example: "  fleetctl doctor train.log\n  kubectl logs job/fold | fleetctl doctor -",
		RunE: func(_ *cobra.Command, args []string) error {
			log, err := a.readLog(args[0])
			if err != nil {
				return err
			}
			a.severalRefusals(log)
			r := log.Reading
			d := DoctorDocument{Kind: r.Kind, Tried: r.Tried, Total: r.Total, Free: r.Free, Allocated: r.Allocated, Reserved: r.Reserved,
				Allowed: r.Allowed, Advice: outcome.Advise(r), WentOn: log.WentOn}
			if d.WentOn > 0 {
				d.Advice = fmt.Sprintf("The run went on after this, as line %d shows, so look first whether its result is whole. ", d.WentOn) + d.Advice
			}
			if log.EndedLater > 0 {
				d.Advice = fmt.Sprintf("The run lived through this and ended later, so look first at line %d. ", log.EndedLater) + d.Advice
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, d)
			}
			return d.write(a.Out, log.Line)
		}}
}

// readLog reads a file, or stdin for "-". What holds no text at all is wrong
// input: "no allocation failed" would be a claim about something not looked at.
func (a *app) readLog(path string) (outcome.Log, error) {
	in, name, err := a.Input(path, "the log")
	if err != nil {
		return outcome.Log{}, err
	}
	defer in.Close()
	log, err := readPackedLog(in)
	var bad *os.PathError // a directory, for one
	switch {
	case errors.As(err, &bad):
		return log, exitcode.WrongInput(err)
	case err != nil:
		return log, exitcode.WrongInput(fmt.Errorf("%s is damaged or cut off: %w", name, err))
	case log.Size == 0:
		return log, exitcode.Usagef("%s is empty: give the text of the error, or the log that holds it", name)
	case log.Reading.Kind == outcome.KindNotOOM && log.Binary():
		return log, exitcode.Usagef("%s is no text (is it compressed?): give the log itself, for example with zstdcat FILE | fleetctl doctor -", name)
	}
	return log, nil
}

// readPackedLog reads a log that gzip may have packed, as rotation leaves it.
func readPackedLog(in io.Reader) (outcome.Log, error) {
	buffered := bufio.NewReader(in)
	if head, _ := buffered.Peek(3); string(head) != "\x1f\x8b\x08" { // an error comes again when it is read
		return outcome.ReadLog(buffered)
	}
	unpacked, err := gzip.NewReader(buffered)
	if err != nil {
		return outcome.Log{}, fmt.Errorf("unpack the log: %w", err)
	}
	return outcome.ReadLog(unpacked)
}

// severalRefusals says which of several refusals is told.
func (a *app) severalRefusals(log outcome.Log) {
	if log.LivedThrough > 0 {
		fmt.Fprintf(a.Err, "the run lived through a refusal in line %d; this is about the later one in line %d\n", log.LivedThrough, log.Line)
		return
	}
	if log.Refusals < 2 {
		return
	}
	if log.Processes > 1 && log.Line == log.FirstLine {
		fmt.Fprintf(a.Err, "%d refusals in this log, by %d processes or GPUs at once; this is about the first, in line %d\n", log.Refusals, log.Processes, log.Line)
		return
	}
	first := "in line " + fmt.Sprint(log.FirstLine)
	if log.First.Tried != nil {
		first += ", when " + log.First.Tried.String() + " was asked for"
	}
	fmt.Fprintf(a.Err, "%d refusals in this log; this is about the one in line %d; the first is %s (%s)\n", log.Refusals, log.Line, first, log.First.Kind)
}

// write shows the document to a person: what is known, then the advice.
func (d DoctorDocument) write(w io.Writer, line int) error {
	t := cli.NewTable(w, "kind", d.Kind+" ("+doctorKind(d.Kind)+")")
	if line > 1 {
		t.Row("line", fmt.Sprint(line))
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
			t.Row(row.name, sizeInText(*row.bytes))
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", cli.Wrap(d.Advice, 100))
	return err
}

// sizeInText is a size with two decimals, as exact as the texts print them.
func sizeInText(b proto.Bytes) string {
	if b >= proto.GiB {
		return fmt.Sprintf("%.2f GiB", float64(b)/float64(proto.GiB))
	}
	return fmt.Sprintf("%.2f MiB", float64(b)/float64(proto.MiB))
}

// doctorKind is a kind in words.
func doctorKind(kind string) string {
	words := map[string]string{
		outcome.KindOOM: "the card is full", outcome.KindAtCap: "refused by a cap, not by the card",
		outcome.KindOtherTenant: "other processes hold the card", outcome.KindFreeExceedsTried: "refused although the card had room",
		outcome.KindUnaccounted: "somebody unnamed holds the card", outcome.KindHostSpill: "GPU memory spills to the host",
		outcome.KindTruncated: "out of memory, sentence cut short", outcome.KindNoSize: "out of memory, no sizes",
		outcome.KindAsyncBackend: "the driver's own pool refused", outcome.KindNCCL: "NCCL could not get memory",
		outcome.KindXLA: "XLA could not get memory", outcome.KindTF: "TensorFlow could not get memory",
		outcome.KindMaybe: "may hide an out-of-memory", outcome.KindHostOOM: "the host's memory, not the GPU's",
		outcome.KindHostOOMKill: "killed for the host's memory", outcome.KindBogus: "the size asked for is no size",
		outcome.KindEnvFault: "the machine, its driver or a setting", outcome.KindNotOOM: "nothing here says that memory was refused",
		outcome.KindUnrecognised: "an error speaks of memory in unknown words",
	}
	return words[kind]
}
