package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// NewCarriedClient returns a client that asks no fleet: its questions are answered in
// this process, from a view that the program brings along. It changes nothing.
func NewCarriedClient(view registry.View, traces Traces) (*Client, error) {
	still := carried{view}
	handler, err := New(Deps{ID: "carried", Sweeps: still, Registry: still, Traces: traces, Agents: still})
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: direct{handler: handler}}
	return &Client{bases: []string{"http://carried"}, token: fixedToken{}, http: client}, nil
}

// carried is a registry that never changes.
type carried struct{ view registry.View }

var errCarried = errors.New("this needs a fleet: set its address with --server or OOMFLEET_SERVER")

func (c carried) View() registry.View                               { return c.view }
func (carried) LeaderID() string                                    { return "" }
func (carried) Changed(uint64) <-chan struct{}                      { return nil }
func (carried) Consistent(context.Context) error                    { return nil }
func (carried) Standing() (age time.Duration, ok bool)              { return 0, true }
func (carried) Agents(context.Context) ([]proto.AgentInfo, error)   { return nil, nil }
func (carried) Cancel(context.Context, proto.MatrixID) (int, error) { return 0, errCarried }
func (carried) Submit(context.Context, coordinator.SubmitRequest) (coordinator.SubmitReply, error) {
	return coordinator.SubmitReply{}, errCarried
}
func (carried) Restore(context.Context, io.Reader, bool) (registry.Restored, error) {
	return registry.Restored{}, errCarried
}
