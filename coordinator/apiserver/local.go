package apiserver

import (
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// NewCarriedClient returns a client that asks no fleet: its questions are answered in
// this process, from a view that the program brings along. It changes nothing.
func NewCarriedClient(view registry.View, traces Traces) (*api.Client, error) {
	client, err := serveCarried(view, traces)
	if err != nil {
		return nil, err
	}
	return api.NewClientOver(client, carriedBase, api.Token{}), nil
}

// carriedBase is the address that errors name where no fleet is asked.
const carriedBase = "http://carried"

// serveCarried returns an HTTP client whose requests are answered from a view, in this process.
func serveCarried(view registry.View, traces Traces) (*http.Client, error) {
	still := carried{view: view}
	handler, err := New(Deps{ID: "carried", Sweeps: still, Registry: still, Traces: traces, Agents: still})
	if err != nil {
		return nil, err
	}
	return &http.Client{Transport: direct{handler: handler}}, nil
}

// carried is a registry that never changes.
type carried struct {
	ReadOnly
	view registry.View
}

func (c carried) View() registry.View { return c.view }
