package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The states of a part of the fleet, beside the severities of findings.
const (
	good    = "good"
	unknown = "unknown"
)

// healthData is the fleet's findings, and a tile for each of its parts.
type healthData struct {
	api.Health
	Parts   []partHealth
	Members []api.ClusterMember
}

// partHealth is a tile. Reason says in a few words why its state is not good.
type partHealth struct{ Name, State, Reason, Detail string }

func (s *site) health(r *http.Request, client *api.Client) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), api.HealthTimeout)
	defer cancel()
	sweeps, err := client.Sweeps(ctx)
	if err != nil && !api.IsCatchingUp(err) { // sends a caller without a token to the sign-in form
		return nil, err
	}
	// These two only add figures. If they fail, a finding says why.
	var cluster api.ClusterStatus
	var agents api.AgentList
	var asking sync.WaitGroup
	figures, stop := context.WithTimeout(ctx, health.CheckTimeout)
	defer stop()
	asking.Go(func() { cluster, _ = client.Cluster(figures) })
	asking.Go(func() { agents, _ = client.Agents(figures) })
	found, err := client.Health(ctx)
	asking.Wait()
	if err != nil {
		return nil, err
	}
	return healthData{found, healthTiles(found, cluster, agents.Agents, sweeps.Sweeps), cluster.Members}, nil
}

// healthTiles gives each part the state of its worst finding. The findings' own words stand in the list only.
func healthTiles(found api.Health, cluster api.ClusterStatus, agents []proto.AgentInfo, sweeps []registry.Summary) []partHealth {
	findings := found.Findings
	tile := func(part, name, figures, whenGood string) partHealth {
		own := lists.Keep(findings, func(f api.Finding) bool { return f.Part == part })
		if len(own) > 0 { // failures come first
			return partHealth{name, own[0].Severity, summarize(own), figures}
		}
		return partHealth{name, good, "", figures + whenGood}
	}
	unfinished := 0
	for _, sweep := range sweeps {
		if sweep.State == registry.SweepRunning {
			unfinished += sweep.Counts.Running + sweep.Counts.Pending
		}
	}
	agentsTile := tile(health.PartAgents, "Agents", describeStates(agents), "")
	isDownForAll := func(f api.Finding) bool { return f.Kind == health.QueueDown && !f.IsAboutOneCoordinator() }
	if slices.ContainsFunc(findings, isDownForAll) {
		agentsTile.Detail = "Without NATS, it is not known which are online."
		if agentsTile.State == good {
			agentsTile.State = unknown
		}
	}
	backups := tile(health.PartBackups, "Backups", "The last is from "+found.LastBackup.UTC().Format(time.DateOnly)+".", "")
	if found.LastBackup.IsZero() {
		backups.Detail = "None is known: run fleetctl cluster backup."
		if backups.State == good {
			backups.State = unknown
		}
	}
	return []partHealth{
		tile(health.PartCoordinators, "Coordinators", describeVoters(cluster), ""),
		tile(health.PartQueue, "Queue (NATS)", "", "Every server answers."),
		tile(health.PartTraces, "Trace store", "", "It answers."),
		agentsTile,
		tile(health.PartSweeps, "Sweeps", fmt.Sprintf("Cells that wait or run: %d.", unfinished), ""),
		tile(health.PartCertificates, "Certificates", "", "None expires soon."),
		backups,
	}
}

func describeVoters(cluster api.ClusterStatus) string {
	if cluster.Voters == 0 {
		return "This one answers."
	}
	return fmt.Sprintf("%d of %d answer, and %d more can fail.", cluster.Answering, cluster.Voters, cluster.MayLose)
}

// describeStates counts the online agents in each state.
func describeStates(agents []proto.AgentInfo) string {
	if len(agents) == 0 {
		return "None is online."
	}
	states := lists.Group(agents, func(a proto.AgentInfo) proto.AgentState { return a.State })
	counts := lists.Map(states, func(same []proto.AgentInfo) string {
		return fmt.Sprintf("%d %s", len(same), same[0].State)
	})
	return fmt.Sprintf("%d online: %s.", len(agents), strings.Join(counts, ", "))
}

// summarize names the kinds of some findings, and counts what they affect.
func summarize(findings []api.Finding) string {
	kinds := lists.Group(findings, func(f api.Finding) health.Kind { return f.Kind })
	sentences := lists.Map(kinds, func(same []api.Finding) string {
		count := 0
		for _, f := range same {
			count += f.Count
		}
		if same[0].IsAboutOneCoordinator() {
			return fmt.Sprintf("Coordinators that have trouble reaching it: %d.", count)
		}
		return strings.Replace(headline(same[0].Kind), "#", fmt.Sprint(count), 1) + "."
	})
	return strings.Join(sentences, " ")
}

// headline is a kind of finding in a few words, with # for its count.
func headline(kind health.Kind) string {
	return cmp.Or(map[health.Kind]string{
		health.NoLeader:           "None leads",
		health.RegistryDiffers:    "Their states differ",
		health.CoordinatorDisk:    "In need of help: #",
		health.CoordinatorDown:    "Unreachable: #",
		health.CoordinatorBehind:  "Behind, or not voting yet: #",
		health.QueueDown:          "It is down",
		health.QueueRefuses:       "It stores nothing",
		health.QueueServerDown:    "Servers that are down: #",
		health.QueueWeak:          "It may not survive a failure",
		health.StoreDown:          "It cannot be used",
		health.TracesMissing:      "Missing traces: #",
		health.StoreShared:        "Other fleets in the trace store: #",
		health.AgentsMissing:      "Vanished: #",
		health.AgentsQuarantined:  "Quarantined: #",
		health.GPUsDiffer:         "GPUs that differ: #",
		health.TasksStalled:       "No task finishes",
		health.RolloutOpen:        "Open rollouts: #",
		health.CellsWaiting:       "Cells without an agent: #",
		health.CellsFailed:        "Failed cells: #",
		health.ResultsOutdated:    "Sweeps that are out of date: #",
		health.DriverUnmeasured:   "GPUs whose driver was not swept: #",
		health.JobChanged:         "GPUs whose job has changed: #",
		health.ResultsUnwatched:   "Cells that ran before their job was watched: #",
		health.JobsNeedMore:       "Jobs that needed more than the answer: #",
		health.CardsFull:          "Hosts where jobs found the card full: #",
		health.SeveralProcesses:   "Processes that were not alone on their share: #",
		health.PinsTooLow:         "Pins that are too low: #",
		health.CertificateExpires: "Expired or expiring: #",
		health.CertificateRefused: "New files were refused",
		health.BackupOld:          "One is overdue",

		health.CoordinatorCutOff:   "Cut off from others: #",
		health.CoordinatorsMissing: "Configured, but no members: #",
		health.ClockDiffers:        "Clocks that differ: #",
		health.TaskPanicked:        "Background tasks that panicked: #",
		health.StoreSlow:           "It is slow",
		health.AgentsShareID:       "Ids that several agents have: #",
		health.GPUsUnreported:      "Not reported since the restore: #",
		health.AgentsOffline:       "Stopped without a drain: #",
		health.TokensDiffer:        "Their token files differ",
		health.CommandsRefused:     "With a broken configuration: #",
		health.TokensRefused:       "Token files that cannot be read: #",
	}[kind], "Findings of the kind "+string(kind)+": #") // a newer coordinator may know more kinds
}
