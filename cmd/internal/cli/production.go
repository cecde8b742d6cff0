package cli

import "github.com/spf13/cobra"

// ProductionFlag gives --production to a command that asks a fleet for a quota or a formula. With it, Client refuses
// every answer that is not safe for production, and the built-in measurements are never used.
func (a *App) ProductionFlag(c *cobra.Command) {
	c.Flags().BoolVar(&a.Production, "production", false,
		"refuse an answer unless it is trusted, and a fleet has measured it on a real GPU")
}
