package matrix

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// serveCorrections serves a matrix for each of three jobs, and open corrections for later versions of two of them.
func serveCorrections(t *testing.T) *api.Client {
	replies := map[string]any{}
	var sweeps api.SweepList
	var rollouts api.RolloutList
	add := func(ref proto.MatrixRef, job proto.Workload, rollout *proto.Rollout) {
		sweeps.Sweeps = append(sweeps.Sweeps, registry.Summary{Matrix: ref, Rollout: rollout})
		report := proto.Report{Matrix: ref, Cells: []proto.CellReport{{Workload: job}}}
		replies["/v1/sweeps/"+string(ref.ID)] = report
	}
	for name, corrections := range map[string]int{"none": 0, "one": 1, "two": 2} {
		job := proto.Workload{Name: "job-" + name}
		add(proto.MatrixRef{Name: name, ID: proto.MatrixID(name + "-id")}, job, nil)
		replies["/v1/sweeps/"+name] = replies["/v1/sweeps/"+name+"-id"]
		for i := range corrections {
			ref := proto.MatrixRef{Name: "reported-size", ID: proto.MatrixID(fmt.Sprint(name, "-miss", i))}
			trigger := proto.RolloutTrigger{Kind: registry.TriggerReport}
			add(ref, job.WithJobVersion("later"), &proto.Rollout{Trigger: &trigger})
			rollouts.Rollouts = append(rollouts.Rollouts, api.RolloutSummary{Sweep: ref, GPU: "card", Open: true})
		}
	}
	replies["/v1/sweeps"] = sweeps
	replies["/v1/rollouts"] = rollouts
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(replies[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	client, err := api.NewClient(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestAMatrixNameStandsForTheCorrectionsOfItsJob(t *testing.T) {
	client := serveCorrections(t)
	a := &app{App: clitest.App(nil)}
	for name, want := range map[string]string{
		"none": "[]", "one": "[one-miss0]", "two": "[two-miss0 two-miss1]", "two-miss1": "[two-miss1]",
	} {
		chosen, err := a.sweepsToAcknowledge(t.Context(), client, []string{name}, true)
		if ids := chosen.close; err != nil || fmt.Sprint(ids) != want {
			t.Errorf("%s stands for %v (%v), want %s", name, ids, err, want)
		}
	}
	_, err := a.sweepsToAcknowledge(t.Context(), client, []string{"two"}, false)
	if err == nil || !strings.Contains(err.Error(), "two-miss1") {
		t.Errorf("without --all, the error is %v", err)
	}
}
