package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
)

// peerStatus asks another coordinator about itself, with the caller's authorization.
// The status is empty where it refuses.
func (s *server) peerStatus(ctx context.Context, base, authorization string) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(base, "/")+"/v1/status?hashes=false", nil)
	if err != nil {
		return Status{}, err
	}
	ask.Header.Set(hopHeader, s.ID)
	if authorization != "" && (s.Peers.Insecure || private(ask.URL)) {
		ask.Header.Set("Authorization", authorization)
	}
	answer, err := s.proxy.Do(ask)
	if err != nil {
		return Status{}, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return Status{}, nil
	}
	var status Status
	err = json.NewDecoder(answer.Body).Decode(&status)
	return status, err
}

// addVersions asks the members that are alive which build they run. Every release
// says that in its status, so it works in the middle of an upgrade.
func (s *server) addVersions(ctx context.Context, members []ClusterMember, authorization string) {
	var asking sync.WaitGroup
	for i, m := range members {
		switch {
		case m.ID == s.ID:
			members[i].Version = s.Version
		case m.Role != "" && m.API != "":
			asking.Go(func() {
				if status, err := s.peerStatus(ctx, m.API, authorization); err == nil && status.ID == m.ID {
					members[i].Version = status.Version
				}
			})
		}
	}
	asking.Wait()
}
