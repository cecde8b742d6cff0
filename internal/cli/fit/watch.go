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
sweeps and programs. It goes on at another coordinator when one stops, where it
was. A line's index is the position to go on from with --since.`,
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
	c.Flags().Int64Var(&since, "since", -1, "the position after which changes are wanted, 0 for all that is there (default: from now on)")
	c.Flags().StringVar(&kinds, "kinds", "coefficients", "kinds of changes, separated by commas: coefficients, boundaries, sweeps, programs")
	return c
}
