package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

// healthTimeout limits each check, so that a broken service does not hold up the page.
const healthTimeout = 4 * time.Second

// healthData is the state of the coordinators and of the services that they use.
type healthData struct {
	Cluster      api.ClusterStatus
	ClusterError error
	Services     []serviceHealth
}

type serviceHealth struct {
	Name, Detail string
	Err          error
}

func (s *site) health(r *http.Request, client *api.Client) (any, error) {
	if _, err := client.Sweeps(r.Context()); err != nil { // sends a caller without a token to the sign-in form
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	var d healthData
	d.Cluster, d.ClusterError = client.Cluster(ctx)
	queue, store := checkQueue(r.Context(), client), checkStore(r.Context(), client)

	// Only the leader writes, so only it knows of a service that answers but refuses data.
	ctx, cancel = context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	status, _ := client.LeaderStatus(ctx) // the coordinators' table shows a missing leader
	for _, trouble := range status.Troubles {
		service, wait := &store, trouble.Wait()
		if trouble.Part == "queue" {
			service = &queue
		}
		service.Err = fmt.Errorf("%s: %s; %s", wait.Message, wait.Detail, wait.Advice)
	}
	d.Services = []serviceHealth{queue, store}
	return d, nil
}

func checkQueue(ctx context.Context, client *api.Client) serviceHealth {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	list, err := client.Agents(ctx)
	return serviceHealth{"Queue (NATS)", fmt.Sprintf("working; agents online: %d", len(list.Agents)), err}
}

func checkStore(ctx context.Context, client *api.Client) serviceHealth {
	const name = "Trace store"
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	list, err := client.Traces(ctx, "")
	if err != nil || len(list.Traces) == 0 {
		return serviceHealth{name, "not checked: it holds no trace yet", err}
	}
	content, err := client.Trace(ctx, list.Traces[0].Ref.Digest)
	if err == nil {
		err = content.Close()
	}
	return serviceHealth{name, "working; a trace was opened just now", err}
}
