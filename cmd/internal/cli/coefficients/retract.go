package coefficients

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) retractCommand() *cobra.Command {
	var read reading
	c := &cobra.Command{Use: "retract", Short: "Take back a wrong import", Args: cobra.NoArgs,
		Long: `Retract takes back the newest import of each group that the flags select. The import
before it becomes a new revision; without one, the group has no formulas any more. Pinned
revisions stay readable. It needs an admin token. For a wrong result of a sweep, see
fleetctl matrix retract.`,
		Example: "  fleetctl coefficients retract --workload my_runs --yes"}
	yes := cli.YesFlag(c)
	read.add(c)
	for _, name := range []string{"origin", "target", "compact", "consistent", "max-age"} {
		c.Flags().MarkHidden(name)
	}
	c.RunE = a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
		read.consistent = true
		query := read.query()
		if origin := query.Get("origin"); origin != "" && origin != string(proto.OriginImported) {
			return exitcode.Usagef("only imports can be retracted here; for the results of a sweep, use fleetctl matrix retract")
		}
		query.Set("origin", string(proto.OriginImported))
		answer, err := client.Coefficients(ctx, cli.WithEstimates(query))
		if err != nil {
			return a.Explain(err)
		}
		var r coordinator.RetractRequest
		for _, set := range formulaset.Split(answer.Coefficients) {
			r.Imports = append(r.Imports, coordinator.FormulaGroup{Group: set[0].Group, QuotaKind: set[0].QuotaKind})
		}
		if len(r.Imports) == 0 {
			return exitcode.Usagef("no imported coefficients match; fleetctl coefficients get --origin imported lists them")
		}
		return a.Retract(ctx, client, r, *yes)
	})
	return c
}
