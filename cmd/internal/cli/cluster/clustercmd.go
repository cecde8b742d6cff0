package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

func (a *app) clusterStatusCommand() *cobra.Command {
	return &cobra.Command{Use: "status", Short: "Show the coordinators, and whatever is wrong with the fleet", Args: cobra.NoArgs,
		Long: `Status asks one coordinator, which combines what all of them see. LAG is the
number of log entries that a member is behind, and AGE how stale its state may be. If
two members have different states at the same INDEX, the command says what to do and
exits with 1.

Below the table it lists each weakness of the fleet, as the Health page does (fleetctl
help metrics), and what is under way for jobs that have changed. These lines do not
change the exit code. --verbose adds whole errors and explanations, and the start of
each state's hash.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			status, err := client.Cluster(ctx)
			if err != nil {
				return a.Explain(err)
			}
			report := clusterReport{status, askHealth(ctx, client, status)}
			err = a.Show(report, func(w io.Writer) { report.write(w, a.Verbose()) })
			if err == nil && status.Leader != "" && len(report.Notes) > 0 { // the findings may lack them
				a.TellTroubles(ctx, client)
			}
			if i := slices.IndexFunc(report.Health.Findings, isAlarm); err == nil && i >= 0 {
				err = errors.New(report.Health.Findings[i].String())
			}
			return err
		})}
}

// clusterReport is the JSON document of `cluster status`.
type clusterReport struct {
	api.ClusterStatus
	api.Health
}

func (r clusterReport) write(w io.Writer, verbose bool) {
	writeCluster(w, r.ClusterStatus, verbose)
	writeFindings(w, r.Health, verbose)
}

// askHealth returns the fleet's findings. Those about the coordinators come from status, so that they agree with its table.
func askHealth(ctx context.Context, client *api.Client, status api.ClusterStatus) api.Health {
	ctx, cancel := context.WithTimeout(ctx, api.HealthTimeout)
	defer cancel()
	found, err := client.Health(ctx)
	if err != nil {
		note := statustext.Explain("only the coordinators were checked", err.Error(), statustext.NoteLimit)
		found.Notes = []string{note}
	}
	inStatus := []health.Kind{health.NoLeader, health.RegistryDiffers, health.CoordinatorDown, health.CoordinatorDisk}
	others := slices.DeleteFunc(found.Findings, func(f api.Finding) bool { return slices.Contains(inStatus, f.Kind) })
	found.Findings = health.Merge(others, status.Findings())
	return found
}

// isAlarm picks the finding that is the command's error.
func isAlarm(f api.Finding) bool { return f.Kind == health.RegistryDiffers }

func writeFindings(w io.Writer, h api.Health, verbose bool) {
	for _, f := range h.Findings {
		if !isAlarm(f) {
			fmt.Fprintln(w, statustext.Fold(f.Severity+": "+f.String()))
		}
		for _, line := range f.Lines() {
			fmt.Fprintln(w, statustext.Fold("  "+line))
		}
		detail := f.Detail
		if f.Sweeps != nil {
			detail = strings.Join(f.Details(), " ")
		}
		if verbose && !strings.Contains(f.Message, detail) {
			cli.WriteNote(w, "  ", detail)
		}
	}
	for _, activity := range h.UnderWay {
		fmt.Fprintln(w, statustext.Fold("under way: "+activity))
	}
	for _, note := range slices.Concat(h.Jobs, h.Notes) {
		fmt.Fprintln(w, statustext.Fold("note: "+note))
	}
	verdict := "nothing needs attention"
	if h.Empty {
		fmt.Fprintln(w, statustext.Fold("note: "+health.EmptyFleet))
		verdict = "nothing else needs attention"
	}
	if len(h.Findings)+len(h.UnderWay)+len(h.Notes) == 0 {
		fmt.Fprintln(w, verdict)
	}
}

func writeCluster(w io.Writer, s api.ClusterStatus, verbose bool) {
	if len(s.Members) == 0 {
		fmt.Fprintf(w, "only %s was asked, and it knows no members\n", s.Asked)
		return
	}
	t := cli.NewTable(w)
	row := func(hash string, cells ...string) {
		if verbose {
			cells = append(cells, hash)
		}
		t.Row(cells...)
	}
	row("HASH", "ID", "ROLE", "VOTE", "INDEX", "LAG", "AGE", "STATE", "RAFT", "API", "VERSION")
	for _, m := range s.Members {
		vote := map[bool]string{true: "yes", false: "not yet"}[m.Voter]
		if m.Role == "" {
			row("", m.ID, "unreachable", vote, "", "", "", "", m.RaftAddr, m.API, "")
			continue
		}
		row(fmt.Sprintf("%.12s", m.Hash), m.ID, m.Role, vote, fmt.Sprint(m.AppliedIndex), fmt.Sprint(m.Lag),
			describeAge(m.Age), m.State, m.RaftAddr, m.API, m.Version)
	}
	t.Flush()
	fmt.Fprintf(w, "%s; %s\n", leadText(s), answerText(s))
}

// describeAge leaves the cell empty for a member that has never heard from a leader, whose age is the longest duration.
func describeAge(seconds float64) string {
	if seconds >= time.Duration(math.MaxInt64).Seconds() {
		return ""
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Millisecond).String()
}

// leadText is who leads. Of a leader that has just died the others do not know
// yet.
func leadText(s api.ClusterStatus) string {
	for _, m := range s.Members {
		if m.ID == s.Leader && m.Role == "" {
			return s.Leader + " was the leader and is unreachable"
		}
	}
	if s.Leader == "" {
		return "no leader"
	}
	return s.Leader + " leads"
}

// answerText is what the silent ones cost.
func answerText(s api.ClusterStatus) string {
	if short := s.Voters/2 + 1 - s.Answering; short > 0 {
		return fmt.Sprintf("%d of %s answer, so there is no quorum and nothing can be written. "+
			"Start %d more, or see fleetctl cluster recover --help if their disks are lost",
			s.Answering, lists.Counted(s.Voters, "voter"), short)
	}
	if s.Voters == 1 {
		return "one coordinator, with no failover"
	}
	return fmt.Sprintf("%d of %d voters answer, %d more can fail without losing quorum",
		s.Answering, s.Voters, s.MayLose)
}

func (a *app) clusterJoinCommand() *cobra.Command {
	var m api.NewMember
	var file string
	c := &cobra.Command{Use: "join ID", Short: "Add a coordinator, or change its address", Args: cobra.ExactArgs(1),
		Long: `Join adds a coordinator to the cluster. Start it first, with join: true in its
configuration and an empty data_dir. It does not vote until it has caught up, so a
failed join cannot cost the quorum. For an existing member, join updates its
addresses. They come from --config, or from --raft and --api.`,
		Example: "  fleetctl cluster join d --config fleet.yaml\n  fleetctl cluster join b --raft 10.0.0.9:7300 --api https://10.0.0.9:7400",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			given := cmd.Flags().Changed
			if given("config") && (given("raft") || given("api")) {
				return errors.New("the addresses are given twice: pass either --config, or --raft and --api")
			}
			return nil
		},
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			m.ID = args[0]
			if file != "" {
				_, at, err := node.LoadCoordinator(file, m.ID)
				if err != nil {
					return err
				}
				m.RaftAddr, m.API = at.Raft, at.API
			}
			if m.RaftAddr == "" || m.API == "" {
				return exitcode.Usagef("the addresses of coordinator %s are missing: pass --config, or --raft and --api", m.ID)
			}
			done, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.NewMember, error) { return client.Join(ctx, m) })
			if err != nil {
				return a.Explain(err)
			}
			return a.Print(done, "%s is a member at %s; cluster status shows when it has caught up and votes\n", done.ID, done.RaftAddr)
		})}
	c.Flags().StringVar(&file, "config", "", "the fleet's configuration file, which has the addresses")
	c.Flags().StringVar(&m.RaftAddr, "raft", "", "its raft address, as host:port")
	c.Flags().StringVar(&m.API, "api", "", "base URL of the joining coordinator's API")
	return c
}

func (a *app) clusterRecoverCommand() *cobra.Command {
	var file, id string
	var sure bool
	c := &cobra.Command{Use: "recover --config FILE --id ID --yes", Short: "Rebuild the cluster from one coordinator after losing quorum", Args: cobra.NoArgs,
		Long: `Use recover when most coordinators are permanently lost. Stop the remaining one with
the longest raft log and run this on its machine. It backs up data_dir, then makes
this coordinator the only member. Every acknowledged write that reached it is kept.
It refuses if this coordinator has lost its log, or if another one that runs has a
leader or a newer log. A stopped one cannot be asked, so leave the others running.

Then stop the others, move their data_dir away, and start this one. For each other
coordinator, set join: true on its own entry in its configuration, start it and run
cluster join. One that starts with its old data is refused, and exits as soon as it
reaches this one. Until then, two of them can take writes that will be lost.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fleet, me, err := node.LoadCoordinator(file, id)
			if err != nil {
				return err
			}
			if !sure {
				return exitcode.Usagef("this makes %s the only coordinator, and the others must never start with their old data again: confirm with --yes", me.ID)
			}
			peer, err := node.FindPeerWithLeader(cmd.Context(), fleet, me)
			if err != nil {
				return fmt.Errorf("ask the other coordinators: %w", err)
			}
			if peer != "" {
				return fmt.Errorf("coordinator %s still has a leader, so recovering %s could drop writes; "+
					"start %[2]s to let it catch up", peer, me.ID)
			}
			done, err := node.Recover(fleet, me, a.Logger())
			if err != nil {
				return err
			}
			return a.Show(done, func(w io.Writer) { writeRecovered(w, done) })
		}}
	c.Flags().StringVar(&file, "config", "", "the fleet's configuration file (required)")
	c.Flags().StringVar(&id, "id", "", "this coordinator's id in the configuration (required)")
	c.Flags().BoolVar(&sure, "yes", false, "confirm that the other coordinators will never start with their old data")
	c.MarkFlagRequired("config")
	c.MarkFlagRequired("id")
	return c
}

