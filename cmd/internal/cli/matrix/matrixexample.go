package matrix

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func (a *app) matrixExampleCommand() *cobra.Command {
	names := strings.Join(deploy.Examples(), ", ")
	return &cobra.Command{Use: "example [NAME]", Short: "Print a matrix file to start from", Args: cobra.MaximumNArgs(1), ValidArgs: deploy.Examples(),
		Long:    "Print a matrix file to start from. The default, esmfold-small, needs no GPU.\nAvailable: " + names + ".",
		Example: "  fleetctl matrix example | fleetctl dev --submit -\n  fleetctl matrix example nightly > nightly.yaml",
		RunE: func(_ *cobra.Command, args []string) error {
			name := "esmfold-small"
			if len(args) > 0 {
				name = strings.TrimSuffix(args[0], ".yaml")
			}
			source, ok := deploy.Example(name)
			if !ok {
				return exitcode.Usagef("there is no example %q; choose from %s", name, names)
			}
			return a.Print(map[string]string{"name": name, "source": source}, "%s", source)
		}}
}
