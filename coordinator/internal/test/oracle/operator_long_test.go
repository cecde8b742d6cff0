//go:build long

package oracle

import (
	"fmt"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

// operator gives its commands through the API, as fleetctl does.
type operator struct {
	t      testing.TB
	client *api.Client
}

// leading is a registry whose coordinator takes writes.
type leading struct{ toyfleet.Served }

func (leading) LeaderID() string { return "a" }

// serve returns the address of an API at a fleet's present leader.
func serve(r *toyfleet.Rig) string {
	fleet := r.Serve()
	handler, err := apiserver.New(apiserver.Deps{ID: "a", Sweeps: fleet, Registry: leading{fleet}, Traces: fleet,
		Agents: fleet})
	r.Must(err)
	server := httptest.NewServer(handler)
	r.T.Cleanup(server.Close)
	return server.URL
}

func connect(r *toyfleet.Rig) operator {
	client, err := api.NewClient(serve(r))
	r.Must(err)
	return operator{r.T, client}
}

// ListOpen returns the sweep and the conclusion of each open rollout.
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

// Diff returns the conclusion and the sections of a sweep's report.
func (o operator) Diff(id proto.MatrixID) string {
	found, err := o.client.CompareSweeps(o.t.Context(), url.Values{"after": {string(id)}})
	if err != nil {
		o.t.Fatal(err)
	}
	return fmt.Sprint(found.Report.Conclusion, found.Report.Sections)
}
