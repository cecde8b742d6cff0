package setup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// preflight is one thing to try before a start. try says what it found.
type preflight struct {
	name string
	try  func(context.Context) (string, error)
}

// preflightResult is a line of `config check`.
type preflightResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}

func (a *app) configCheckCommand() *cobra.Command {
	var file, id string
	var agent bool
	var limit time.Duration
	c := &cobra.Command{Use: "check", Short: "Check that a coordinator or an agent can run on this machine", Args: cobra.NoArgs,
		Long: `Check tests the configuration file, NATS and the trace store from this machine. Run it
as the service's user. On a coordinator's machine it also tests tokens, certificates,
the agents' S3 key, the data folder and the connection to each peer; a peer that is not
started yet is not an error. Any other machine is checked for an agent. A folder from
config init can be checked before it is copied to /etc/oomfleet.

It says which fleets have marked the trace store, and fails if another one was there first.

A coordinator must be able to read what agents store. If its machine lacks their S3 key,
run the check on a GPU node first: the coordinator's check then reads that test object.

It warns of single points of failure, of NATS servers that are down or too old, and of
certificates that expire soon. With $OOMFLEET_SERVER and a token it also lists the running
fleet's other weaknesses, as cluster status does. It cannot see whether an S3 service
on other machines is replicated.

It creates missing NATS streams and a new fleet's bucket, applies queue.replicas, and sends
a test message and a test object. It is safe while the fleet runs. Exit code 1: a check failed;
2: the file is invalid. Warnings do not change the exit code.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fleet, err := cli.ReadProtected(file)
			if err != nil {
				return err
			}
			isUninstalled := fleet.UseFilesIn(filepath.Dir(file))
			isAgentFolder := isUninstalled && !hasOwnCertificate(fleet, file)
			own, err := chooseCoordinators(fleet, id, agent, isAgentFolder)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), limit)
			defer cancel()
			var queue queueState
			results := runPreflights(ctx, append(a.servicePreflights(fleet, own, &queue), a.coordinatorPreflights(fleet, own)...))
			warnings := slices.Concat(a.healthWarnings(cmd.Context(), fleet, own, queue.report, results), singlePointsOfFailure(fleet))
			for _, detail := range queue.singlePoints {
				warnings = append(warnings, warning{Name: health.PartQueue, Detail: detail})
			}
			if isUninstalled {
				warnings = append(warnings, warning{Name: "file", Severity: "note", Detail: uninstalledNote})
			}
			storeWorks := slices.ContainsFunc(results, func(r preflightResult) bool { return r.Name == "traces" && r.OK })
			if len(own) > 0 && storeWorks && node.BucketKeepsDeleted(ctx, fleet.Traces) {
				warnings = append(warnings, warning{Name: "traces",
					Detail: "the bucket has versioning, so trace gc frees no space: add an unfiltered lifecycle rule " +
						"with NoncurrentVersionExpiration, and no NewerNoncurrentVersions"})
			}
			failed := len(slices.DeleteFunc(slices.Clone(results), func(r preflightResult) bool { return r.OK }))
			if err := a.writePreflights(results, warnings, failed == 0); err != nil || failed == 0 {
				return err
			}
			return fmt.Errorf("%d of %d checks failed", failed, len(results))
		}}
	a.ServerFlag(c)
	c.Flags().StringVar(&file, "config", config.DefaultFile, "the fleet's configuration file")
	c.Flags().StringVar(&id, "id", "", "coordinator to check (default: those with an address of this machine)")
	c.Flags().BoolVar(&agent, "agent", false, "check only what an agent needs")
	c.Flags().DurationVar(&limit, "timeout", 20*time.Second, "how long to wait for answers")
	return c
}

// chooseCoordinators returns the coordinators to check. With none, the machine is checked for an agent.
func chooseCoordinators(fleet *config.Fleet, id string, agent, isAgentFolder bool) ([]config.Coordinator, error) {
	switch {
	case agent && id != "":
		return nil, exitcode.Usagef("--agent and --id cannot be used together")
	case id != "":
		me, err := fleet.Coordinator(id)
		return []config.Coordinator{me}, exitcode.WrongInput(err)
	case agent || isAgentFolder:
		return nil, nil
	}
	return coordinatorsHere(fleet), nil
}

const uninstalledNote = "the keys beside this file were used; copy its folder to /etc/oomfleet before you start"

// hasOwnCertificate tells a coordinator's folder from that of the GPU nodes, before it is installed.
func hasOwnCertificate(fleet *config.Fleet, file string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(file), filepath.Base(fleet.Raft.CertFile)))
	return err == nil
}

// queueState is what the check of the queue saw beside its result.
type queueState struct {
	report       health.Report
	singlePoints []string
}

// servicePreflights try queue and store as these coordinators do, without any as an agent does.
func (a *app) servicePreflights(fleet *config.Fleet, own []config.Coordinator, queue *queueState) []preflight {
	host, _ := os.Hostname() // it keeps the canaries of machines apart
	name, agent := "check "+host, len(own) == 0
	return []preflight{
		{"file", func(context.Context) (string, error) {
			if agent {
				return "valid; checked for an agent (--id checks for a coordinator)", nil
			}
			return "valid", clashes(fleet.Coordinators)
		}},
		{"queue", func(ctx context.Context) (string, error) {
			cfg := node.QueueConfig(fleet.Queue, name)
			cfg.Agent = agent
			q, err := natsq.Open(ctx, cfg)
			if err != nil {
				return "", node.QueueRefused(err)
			}
			defer q.Close()
			found := "accepts these credentials"
			if !agent {
				found, err = "streams, batches and consumers work", q.Canary(ctx)
			}
			*queue = queueState{q.Inspect(ctx), q.SinglePointsOfFailure()}
			return found, err
		}},
		{"traces", func(ctx context.Context) (string, error) {
			if agent {
				return tryAsAgent(ctx, fleet.Traces, name)
			}
			return tryBothKeys(ctx, fleet.Traces, name, readOwnFleet(own))
		}},
	}
}

// runPreflights tries all at once, so that what does not answer is waited for once.
func runPreflights(ctx context.Context, all []preflight) []preflightResult {
	results := make([]preflightResult, len(all))
	var wg sync.WaitGroup
	for i, p := range all {
		wg.Go(func() {
			detail, err := p.try(ctx)
			if err != nil {
				detail = strings.ReplaceAll(err.Error(), "\n", "; ")
			}
			results[i] = preflightResult{p.name, err == nil, detail}
		})
	}
	wg.Wait()
	return results
}

func (a *app) writePreflights(results []preflightResult, warnings []warning, ok bool) error {
	return a.Show(map[string]any{"ok": ok, "checks": results, "warnings": append([]warning{}, warnings...)}, func(w io.Writer) {
		t := cli.NewTable(w)
		for _, r := range results {
			t.Row(map[bool]string{true: "ok", false: "FAILED"}[r.OK], r.Name, r.Detail)
		}
		for _, found := range warnings {
			t.Row(cmp.Or(found.Severity, health.Warning), found.Name, found.Detail)
		}
		t.Flush()
	})
}
