package coefficients

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// newestRevisions is how many revisions of each group the history shows without --all.
const newestRevisions = 10

func (a *app) coefficientHistoryCommand() *cobra.Command {
	var read reading
	var revision int
	var all bool
	c := &cobra.Command{Use: "history", Short: "List the coefficients of each group by revision", Args: cobra.NoArgs,
		Long: `History lists the revisions of each group's formulas, and says why each was made. A revision
also holds the peaks and the test runs, so its cap and reserve can be those of the one before.

Numbers can jump, because a workload's versions and parameters share them. After cluster
restore or recover they go on from the Unix time, as do raft indexes, and pins that were
lost are not found. Only an imported table that was lost altogether counts from 1 again,
so renew such pins.

Revision 0 is an up-to-date formula that cannot be pinned. You see it until the leader has
stored the change, during an upgrade, until a new coordinator has first started, and for a
list of drivers that includes an estimate.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			query := read.query()
			if revision > 0 {
				query.Set("revision", strconv.Itoa(revision))
			}
			answer, err := client.CoefficientHistory(ctx, query)
			if err != nil {
				return a.Explain(err)
			}
			return a.Show(answer, func(w io.Writer) { writeHistory(w, answer.History, all) })
		})}
	read.add(c)
	c.Flags().IntVar(&revision, "revision", 0, "only this revision of each group")
	c.Flags().BoolVar(&all, "all", false, "list old revisions too; --json always does")
	return c
}

func writeHistory(w io.Writer, history []api.CoefficientRevision, all bool) {
	shown := history
	if !all {
		shown = keepNewest(history)
	}
	t := cli.NewTable(w, "GROUP", "GPU", "ORIGIN", "REVISION", "INDEX", "FITTED", "TESTS", "NEWEST", "WHY")
	for _, r := range shown {
		newest := ""
		if r.Newest {
			newest = "yes"
		}
		checked := formulaset.Set(r.Coefficients).DescribeChecks()
		fitted := r.Fitted.Local().Format("2006-01-02 15:04:05")
		t.Row(nameGroup(r), r.Group.GPU, string(r.Origin), strconv.Itoa(r.Revision), strconv.FormatUint(r.Index, 10),
			fitted, checked, newest, cli.OneLine(r.Why))
	}
	t.Flush()
	if more := len(history) - len(shown); more > 0 {
		fmt.Fprintf(w, "... and %s; add --all to see them.\n", lists.Counted(more, "older revision"))
	}
}

// keepNewest leaves out the oldest revisions of each group. The history has them first.
func keepNewest(history []api.CoefficientRevision) (kept []api.CoefficientRevision) {
	groupOf := func(r api.CoefficientRevision) string {
		return fmt.Sprintln(nameGroup(r), r.Group.GPU, r.Group.Torch, r.Origin, r.QuotaKind)
	}
	for _, revisions := range lists.Group(history, groupOf) {
		kept = append(kept, revisions[max(0, len(revisions)-newestRevisions):]...)
	}
	return kept
}

// nameGroup names a revision's workload, driver, settings and parameters, and an unusual kind of quota.
func nameGroup(r api.CoefficientRevision) string {
	if r.AllDrivers {
		r.Group.Driver = "all"
	}
	suffix := ""
	if r.AllVersions {
		r.Group.Workload = r.Group.Workload.WithoutVersion()
		suffix = " (versions in use)"
	}
	if r.QuotaKind == proto.QuotaDevice || r.QuotaKind == proto.QuotaProcess {
		suffix += fmt.Sprintf(" (%s quotas)", r.QuotaKind)
	}
	return cli.OneLine(cli.GroupName(r.Group) + cli.Prefixed(" ", variant.Describe(r.Group.Workload)) + suffix)
}
