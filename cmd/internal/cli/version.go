package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/proto"
)

// build is what `fleetctl version --json` prints.
type build struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Protocol int    `json:"protocol"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Notices  string `json:"notices,omitempty"`
}

func (a *App) versionCommand() *cobra.Command {
	var notices bool
	c := &cobra.Command{Use: "version", Short: "Print the version of this build", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return a.printVersion(notices) }}
	c.Flags().BoolVar(&notices, "notices", false, "also print the licences of the bundled libraries")
	return c
}

// versionFlag makes `fleetctl --version` the same as `fleetctl version`. Cobra's own
// flag would not heed --json.
func (a *App) versionFlag(root *cobra.Command) {
	asked, otherwise := root.Flags().Bool("version", false, "print the version of this build"), root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *asked {
			return a.printVersion(false)
		}
		return otherwise(cmd, args)
	}
}

func (a *App) printVersion(notices bool) error {
	b := build{Version: a.Version, Commit: deploy.Commit(), Protocol: proto.Version,
		Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if notices {
		b.Notices = deploy.Notices()
	}
	details := fmt.Sprintf("protocol %d, %s, %s", b.Protocol, b.Go, b.Platform) + Prefixed(", commit ", b.Commit)
	return a.Print(b, "fleetctl %s (%s)\n%s", b.Version, details, b.Notices)
}
