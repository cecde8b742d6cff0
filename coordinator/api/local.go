package api

import (
	"net/http"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// NewCarriedClient returns a client that asks no fleet: its questions are answered in
// this process, from a view that the program brings along. It changes nothing.
func NewCarriedClient(view registry.View, traces Traces) (*Client, error) {
	still := carried{view: view}
	handler, err := New(Deps{ID: "carried", Sweeps: still, Registry: still, Traces: traces, Agents: still})
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: direct{handler: handler}}
	return &Client{bases: []string{"http://carried"}, token: fixedToken{}, http: client}, nil
}

// carried is a registry that never changes.
type carried struct {
	ReadOnly
	view registry.View
}

func (c carried) View() registry.View { return c.view }
