package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
)

// ownStatusPath is the quickest way to ask a coordinator about itself.
const ownStatusPath = "/v1/status?hashes=false"

// askPeer reads a document from another coordinator, with the caller's authorization.
func (s *server) askPeer(ctx context.Context, base, path, authorization string, document any) error {
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(base, "/")+path, nil)
	if err != nil {
		return err
	}
	ask.Header.Set(hopHeader, s.ID)
	if authorization != "" && (s.Peers.Insecure || protocol.IsPrivate(ask.URL)) {
		ask.Header.Set("Authorization", authorization)
	}
	answer, err := s.proxy.Do(ask)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return json.NewDecoder(answer.Body).Decode(document)
	}
	refusal := &api.Problem{Message: answer.Status}
	_ = json.NewDecoder(answer.Body).Decode(refusal) // else the status says it
	return refusal
}

// peerStatus asks another coordinator about itself. The status is empty where it refuses.
func (s *server) peerStatus(ctx context.Context, base, authorization string) (status api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	if err = s.askPeer(ctx, base, ownStatusPath, authorization, &status); errors.As(err, new(*api.Problem)) {
		return api.Status{}, nil
	}
	return status, err
}

// addVersions asks the other members that are alive which build they run. Every release
// says that in its status, so it works in the middle of an upgrade.
func (s *server) addVersions(ctx context.Context, members []api.ClusterMember, authorization string) {
	var asking sync.WaitGroup
	for i, m := range members {
		if m.ID != s.ID && m.Role != "" && m.API != "" {
			asking.Go(func() {
				if status, err := s.peerStatus(ctx, m.API, authorization); err == nil && status.ID == m.ID {
					members[i].Version = status.Version
				}
			})
		}
	}
	asking.Wait()
}
