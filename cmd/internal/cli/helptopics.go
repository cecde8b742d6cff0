package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/reference"
)

// helpTopics are what `fleetctl help TOPIC` prints: the pages of docs/reference.
// A page is laid out only when it is asked for, so that other commands do not wait for that.
func helpTopics() []*cobra.Command {
	var commands []*cobra.Command
	for _, topic := range reference.Topics() {
		command := &cobra.Command{Use: topic.Name, Short: topic.Title}
		command.SetHelpFunc(func(c *cobra.Command, _ []string) {
			fmt.Fprint(c.OutOrStdout(), topic.Text())
		})
		commands = append(commands, command)
	}
	return commands
}

// wrapFlagHelp makes the help of all commands break the descriptions of their flags at TextWidth.
func wrapFlagHelp(root *cobra.Command) {
	wrapped := fmt.Sprintf(".FlagUsagesWrapped %d", TextWidth)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", wrapped))
}