func writeRecovered(w io.Writer, done raftnode.Recovered) {
	fmt.Fprintf(w, "%s is now the only member, with the raft log up to entry %d\n", done.ID, done.LastIndex)
	removed := slices.DeleteFunc(slices.Clone(done.Was), func(id string) bool { return id == done.ID })
	if len(removed) > 0 {
		fmt.Fprintf(w, "removed, and refused if they return with their old data: %s\n", strings.Join(removed, " and "))
	}
	fmt.Fprintf(w, "backup of its data_dir: %s\n", done.Copy)
	if len(done.Unreachable) > 0 {
		fmt.Fprintf(w, "warning: %s did not answer, and may have had newer writes; "+
			"if that data still exists, rename the backup to data_dir and start all coordinators instead\n",
			strings.Join(done.Unreachable, " and "))
	}
	if len(removed) > 1 { // one alone has no majority
		fmt.Fprintf(w, "warning: if %s start with their old data while %s is down or out of reach, "+
			"they acknowledge writes that will be lost; keep them from starting, also at boot\n",
			strings.Join(removed, " and "), done.ID)
	}
	fmt.Fprintln(w, "next: stop the others and move their data_dir away; start this one; then, for each other, "+
		"set join: true on its own entry, start it, and run fleetctl cluster join ID --config FILE")
}
