//go:build long

package coordinator_test

import (
	"fmt"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// operator gives its commands through the API, as fleetctl does.
type operator struct {
	t      *testing.T
	client *api.Client
}

// leading is a registry whose coordinator takes writes.
type leading struct{ coordinator.ReasonFleet }

func (leading) LeaderID() string { return "a" }

func connectFor(t *testing.T) coordinator.Connect {
	return func(fleet coordinator.ReasonFleet) coordinator.Operator {
		deps := api.Deps{ID: "a", Sweeps: fleet, Registry: leading{fleet}, Traces: fleet, Agents: fleet}
		handler, err := api.New(deps)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		client, err := api.NewClient(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		return operator{t, client}
	}
}

func (o operator) ListOpen() map[proto.MatrixID]string {
	list, err := o.client.Rollouts(o.t.Context())
	if err != nil {
		o.t.Fatal(err)
	}
	open := map[proto.MatrixID]string{}
	for _, r := range list.Rollouts {
		if r.Open {
			open[r.Sweep.ID] = r.Conclusion
		}
	}
	return open
}

func (o operator) AcknowledgeAll() {
	for id := range o.ListOpen() {
		if _, err := o.client.Acknowledge(o.t.Context(), id); err != nil {
			o.t.Fatal(err)
		}
	}
}

func (o operator) Diff(id proto.MatrixID) string {
	found, err := o.client.CompareSweeps(o.t.Context(), url.Values{"after": {string(id)}})
	if err != nil {
		o.t.Fatal(err)
	}
	return fmt.Sprint(found.Report.Conclusion, found.Report.Sections)
}

func TestAYearOfTwentyTeams(t *testing.T) {
	t.Parallel()
	coordinator.PlayAYear(t, connectFor(t))
}

func TestWhichSweepsOpenARollout(t *testing.T) {
	for name, story := range coordinator.RolloutStories {
		t.Run(name, func(t *testing.T) { story(t, connectFor(t)) })
	}
}
