package trace

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

func (a *app) traceConvertCommand() *cobra.Command {
	var f replayFlags
	var cell cli.CellFlags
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
			rec, err := recording.Read(args[0], device)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if err := cell.Set(args[0], &rec.Meta); err != nil {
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
	cell.Add(c)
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
