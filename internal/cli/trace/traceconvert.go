package trace

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// cellFlags say of which cell a recording is that does not say so itself.
type cellFlags struct {
	seqLen, batch, chunk int
}

func (f *cellFlags) add(c *cobra.Command) {
	fl := c.Flags()
	fl.IntVar(&f.seqLen, "seq-len", 0, "the run's sequence length, where the recording does not say")
	fl.IntVar(&f.batch, "batch", 1, "sequences at once, with --seq-len")
	fl.IntVar(&f.chunk, "chunk-size", 0, "trunk chunk size, with --seq-len; 0 for none")
}

// set fills in what the recording does not say, and refuses to contradict it.
func (f *cellFlags) set(path string, meta *trace.Meta) error {
	switch cell := &meta.Cell; {
	case f.seqLen == 0:
		return nil
	case f.seqLen < 1 || f.batch < 1 || f.chunk < 0:
		return exitcode.Usagef("--seq-len and --batch are at least 1, --chunk-size at least 0")
	case cell.SeqLen != 0 && (cell.SeqLen != f.seqLen || cell.Batch != f.batch || cell.ChunkSize != f.chunk):
		return exitcode.Usagef("%s is of %s, and not of what --seq-len, --batch and --chunk-size say", path, cell)
	default:
		cell.SeqLen, cell.Batch, cell.ChunkSize = f.seqLen, f.batch, f.chunk
	}
	return nil
}

// CellsFlags are cellFlags for several recordings, in their order. One batch or
// chunk size holds for all.
type CellsFlags struct {
	seqLen, batch, chunk []int
}

func (f *CellsFlags) Add(c *cobra.Command) {
	fl := c.Flags()
	fl.IntSliceVar(&f.seqLen, "seq-len", nil, "sequence lengths of recordings that do not say theirs, like 128,192,256")
	fl.IntSliceVar(&f.batch, "batch", []int{1}, "sequences at once, with --seq-len: one for all, or one for each")
	fl.IntSliceVar(&f.chunk, "chunk-size", []int{0}, "trunk chunk sizes, with --seq-len: one for all, or one for each")
}

// Set fills in what recording i of n does not say.
func (f *CellsFlags) Set(i, n int, path string, meta *trace.Meta) error {
	if len(f.seqLen) == 0 {
		return nil
	}
	of := func(all []int) int { return all[min(i, len(all)-1)] }
	if len(f.seqLen) != n || len(f.batch) != 1 && len(f.batch) != n || len(f.chunk) != 1 && len(f.chunk) != n {
		return exitcode.Usagef("there are %d recordings: give --seq-len as many lengths, and --batch and --chunk-size one or as many", n)
	}
	one := cellFlags{of(f.seqLen), of(f.batch), of(f.chunk)}
	if one.seqLen == 0 {
		return exitcode.Usagef("--seq-len is at least 1")
	}
	return one.set(path, meta)
}

// WholeRun refuses a recording from which no program can be made.
func WholeRun(name string, rec *trace.Recording) error {
	if err := usable(name, rec); err != nil {
		return err
	}
	g := gapsOf(rec)
	switch {
	case slices.ContainsFunc(rec.Events, func(e allocator.Event) bool { return e.Action == allocator.OOM }):
		return exitcode.Usagef("%s ends in an out-of-memory, and a program is built from whole runs: record one without the quota", name)
	case g.Before > 0:
		return exitcode.Usagef("%s is not of a whole run, from which programs are built: %s; %s", name, g.began(), g.record())
	}
	return nil
}

func (a *app) traceConvertCommand() *cobra.Command {
	var f ReplayFlags
	var cell cellFlags
	var out string
	c := &cobra.Command{Use: "convert TRACE", Short: "Write a recording as Parquet, or as a snapshot for PyTorch's viewer", Args: cobra.ExactArgs(1),
		Long: `Convert writes a recording in the form that the name of the new file says:
Parquet for .parquet, a memory snapshot of PyTorch for .pickle. The snapshot opens
on https://docs.pytorch.org/memory_viz and with python -m torch.cuda._memory_viz.
Stacks of the program are not carried over.`,
		Example: "  fleetctl trace convert run.pickle -o run.parquet\n  fleetctl trace convert L384_B1.parquet -o L384_B1.pickle",
		RunE: func(_ *cobra.Command, args []string) error {
			write, err := writerFor(out)
			if err != nil {
				return err
			}
			device, err := deviceOf(f.device)
			if err != nil {
				return err
			}
			rec, err := OpenTrace(args[0], device)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if err := cell.set(args[0], &rec.Meta); err != nil {
				return err
			}
			if err := cli.ReplaceFile(out, func(w io.Writer) error { return write(rec, w) }); err != nil {
				return err
			}
			events := len(rec.Events) - rec.Missing.Before
			if a.JSON {
				return cli.WriteJSON(a.Out, map[string]any{"file": out, "events": events})
			}
			fmt.Fprintf(a.Out, "%s: %d events\n", out, events)
			return nil
		}}
	c.Flags().StringVarP(&out, "output", "o", "", "file to write: .parquet or .pickle (required)")
	f.addDevice(c)
	cell.add(c)
	return c
}

// writerFor tells the form by the name of the file that is to be written.
func writerFor(path string) (func(*trace.Recording, io.Writer) error, error) {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".parquet":
		return (*trace.Recording).Encode, nil
	case ".pickle", ".pkl":
		return func(r *trace.Recording, w io.Writer) error {
			s, err := r.Snapshot()
			if err != nil {
				return exitcode.WrongInput(err)
			}
			return snapshot.Write(w, s)
		}, nil
	}
	return nil, exitcode.Usagef("name the file to write with -o, ending in .parquet or .pickle")
}
