package trace

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

func (a *app) traceConvertCommand() *cobra.Command {
	var f replayFlags
	var cell cli.CellFlags
	var out string
	c := &cobra.Command{Use: "convert TRACE", Short: "Convert a recording to Parquet, a PyTorch snapshot or a pprof profile", Args: cobra.ExactArgs(1),
		Long: `Convert writes a recording, with its Python stacks, in the format that -o ends in:

  .parquet          a trace file, much smaller than a snapshot
  .pickle           a snapshot for https://docs.pytorch.org/memory_viz
  .pprof or .pb.gz  a heap profile for go tool pprof: inuse_space is what trace top
                    shows (-tags lists its kinds), alloc_space all allocations`,
		Example: "  fleetctl trace convert run.pickle -o run.parquet\n  fleetctl trace convert run.parquet -o run.pprof",
		RunE: func(_ *cobra.Command, args []string) error {
			kind, write, err := writerFor(out)
			if err != nil {
				return err
			}
			rec, err := a.readDevice(args[0], f.device)
			if err != nil {
				return err
			}
			if err := cell.Set(args[0], &rec.Meta); err != nil {
				return err
			}
			if err := kind.Write(out, func(w io.Writer) error { return write(rec, w) }); err != nil {
				return err
			}
			events := len(rec.Events) - rec.Missing.Before
			hint := ""
			if isPprof(out) {
				hint = "for a flame graph: go tool pprof -http=localhost:8080 " + cli.Quoted(out) + "\n"
			}
			return a.Print(map[string]any{"file": out, "events": events}, "%s: %d events\n%s", out, events, hint)
		}}
	c.Flags().StringVarP(&out, "output", "o", "", "file to write: .parquet, .pickle or .pprof (required)")
	f.addDevice(c)
	cell.Add(c)
	return c
}

func isPprof(path string) bool {
	name := strings.TrimSuffix(strings.ToLower(path), ".gz")
	return slices.Contains([]string{".pprof", ".prof", ".pb"}, filepath.Ext(name))
}

func writePprof(r *trace.Recording, w io.Writer) error {
	err := memprofile.WritePprof(r, w)
	if errors.Is(err, memprofile.ErrNoStacks) {
		return exitcode.Usagef("%w: %s", err, stacksAdvice)
	}
	return err
}

// writerFor tells the form by the name of the file that is to be written.
func writerFor(path string) (outfile.Kind, func(*trace.Recording, io.Writer) error, error) {
	if isPprof(path) {
		return profileFile, writePprof, nil
	}
	switch strings.ToLower(filepath.Ext(path)) {
	case ".parquet":
		return outfile.Trace, (*trace.Recording).Encode, nil
	case ".pickle", ".pkl":
		return snapshotFile, func(r *trace.Recording, w io.Writer) error {
			s, err := r.Snapshot()
			if err != nil {
				return exitcode.WrongInput(err)
			}
			return snapshot.Write(w, s)
		}, nil
	}
	return outfile.Kind{}, nil, exitcode.Usagef("name the file to write with -o, ending in .parquet, .pickle or .pprof")
}
