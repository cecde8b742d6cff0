package node

import (
	"context"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// readyTimeout is how long a coordinator has to say that it is ready. The machine of a lost one may say nothing.
const readyTimeout = 5 * time.Second

// FindPeerWithLeader returns the id of another coordinator that leads or follows a leader, or "" if none says so.
func FindPeerWithLeader(ctx context.Context, fleet *config.Fleet, me config.Coordinator) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if fleet.API.CAFile != "" {
		trust, err := certs.Files{CA: fleet.API.CAFile}.Client()
		if err != nil {
			return "", err
		}
		transport.TLSClientConfig = trust
	}
	client := &http.Client{Transport: transport, Timeout: readyTimeout}
	for _, peer := range fleet.Coordinators {
		if peer.ID != me.ID && isReady(ctx, client, peer.API) {
			return peer.ID, nil
		}
	}
	return "", ctx.Err()
}

func isReady(ctx context.Context, client *http.Client, base string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/readyz", nil)
	if err != nil {
		return false
	}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
