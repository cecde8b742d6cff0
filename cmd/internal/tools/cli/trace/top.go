package trace

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const stacksAdvice = "record again with `fleetctl measure -- COMMAND`, or with " + recording.RecordLine

type topOptions struct {
	replayFlags
	limit  int
	stacks bool
}

func (a *app) traceTopCommand() *cobra.Command {
	var o topOptions
	c := &cobra.Command{Use: "top TRACE", Short: "List the lines of your code that hold the most GPU memory", Args: cobra.ExactArgs(1),
		Long: `Top lists the tensors that are alive at the peak, or when the job ran out of memory,
by the innermost line of your own code. The library frames that allocated them are
indented beneath. The backward pass has no Python stack and gets a row of its own.

Weights, gradients, optimizer state and activations are inferred from stacks, sizes
and lifetimes. What cannot be identified, such as inputs, counts as "other".`,
		Example: "  fleetctl trace top train.memory.parquet\n  fleetctl trace top snapshot.pickle --limit 1 --stacks",
		RunE:    func(_ *cobra.Command, args []string) error { return a.runTop(args[0], o) }}
	addLimitFlag(c, &o.limit, 5)
	c.Flags().BoolVar(&o.stacks, "stacks", false, "under each of your lines, list all library calls with their whole Python stacks")
	o.addDevice(c)
	return c
}

func addLimitFlag(c *cobra.Command, limit *int, value int) {
	c.Flags().IntVarP(limit, "limit", "n", value, "number of lines to list; 0 for all (--json always has all)")
	c.PreRunE = func(*cobra.Command, []string) error {
		if *limit < 0 {
			return exitcode.Usagef("--limit must be 0 or more")
		}
		return nil
	}
}

func applyLimit[T any](all []T, limit int) (shown, rest []T) {
	if limit == 0 || limit > len(all) {
		return all, nil
	}
	return all[:limit], all[limit:]
}

// readDevice reads the chosen device of a recording, and names it if there are several.
func (a *app) readDevice(path, flag string) (*trace.Recording, error) {
	device, err := deviceOf(flag)
	if err != nil {
		return nil, err
	}
	rec, err := recording.Read(path, device)
	if err == nil && flag == "" && len(rec.Devices) > 1 {
		fmt.Fprintf(a.Err, "%s has %d GPUs; using device %d (see --device)\n", path, len(rec.Devices), rec.Device)
	}
	return rec, exitcode.WrongInput(err)
}

func (a *app) runTop(path string, o topOptions) error {
	rec, err := a.readDevice(path, o.device)
	if err != nil {
		return err
	}
	p := memprofile.Top(rec)
	if !p.HasStacks {
		return exitcode.Usagef("%s: %w: %s", path, memprofile.ErrNoStacks, stacksAdvice)
	}
	if rec.Missing.Before > 0 || rec.Missing.Start {
		fmt.Fprintln(a.Err, "the recording lacks the start of the run, which may have had a higher peak")
	}
	if event, ended := memprofile.LastRefusal(rec); event >= 0 && !ended {
		fmt.Fprintln(a.Err, "the job continued after a refused request, so this shows the peak")
	}
	if a.JSON {
		return cli.WriteJSON(a.Out, p)
	}
	when := "at the peak"
	if p.Refused != nil {
		when = "when the job ran out of memory"
	} else if p.Peak != nil {
		when += ", which is reached " + p.Peak.Phrase()
	}
	t := cli.NewTable(a.Out, "tensors", memprofile.Size(p.Bytes)+" "+when)
	if p.Refused != nil {
		t.Field("refused", memprofile.Size(p.Refused.Bytes)+" "+p.Refused.Origin().String())
	}
	if split := p.Split(); split != "" {
		name := "used for"
		for kinds := range slices.Chunk(strings.SplitAfter(split, ", "), 4) {
			t.Row(name, strings.TrimSpace(strings.Join(kinds, "")))
			name = " "
		}
	}
	t.Flush()
	o.writeLines(a.Out, p)
	return nil
}

func (o topOptions) writeLines(w io.Writer, p memprofile.Profile) {
	fmt.Fprintln(w)
	shown, rest := applyLimit(p.Lines, o.limit)
	left := p.Bytes
	for _, line := range shown {
		name := line.Name()
		if use := line.Use(); use != "" {
			name += " (" + use + ")"
		}
		fmt.Fprintf(w, "%10s %3.0f%%  %s\n", memprofile.Size(line.Bytes), 100*float64(line.Bytes)/float64(max(1, p.Bytes)), name)
		left -= line.Bytes
		for i, call := range line.Calls {
			if !o.stacks && (i > 2 || i > 0 && call.Bytes < p.Bytes/10 || call.Location == line.Location) {
				continue
			}
			fmt.Fprintf(w, "%27s  %s\n", memprofile.Size(call.Bytes), call.Name())
			for k := 0; o.stacks && k < len(call.Stack); k++ {
				fmt.Fprintf(w, "%31s%s\n", "", call.Stack[k].Name())
			}
		}
	}
	if len(rest) > 0 {
		fmt.Fprintf(w, "%10s       %s (--limit 0 lists all)\n", memprofile.Size(left),
			lists.Counted(len(rest), "more line"))
	}
}
