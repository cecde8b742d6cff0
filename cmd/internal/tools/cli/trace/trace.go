// Package trace holds the commands that list, replay, convert and show recordings. They
// parse flags and print; decisions belong to the packages that they call. Start reading
// at Commands.
package trace

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	c := a.NewFleetGroup("trace", "Recorded allocator traces: list, fetch, replay",
		a.traceListCommand(), a.traceGetCommand(), a.traceReplayCommand(), a.traceBoundaryCommand(), a.traceWhatIfCommand(),
		a.traceTopCommand(), a.traceDiffCommand(), a.traceConvertCommand(), a.traceShowCommand(), a.traceGCCommand(), a.traceHealCommand())
	return []*cobra.Command{c}
}

func (a *app) traceListCommand() *cobra.Command {
	var sweep string
	c := &cobra.Command{Use: "list", Short: "List the recorded traces", Args: cobra.NoArgs,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			id := proto.MatrixID(sweep)
			if sweep != "" {
				report, err := a.SweepNamed(ctx, client, sweep)
				if err != nil {
					return err
				}
				id = report.Matrix.ID
			}
			answer, err := client.Traces(ctx, id)
			if err != nil {
				return a.Explain(err)
			}
			return a.Show(answer, func(w io.Writer) {
				t := cli.NewTable(w, "TRACE", "CELL", "ORIGIN", "QUOTA", "OUTCOME", "EVENTS", "SIZE", "AGENT")
				for _, e := range answer.Traces {
					t.Row(string(e.Ref.Digest), e.Cell.String(), string(e.Origin), tracedQuota(e), string(e.Outcome), fmt.Sprint(e.Ref.Events), e.Ref.Size.String(), string(e.Agent))
				}
				t.Flush()
			})
		})}
	c.Flags().StringVar(&sweep, "sweep", "", "only traces of this sweep's cells; its id, or the name of its matrix")
	return c
}

// tracedQuota is the quota that a trace's run was given, with its kind.
func tracedQuota(e api.TraceEntry) string {
	if e.Quota == 0 {
		return "none"
	}
	return fmt.Sprintf("%s %s", e.QuotaKind, cli.MiB(e.Quota))
}

func (a *app) traceGetCommand() *cobra.Command {
	var out string
	var link bool
	c := &cobra.Command{Use: "get DIGEST", Short: "Fetch a trace file and check it against its digest", Args: cobra.ExactArgs(1),
		Long: `Get fetches a trace through a coordinator. With --url it prints an address of
the trace store instead, from which whoever has it can fetch this one file for
15 minutes, without a token: keep it out of logs and tickets, and compare what
comes (sha256sum) with DIGEST. That needs a store that clients can reach:
traces.public_url in the coordinators' configuration, or an S3 service that is
not on their own machine. The first 8 or more digits of DIGEST are enough.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			if link && out != "" {
				return exitcode.Usagef("--url prints an address and --output writes a file: give one of them")
			}
			if !digestOrStart.MatchString(args[0]) {
				return exitcode.Usagef("%q is not a trace: it is named by 64 lower-case hexadecimal digits; trace list shows them", args[0])
			}
			digest, err := a.completeDigest(ctx, client, args[0])
			if err != nil {
				return err
			}
			if link {
				return a.traceURL(ctx, client, digest)
			}
			out = cmp.Or(out, args[0]+".parquet")
			size, err := a.fetchTrace(ctx, client, digest, out)
			if err != nil {
				return err
			}
			return a.Print(map[string]any{"digest": digest, "size_bytes": size, "file": out}, "%s: %s, content matches its digest\n", out, proto.Bytes(size))
		})}
	c.Flags().StringVarP(&out, "output", "o", "", "file to write (default DIGEST.parquet)")
	c.Flags().BoolVar(&link, "url", false, "print a download URL that is valid for 15 minutes")
	return c
}

// traceURL prints an address that a trace can be fetched from.
func (a *app) traceURL(ctx context.Context, client *api.Client, digest proto.Digest) error {
	link, err := client.TraceURL(ctx, digest)
	if err != nil {
		return a.Explain(err)
	}
	if !a.JSON {
		fmt.Fprintf(a.Err, "valid until %s, for anyone who has the URL\n", link.Expires.Local().Format("2006-01-02 15:04:05"))
	}
	return a.Print(link, "%s\n", link.URL)
}
