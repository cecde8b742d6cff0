package fit

import (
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
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := a.Client()
			if err != nil {
				return err
			}
			options := api.WatchOptions{Kinds: strings.Split(kinds, ",")}
			if since >= 0 {
				from := uint64(since)
				options.Since = &from
			}
			lines := json.NewEncoder(a.Out)
			lines.SetEscapeHTML(false)
			return a.Explain(client.Watch(cmd.Context(), options, func(e api.Event) error { return lines.Encode(e) }))
		}}
	c.Flags().Int64Var(&since, "since", -1, "show changes after this log index, 0 for all (default: from now on)")
	c.Flags().StringVar(&kinds, "kinds", "coefficients", "kinds of changes, separated by commas: coefficients, boundaries, sweeps, programs")
	return c
}
