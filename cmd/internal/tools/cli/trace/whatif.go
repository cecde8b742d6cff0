package trace

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) traceWhatIfCommand() *cobra.Command {
	var extra []string
	f := replayFlags{ReplayFlags: cli.ReplayFlags{Kind: string(proto.QuotaAllocator)}}
	c := &cobra.Command{Use: "what-if TRACE", Short: "Compare allocator settings for a recorded run, best first", Args: cobra.ExactArgs(1),
		Example: "  fleetctl trace what-if L384_B1.parquet --setting garbage_collection_threshold:0.8",
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, conf := range extra { // before the file, which takes longer
				if err := recording.CheckEnv([]string{allocator.EnvConf + "=" + conf}); err != nil {
					return err
				}
			}
			return a.compareSettings(cmd.Context(), args[0], f, extra)
		}}
	f.addDevice(c)
	f.addExhaustive(c)
	c.Flags().StringArrayVar(&extra, "setting", nil, "another value of PYTORCH_CUDA_ALLOC_CONF to compare; may be repeated")
	return c
}

// compareSettings prints the run's own boundary at once, then the comparison.
func (a *app) compareSettings(ctx context.Context, path string, f replayFlags, extra []string) error {
	_, stop := cli.ShowProgress(a.Err, "analyzing "+path)
	defer stop()
	run, err := f.open(ctx, path)
	if err != nil {
		return err
	}
	own, err := run.FindBoundary(endsWith(ctx))
	if err != nil {
		return err
	}
	stop()
	if !a.JSON && own.Exact() {
		fmt.Fprintf(a.Out, "boundary as recorded: %s\n\n", cli.MiB(own.Least()))
	}
	progress, stop := cli.ShowProgress(a.Err, "comparing settings")
	rows, err := run.Compare(recording.CompareOptions{Extra: extra, Base: &own, Stop: endsWith(ctx), Progress: func(done, total int) {
		progress(fmt.Sprintf("compared %d of %d settings", done, total))
	}})
	stop()
	if err != nil {
		return err
	}
	file := cli.Quoted(path)
	if f.device != "" {
		file += " --device " + cli.Quoted(f.device)
	}
	return a.Show(map[string]any{"settings": rows}, func(w io.Writer) { writeComparisons(w, file, rows, own.Bounds) })
}

func writeComparisons(w io.Writer, file string, rows []recording.Comparison, bounds *recording.Bounds) {
	heading, notes := "BOUNDARY", groupWarnings(rows)
	switch rows[0].Bound {
	case recording.AtLeast:
		heading, notes = "AT LEAST", append(notes, bounds.Reason)
	case recording.Estimate:
		heading, notes = "ESTIMATE", append(notes, "these are estimates for the recorded part only, and the whole job may need more: "+bounds.Reason)
	}
	t, sampled := cli.NewTable(w, "SETTING", heading, "SAVES", "NO-RETRY", "FAIL BANDS", "RESERVED"), false
	for _, r := range rows {
		boundary := cli.MiB(r.Boundary.Boundary.Boundary)
		if r.SampledAbove > 0 {
			boundary, sampled = boundary+" *", true
		}
		t.Row(cmp.Or(r.Setting, "(default)"), boundary, cli.MiB(proto.Bytes(r.Saves)), cli.MiB(r.NoRetry), cli.ShortBands(r.Boundary.Boundary), cli.MiB(proto.Bytes(r.PeakReserved)))
	}
	t.Flush()
	if sampled {
		notes = append(notes, "* not searched in full: a larger quota may still fail (--exhaustive searches all)")
	}
	fmt.Fprintln(w)
	cli.WriteNotes(w, "", "note: ", notes)
	if bounds != nil {
		cli.WriteNote(w, "", "next: "+bounds.RecordNext)
	} else {
		fmt.Fprintln(w, "next: this command gives the cap to set")
		fmt.Fprintf(w, "  fleetctl trace boundary %s --env %s=%s\n", file, allocator.EnvConf, rows[0].Setting)
	}
}

// groupWarnings returns each warning once, with the settings that it applies to.
func groupWarnings(rows []recording.Comparison) (warnings []string) {
	warningOf := func(r recording.Comparison) string { return cmp.Or(r.Error, r.Warning) }
	for _, group := range lists.Group(rows, warningOf) {
		settings := lists.Map(group, func(r recording.Comparison) string { return r.Setting })
		if warning := warningOf(group[0]); warning != "" {
			warnings = append(warnings, strings.Join(settings, ", ")+": "+warning)
		}
	}
	return warnings
}
