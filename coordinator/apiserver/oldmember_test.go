package apiserver_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// outgrown takes sweeps that another coordinator could not apply.
type outgrown struct{ apiserver.ReadOnly }

func (outgrown) Submit(context.Context, coordinator.SubmitRequest) (coordinator.SubmitReply, error) {
	old := &registry.OldMemberError{ID: "c", Needs: registry.OldestPeerFormat + 1, Has: registry.OldestPeerFormat}
	return coordinator.SubmitReply{}, fmt.Errorf("submit: %w", old)
}

// TestOlderCoordinator: a write that waits for an upgrade says so.
func TestOlderCoordinator(t *testing.T) {
	c := newCluster(t)
	handler, err := apiserver.New(apiserver.Deps{ID: "n1", Sweeps: outgrown{}, Registry: replica{c, "n1"},
		Traces: c.traces, Agents: c.queue})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	defer server.Close()
	reply := c.request("POST", server.URL+"/v1/sweeps", `{"source":"x","origin":"measured"}`)
	reply.wantProblem(t, 409, api.CodeRefused, "older build that does not support this: upgrade coordinator c,")
}
