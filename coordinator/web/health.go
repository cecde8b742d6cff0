package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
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

type partHealth struct{ Name, State, Detail string }

func (s *site) health(r *http.Request, client *api.Client) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), api.HealthTimeout)
	defer cancel()
	sweeps, err := client.Sweeps(ctx)
	if err != nil { // sends a caller without a token to the sign-in form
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

// healthTiles gives each part the state of its worst finding. The findings' words stand in the list only.
func healthTiles(found api.Health, cluster api.ClusterStatus, agents []proto.AgentInfo, sweeps []registry.Summary) []partHealth {
	findings := found.Findings
	tile := func(part, name, figures, whenGood string) partHealth {
		for _, f := range findings { // failures come first
			if f.Part == part {
				return partHealth{name, f.Severity, figures}
			}
		}
		return partHealth{name, good, figures + whenGood}
	}
	states := map[proto.AgentState]int{}
	for _, a := range agents {
		states[a.State]++
	}
	unfinished := 0
	for _, sweep := range sweeps {
		if sweep.State == registry.SweepRunning {
			unfinished += sweep.Counts.Running + sweep.Counts.Pending
		}
	}
	agentsTile := tile(health.PartAgents, "Agents", fmt.Sprintf("%d online: %d busy, %d idle.", len(agents), states[proto.AgentBusy], states[proto.AgentIdle]), "")
	if slices.ContainsFunc(findings, func(f api.Finding) bool { return f.Kind == health.QueueDown }) {
		agentsTile.State, agentsTile.Detail = unknown, "They are listed through NATS."
	}
	backups := tile(health.PartBackups, "Backups", "The last is from "+found.LastBackup.UTC().Format(time.DateOnly)+".", "")
	if found.LastBackup.IsZero() {
		if backups.Detail = "None is known: run fleetctl cluster backup."; backups.State == good {
			backups.State = unknown
		}
	}
	return []partHealth{
		tile(health.PartCoordinators, "Coordinators", fmt.Sprintf("%d of %d answer, and %d more can fail.", cluster.Answering, cluster.Voters, cluster.MayLose), ""),
		tile(health.PartQueue, "Queue (NATS)", "", "Every server answers."),
		tile(health.PartTraces, "Trace store", "", "It answers."),
		agentsTile,
		tile(health.PartSweeps, "Sweeps", fmt.Sprintf("Cells that wait or run: %d.", unfinished), ""),
		tile(health.PartCertificates, "Certificates", "", "None expires soon."),
		backups,
	}
}
