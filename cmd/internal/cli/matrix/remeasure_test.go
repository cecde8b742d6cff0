package matrix

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestRemeasureCallsNothingOutdatedOnlyIfItHasReadTheFindings(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusForbidden} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			var reply any = api.Health{}
			if r.Method == http.MethodPost {
				w.WriteHeader(http.StatusConflict)
				reply = api.Problem{Code: "refused", Message: coordinator.NothingOutdated,
					Cause: proto.ProblemNothingOutdated}
			} else {
				w.WriteHeader(status)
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
		a.Err = &said
		if err := a.remeasureOutdated(t.Context(), client, remeasureOptions{}); err != nil {
			t.Fatal(err)
		}
		saysAllIsWell := strings.Contains(said.String(), coordinator.NothingOutdated)
		warns := strings.Contains(said.String(), "may still be out of date")
		if hasFindings := status == http.StatusOK; saysAllIsWell != hasFindings || warns == hasFindings {
			t.Errorf("if the findings come with status %d, it says %q", status, said.String())
		}
	}
}
