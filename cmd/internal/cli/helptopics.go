package cli

import (
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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
	addTemplateFunc()
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", " | listFlags"))
}

// addTemplateFunc runs once, since all commands share cobra's functions without a lock.
var addTemplateFunc = sync.OnceFunc(func() { cobra.AddTemplateFunc("listFlags", listFlags) })

// listFlags returns pflag's list of flags, without the "[=true|false]" that it puts after each switch.
func listFlags(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = plainSwitch{f.Value}
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsagesWrapped(TextWidth)
}

// plainSwitch hides a value's method IsBoolFlag, by which pflag decides to add that suffix.
type plainSwitch struct{ pflag.Value }
