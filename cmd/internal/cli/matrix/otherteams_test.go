package matrix

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAcknowledgingAllPassesOverOtherTeams(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var reply any = api.Acknowledged{Rollouts: []api.RolloutSummary{{}}}
		if strings.Contains(r.URL.Path, "theirs") {
			w.WriteHeader(http.StatusForbidden)
			reply = api.Problem{Code: api.CodeForbidden, Message: "not yours", Cause: proto.ProblemOtherTeam}
		}
		if err := json.NewEncoder(w).Encode(reply); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	client, err := api.NewClient(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	a := &app{App: clitest.App(nil)}
	a.Out = &said
	a.JSON = false
	a.Err = &said
	chosen := chosenSweeps{close: []proto.MatrixID{"theirs", "ours"}}
	if err := a.acknowledge(t.Context(), client, chosen); err == nil {
		t.Error("naming another team's sweep is no error")
	}
	chosen.isWholeFleet = true
	err = a.acknowledge(t.Context(), client, chosen)
	text := said.String()
	if err != nil || !strings.Contains(text, "theirs stays open") || !strings.Contains(text, "ours acknowledged") {
		t.Errorf("it says %q: %v", said.String(), err)
	}
}
