package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// healthTimeout limits each check, so that a broken service does not hold up the page.
const healthTimeout = 4 * time.Second

// The states of a part of the fleet. The page shows each as a word and a colour.
const (
	good     = "good"
	doubtful = "warning"
	failing  = "failing"
)

// healthData is the state of the coordinators, of the services that they use, and of the work.
type healthData struct {
	Parts   []partHealth
	Members []api.ClusterMember
	Waits   []proto.Wait
}

type partHealth struct{ Name, State, Detail string }

func (p partHealth) unless(err error) partHealth {
	if err != nil {
		p.State, p.Detail = failing, err.Error()
	}
	return p
}

// within calls ask with a time limit of its own.
func within[T any](r *http.Request, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	return ask(ctx)
}

func (s *site) health(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil { // sends a caller without a token to the sign-in form
		return nil, err
	}
	cluster, clusterErr := within(r, client.Cluster)
	agents, queueErr := within(r, client.Agents)
	store, storeErr := within(r, func(ctx context.Context) (partHealth, error) { return checkStore(ctx, client) })

	// Only the leader writes, so only it knows of a service that answers but refuses data.
	status, _ := within(r, client.LeaderStatus) // the coordinators' part shows a missing leader
	for _, trouble := range status.Troubles {
		wait := trouble.Wait()
		if err := fmt.Errorf("%s: %s; %s", wait.Message, wait.Detail, wait.Advice); trouble.Part == "queue" {
			queueErr = err
		} else {
			storeErr = err
		}
	}
	d := healthData{Members: cluster.Members}
	queued := 0
	for _, sweep := range sweeps.Sweeps {
		if sweep.State != registry.SweepRunning {
			continue
		}
		queued += sweep.Counts.Running + sweep.Counts.Pending
		progress, _ := within(r, func(ctx context.Context) (api.SweepProgress, error) { return client.Progress(ctx, sweep.Matrix.ID) })
		d.Waits = append(d.Waits, progress.Waits...)
	}
	queue := partHealth{"Queue (NATS)", good, fmt.Sprintf("Cells that wait or run: %d.", queued)}
	var warnings []string
	if queueErr == nil {
		if warnings, err = within(r, client.QueueWarnings); err != nil {
			warnings = []string{"not every NATS server answered in time: run fleetctl config check"}
		}
	}
	// A small fleet has one server by choice. If that kept the page yellow, nobody would notice a fault.
	warnings = slices.DeleteFunc(warnings, func(warning string) bool { return strings.HasPrefix(warning, "NATS is a single server") })
	for _, warning := range warnings {
		queue.Detail += " Warning: " + warning + "."
	}
	if len(d.Waits)+len(warnings) > 0 {
		queue.State = doubtful
	}
	d.Parts = []partHealth{judgeCluster(cluster).unless(clusterErr), queue.unless(queueErr), store.unless(storeErr), judgeAgents(agents.Agents)}
	return d, nil
}

func judgeCluster(c api.ClusterStatus) partHealth {
	p := partHealth{"Coordinators", good, fmt.Sprintf("%d of %d answer. The registry accepts writes, and can lose %d more.", c.Answering, c.Voters, c.MayLose)}
	switch {
	case c.Leader == "":
		p.State, p.Detail = failing, "There is no leader, so the registry accepts no writes."
	case c.MayLose == 0:
		p.State, p.Detail = doubtful, fmt.Sprintf("%d of %d answer. If one more fails, the registry accepts no writes.", c.Answering, c.Voters)
	case c.Answering < c.Voters:
		p.State = doubtful
	}
	if c.Alarm {
		p.State, p.Detail = failing, p.Detail+" The copies of the registry differ: run fleetctl cluster status."
	}
	return p
}

func judgeAgents(agents []proto.AgentInfo) partHealth {
	count := map[proto.AgentState]int{}
	for _, a := range agents {
		count[a.State]++
	}
	p := partHealth{"Agents", good, fmt.Sprintf("%d busy, %d idle, %d draining, %d in quarantine.",
		count[proto.AgentBusy], count[proto.AgentIdle], count[proto.AgentDraining], count[proto.AgentQuarantined])}
	switch {
	case count[proto.AgentBusy]+count[proto.AgentIdle] == 0:
		p.State, p.Detail = failing, "No agent takes work. "+p.Detail
	case count[proto.AgentQuarantined] > 0:
		p.State = doubtful
	}
	return p
}

func checkStore(ctx context.Context, client *api.Client) (partHealth, error) {
	const name = "Trace store"
	list, err := client.Traces(ctx, "")
	if err != nil || len(list.Traces) == 0 {
		return partHealth{name, doubtful, "It was not checked, as it holds no trace yet."}, err
	}
	content, err := client.Trace(ctx, list.Traces[0].Ref.Digest)
	if err == nil {
		err = content.Close()
	}
	return partHealth{name, good, "A trace was opened just now."}, err
}
