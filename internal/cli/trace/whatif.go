package trace

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) traceWhatIfCommand() *cobra.Command {
	var extra []string
	f := defaultReplayFlags()
	c := &cobra.Command{Use: "what-if TRACE", Short: "Compare allocator settings for a recorded run, best first", Args: cobra.ExactArgs(1),
		Example: "  fleetctl trace what-if L384_B1.parquet --setting garbage_collection_threshold:0.8",
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, conf := range extra { // before the file, which takes longer
				if err := recording.CheckEnv([]string{allocator.EnvConf + "=" + conf}); err != nil {
					return err
				}
			}
			run, err := f.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			rows, err := run.Compare(recording.CompareOptions{Extra: extra, Stop: endsWith(cmd.Context())})
			if err != nil {
				return err
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, map[string]any{"settings": rows})
			}
			boundary := "BOUNDARY"
			if rows[0].Bound != "" {
				boundary = strings.ToUpper(strings.ReplaceAll(rows[0].Bound, "_", " "))
			}
			t := cli.NewTable(a.Out, "SETTING", boundary, "SAVES", "NO-RETRY", "FAIL BANDS", "RESERVED")
			for _, r := range rows {
				saves := cli.MiB(proto.Bytes(r.Saves))
				if r.Saves < 0 {
					saves = "-" + cli.MiB(proto.Bytes(-r.Saves))
				}
				t.Row(cmp.Or(r.Setting, "(default)"), cli.MiB(r.Boundary.Boundary.Boundary), saves, cli.MiB(r.NoRetry), cli.ShortBands(r.Boundary.Boundary), cli.MiB(proto.Bytes(r.PeakReserved)))
			}
			if err := t.Flush(); err != nil {
				return err
			}
			return writeWarnings(a.Out, rows)
		}}
	f.addDevice(c)
	c.Flags().StringArrayVar(&extra, "setting", nil, "another value of PYTORCH_CUDA_ALLOC_CONF to compare; may be repeated")
	return c
}

// writeWarnings says under the table which settings have which drawback.
func writeWarnings(w io.Writer, rows []recording.Comparison) error {
	var order []string
	settings := map[string][]string{}
	for _, r := range rows {
		if r.Warning = cmp.Or(r.Error, r.Warning); r.Warning == "" {
			continue
		}
		if settings[r.Warning] == nil {
			order = append(order, r.Warning)
		}
		settings[r.Warning] = append(settings[r.Warning], r.Setting)
	}
	if len(order) > 0 {
		fmt.Fprintln(w)
	}
	for _, warning := range order {
		if err := cli.WriteNote(w, "", "note: "+strings.Join(settings[warning], " and ")+": "+warning); err != nil {
			return err
		}
	}
	return nil
}
