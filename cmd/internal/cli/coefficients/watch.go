package coefficients

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func (a *app) watchCommand() *cobra.Command {
	var since int64
	var kinds string
	c := &cobra.Command{Use: "watch", Short: "Follow changes as they are committed, one JSON document a line", Args: cobra.NoArgs,
		Long: `Watch prints each change on a line: coefficients, and with --kinds boundaries,
sweeps and programs. If a coordinator stops, it continues on another without a
gap. To resume later, pass a line's index to --since.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			options := api.WatchOptions{Kinds: strings.Split(kinds, ",")}
			if since >= 0 {
				options.Since = new(uint64(since))
			}
			lines := json.NewEncoder(a.Out)
			lines.SetEscapeHTML(false)
			return a.Explain(client.Watch(ctx, options, func(e api.Event) error { return lines.Encode(e) }))
		})}
	c.Flags().Int64Var(&since, "since", -1, "show changes after this log index, 0 for all (default: from now on)")
	c.Flags().StringVar(&kinds, "kinds", "coefficients", "kinds of changes, separated by commas: coefficients, boundaries, sweeps, programs")
	return c
}
