package trace

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// replayFlags are the flags of the commands that read a recording.
type replayFlags struct {
	cli.ReplayFlags
	device     string
	exhaustive bool
}

func (f *replayFlags) addExhaustive(c *cobra.Command) {
	c.Flags().BoolVar(&f.exhaustive, "exhaustive", false, "search every quota, even if that takes minutes")
}

// addDevice gives a command that reads a trace the flag for snapshots of several.
func (f *replayFlags) addDevice(c *cobra.Command) {
	c.Flags().StringVar(&f.device, "device", "", "the device number, for a snapshot of several GPUs (default: the one with most memory reserved)")
}

// deviceOf reads the flag.
func deviceOf(text string) (int, error) {
	if text == "" {
		return trace.MostUsed, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, exitcode.Usagef("--device is the number of a device, like 0, not %q", text)
	}
	return n, nil
}

// endsWith returns a stop function that reports whether the command was cancelled.
func endsWith(ctx context.Context) func() bool { return func() bool { return ctx.Err() != nil } }

// open reads and checks a recording, and applies the flags to it.
func (f *replayFlags) open(ctx context.Context, path string) (*recording.Run, error) {
	if err := recording.CheckEnv(f.Env); err != nil { // before the file, which takes longer
		return nil, err
	}
	if path == "-" {
		return nil, exitcode.Usagef("a recording is not read from stdin: name the file")
	}
	device, err := deviceOf(f.device)
	if err != nil {
		return nil, err
	}
	r, err := recording.Open(path, device, endsWith(ctx))
	if errors.Is(err, fs.ErrNotExist) && trace.ValidDigest(proto.Digest(path)) {
		return nil, exitcode.Usagef("no such file; if this is the digest of a stored trace, fetch it first with `fleetctl trace get %s -o FILE`", path)
	}
	if err != nil {
		return nil, err
	}
	if f.exhaustive {
		r = r.Exhaustive()
	}
	return f.Apply(r)
}

func (a *app) traceReplayCommand() *cobra.Command {
	var f replayFlags
	var amount string
	c := &cobra.Command{Use: "replay TRACE", Short: "Check whether a recorded run fits under a quota or setting", Args: cobra.ExactArgs(1),
		Long: `Replay runs a recorded trace through the model of PyTorch's caching allocator.

Only the allocator's own variables can be replayed; any other may change the
job and is refused. Under a device or process quota the bytes outside the
allocator are taken from the recording, and within 16 MiB of the edge the
outcome is "undetermined".`,
		Example: "  fleetctl trace replay L384_B1.parquet --quota 11014MiB --env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True",
		RunE: func(cmd *cobra.Command, args []string) error {
			quota, err := cli.ParseAmountFlag("--quota", amount)
			if err != nil {
				return err
			}
			r, err := f.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			d, err := r.Replay(quota, endsWith(cmd.Context()))
			if err != nil {
				return err
			}
			return a.Show(d, func(w io.Writer) {
				t := cli.NewTable(w, "outcome", d.Outcome)
				under := "no quota"
				if quota > 0 {
					under = f.Kind + " quota " + cli.MiB(quota)
				}
				t.Row("under", f.Describe(under, r.Meta))
				t.Row("peak reserved", cli.MiB(proto.Bytes(d.PeakRes)))
				t.Row("peak allocated", cli.MiB(proto.Bytes(d.PeakAlloc)))
				t.Row("allocator retries", fmt.Sprint(d.Retries))
				t.Row("refused request", cli.MiB(proto.Bytes(d.TriedBytes)))
				t.Fields("note", lists.AddNew(d.Notes, d.Note))
				t.Flush()
			})
		}}
	cli.AmountFlag(c, &amount, "quota", "the quota, in bytes or with MiB or GiB (default none)")
	f.Add(c)
	f.addDevice(c)
	return c
}
