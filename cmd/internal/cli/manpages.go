package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

// ManCommand writes a man page for each command, for `make dist`.
func (a *App) ManCommand() *cobra.Command {
	return &cobra.Command{Use: "man FOLDER", Args: cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		// The generator reads Markdown, and our help is plain text with its own layout.
		plain := strings.NewReplacer("_", `\_`, "*", `\*`, "<", `\<`)
		escaped := map[*pflag.Flag]bool{}
		each(cmd.Root(), func(c *cobra.Command) {
			c.DisableAutoGenTag = true
			if c.Long != "" {
				c.Long = "```\n" + c.Long + "\n```"
			}
			c.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !escaped[f] {
					f.Usage, escaped[f] = plain.Replace(f.Usage), true
				}
			})
		})
		return doc.GenManTree(cmd.Root(), &doc.GenManHeader{Section: "1", Source: "OOMFleet " + a.Version, Manual: "OOMFleet"}, args[0])
	}}
}
