package trace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// Candidates are the settings that `trace what-if` compares, beside the
// recording's own.
func Candidates() []string {
	return []string{
		"", "expandable_segments:True", "max_split_size_mb:64", "max_split_size_mb:128", "max_split_size_mb:256", "max_split_size_mb:512",
		"roundup_power2_divisions:4", "roundup_power2_divisions:8", "expandable_segments:True,max_split_size_mb:128",
	}
}

// WhatIfRow is one setting's line.
type WhatIfRow struct {
	Setting string `json:"setting"`
	BoundaryDocument
	PeakReserved int64 `json:"peak_reserved_bytes"`
	// Saves is how much lower the boundary is than the recording's own
	// setting's; negative when it is higher.
	Saves int64 `json:"saves_bytes"`
	// MappedUpTo is the largest quota that was looked at, where that is not the
	// setting's own no-retry quota.
	MappedUpTo int64  `json:"mapped_up_to_bytes,omitempty"`
	Warning    string `json:"warning,omitempty"`
	// Bound is "at_least" where the recording ends in an out-of-memory: the whole run
	// may need more than the boundary.
	Bound string `json:"bound,omitempty"`
}

func (a *app) traceWhatIfCommand() *cobra.Command {
	var extra []string
	f := ReplayFlags{CapKind: string(proto.QuotaAllocator)}
	c := &cobra.Command{Use: "what-if TRACE", Short: "Compare allocator settings for a recorded run, best first", Args: cobra.ExactArgs(1),
		Example: "  fleetctl trace what-if L384_B1.parquet --setting garbage_collection_threshold:0.8",
		RunE: func(cmd *cobra.Command, args []string) error {
			rows, err := WhatIf(cmd.Context(), args[0], f, append(Candidates(), extra...))
			if err != nil {
				return err
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, map[string]any{"settings": rows})
			}
			boundary := "BOUNDARY"
			if rows[0].Bound != "" {
				boundary = "AT LEAST"
			}
			t := cli.NewTable(a.Out, "SETTING", boundary, "SAVES", "NO-RETRY", "FAIL BANDS", "RESERVED")
			for _, r := range rows {
				saves := cli.MiB(proto.Bytes(r.Saves))
				if r.Saves < 0 {
					saves = "-" + cli.MiB(proto.Bytes(-r.Saves))
				}
				t.Row(cmp.Or(r.Setting, "(default)"), cli.MiB(r.Boundary.Boundary), saves, cli.MiB(r.NoRetry), cli.ShortBands(r.Boundary), cli.MiB(proto.Bytes(r.PeakReserved)))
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
func writeWarnings(w io.Writer, rows []WhatIfRow) error {
	var order []string
	settings := map[string][]string{}
	for _, r := range rows {
		if r.Warning == "" {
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

// WhatIf maps a trace under each setting, lowest boundary first. Settings are
// read before the trace is, so that a wrong one is refused at once.
func WhatIf(ctx context.Context, path string, f ReplayFlags, settings []string) ([]WhatIfRow, error) {
	var rows []WhatIfRow
	for i, conf := range settings {
		if slices.Contains(settings[:i], conf) {
			continue
		}
		if err := new(replaySettings).wantConf(conf); err != nil {
			return nil, exitcode.WrongInput(err)
		}
		rows = append(rows, WhatIfRow{Setting: conf})
	}
	own, err := openReplay(path, f)
	if err != nil {
		return nil, err
	}
	own.stop = endsWith(ctx)
	if _, err := own.checked(); err != nil {
		return nil, err
	}
	base, err := own.comparable(ctx, path)
	if err != nil {
		return nil, err
	}
	if own.gaps.refused != nil {
		for i := range rows {
			rows[i].Bound = "at_least"
		}
	}
	errs := make([]error, len(rows))
	var group sync.WaitGroup
	turn := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i := range rows {
		group.Go(func() {
			turn <- struct{}{}
			defer func() { <-turn }()
			errs[i] = rows[i].fill(ctx, *own, base)
		})
	}
	group.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	slices.SortStableFunc(rows, func(x, y WhatIfRow) int { return cmp.Compare(x.Boundary.Boundary, y.Boundary.Boundary) })
	return rows, nil
}

// comparable is the boundary that others are compared with. A recording that only
// says what its own lies between says nothing of other settings.
func (r *Recorded) comparable(ctx context.Context, path string) (BoundaryDocument, error) {
	why := r.outline(nil)
	if !r.gaps.unmodelled {
		base, _, err := r.Boundary(ctx)
		if err != nil || r.gaps.Before == 0 || base.Boundary.Boundary > onGrid(r.gaps.HeldBefore) {
			return base, err
		}
	}
	return BoundaryDocument{}, exitcode.Usagef("%s does not tell what other settings would do: %s; %s", path, why.Reason, why.RecordNext)
}

// fill maps the trace under a row's setting.
func (row *WhatIfRow) fill(ctx context.Context, r Recorded, base BoundaryDocument) error {
	if err := r.wantConf(row.Setting); err != nil {
		return exitcode.WrongInput(err)
	}
	wanted := r.wanted
	if wanted.Expandable && wanted.MaxSplit > 0 {
		// Reserved memory follows the quota all the way up: thousands of paths
		// that nobody asks for.
		r.ceiling = int64(base.NoRetry)
		row.MappedUpTo = r.ceiling
	}
	b, uncapped, err := r.Boundary(ctx)
	if err != nil {
		return fmt.Errorf("setting %q: %w", row.Setting, err)
	}
	row.BoundaryDocument, row.PeakReserved, row.Saves = b, uncapped.PeakReserved, int64(base.Boundary.Boundary-b.Boundary.Boundary)
	if int64(b.Boundary.Boundary) > row.MappedUpTo {
		row.MappedUpTo = 0
	}
	row.Warning = warning(row.Setting, wanted, uncapped.PeakReserved, base)
	if row.MappedUpTo > 0 {
		row.Warning += fmt.Sprintf("; mapped up to %s", cli.MiB(proto.Bytes(row.MappedUpTo)))
	}
	row.Warning = strings.Trim(row.Warning+"; "+strings.Join(r.Notes, "; "), "; ")
	return nil
}

// warning says what a setting does that its boundary does not show.
func warning(conf string, s allocator.Settings, uncapped int64, base BoundaryDocument) string {
	switch {
	case s.Expandable && s.MaxSplit > 0:
		return fmt.Sprintf("these two together make reserved memory run to whatever quota there is (uncapped: %s)", cli.MiB(proto.Bytes(uncapped)))
	case s.GCThreshold > 0:
		return "garbage collection acts under a cap only"
	case strings.HasPrefix(conf, "max_split") && uncapped > int64(base.NoRetry):
		return "needs less under a quota, more without one"
	}
	return ""
}
