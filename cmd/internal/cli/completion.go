package cli

import (
	"context"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// completionWait is how long a shell that completes a word waits for a fleet.
const completionWait = 2 * time.Second

// completions tells the shell which words may follow: the values of flags that
// take one of a few, and what the fleet has of what a command names.
func (a *App) completions(root *cobra.Command) {
	each(root, func(c *cobra.Command) {
		for name, values := range map[string][]string{"kind": {"allocator", "process", "device"}, "origin": {"measured", "simulated", "imported"}, "format": nil} {
			// Look among all flags first, because cobra copies the command's own ones each time.
			if c.Flags().Lookup(name) == nil || c.LocalNonPersistentFlags().Lookup(name) == nil {
				continue
			}
			if values == nil {
				values = listed.Split(c.Flags().Lookup(name).Usage, -1) // its help is the list
			}
			if err := c.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)); err != nil {
				panic("a flag's words are registered once: " + err.Error())
			}
		}
		switch c.CommandPath() {
		case "fleetctl matrix status", "fleetctl matrix cancel", "fleetctl matrix acknowledge":
			c.ValidArgsFunction = a.complete(sweepNames, cobra.ShellCompDirectiveNoFileComp)
		case "fleetctl matrix diff": // which takes files as well
			c.ValidArgsFunction = a.complete(sweepNames, cobra.ShellCompDirectiveDefault)
		case "fleetctl agents drain":
			c.ValidArgsFunction = a.complete(agentNames, cobra.ShellCompDirectiveNoFileComp)
		}
	})
}

// listed is what stands between the words of a list in a flag's help.
var listed = regexp.MustCompile(`, | or `)

// each calls do for a command and all below it.
func each(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		each(sub, do)
	}
}

// complete makes a shell's question of one for the fleet. Where no fleet answers
// in time nothing is offered: a word that is typed is no place for errors.
func (a *App) complete(ask func(context.Context, *api.Client) []string, then cobra.ShellCompDirective) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		client, err := a.Client()
		if err != nil {
			return nil, then
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionWait)
		defer cancel()
		return ask(ctx, client), then
	}
}

func sweepNames(ctx context.Context, client *api.Client) []string {
	list, _ := client.Sweeps(ctx)
	return lists.Map(list.Sweeps, func(s registry.Summary) string { return cobra.CompletionWithDesc(string(s.Matrix.ID), s.State) })
}

func agentNames(ctx context.Context, client *api.Client) []string {
	list, _ := client.Agents(ctx)
	return lists.Map(list.Agents, func(g proto.AgentInfo) string { return cobra.CompletionWithDesc(string(g.ID), string(g.State)) })
}
