package apiserver_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

type panicked struct {
	apiserver.ReadOnly
	list []recovery.Panic
}

func (s panicked) Panics() []recovery.Panic { return s.list }

func TestAFollowerTellsOfTheLeadersPanics(t *testing.T) {
	for name, tt := range map[string]struct {
		caught   recovery.Panic
		endsWait bool
	}{
		"over this sweep":           {recovery.Panic{Sweeps: []proto.MatrixID{"s"}}, true},
		"over another sweep":        {recovery.Panic{Sweeps: []proto.MatrixID{"other"}, Last: time.Now()}, false},
		"over the fleet, meanwhile": {recovery.Panic{Last: time.Now()}, true},
		"over the fleet, before":    {recovery.Panic{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			tt.caught.Work = recovery.Fit
			tt.caught.Message = "internal error: index out of range"
			c := newCluster(t)
			serve := func(id string, list ...recovery.Panic) *httptest.Server {
				deps := apiserver.Deps{ID: id, Sweeps: panicked{list: list}, Registry: replica{c, id}}
				deps.Traces = c.traces
				deps.Agents = c.queue
				handler, err := apiserver.New(deps)
				if err != nil {
					t.Fatal(err)
				}
				server := httptest.NewServer(handler)
				t.Cleanup(server.Close)
				c.believe(id, "n1")
				return server
			}
			leader := registry.Member{ID: "n1", API: serve("n1", tt.caught).URL}
			c.apply(registry.Command{SetMember: &registry.SetMember{Member: leader}})
			cells := []proto.Cell{{GPU: "NVIDIA H200", Driver: "580.1", SeqLen: 64}}
			c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Origin: proto.OriginMeasured, Cells: cells}})
			follower := c.client(serve("n2"))

			progress, err := follower.Progress(t.Context(), "s")
			isPanic := func(w proto.Wait) bool { return w.Reason == proto.WaitPanicked }
			if err != nil || slices.ContainsFunc(progress.Waits, isPanic) != tt.endsWait {
				t.Errorf("the waits are %+v, %v", progress.Waits, err)
			}
			found, err := follower.Health(t.Context())
			namesTask := func(f api.Finding) bool {
				const want = `"fit" has panicked on coordinator n1`
				return f.Kind == health.TaskPanicked && strings.Contains(f.Message, want)
			}
			if err != nil || !slices.ContainsFunc(found.Findings, namesTask) {
				t.Errorf("the findings are %+v, %v", found.Findings, err)
			}
		})
	}
}
