package apiserver_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

type busyLeader struct {
	troubled
	backlog proto.Backlog
}

func (b busyLeader) Backlogs() map[proto.MatrixID]proto.Backlog {
	return map[proto.MatrixID]proto.Backlog{"s": b.backlog, "other": {Replays: 7}}
}

func TestEveryCoordinatorCountsTheLeadersBacklogInTheTimeLeft(t *testing.T) {
	c := newCluster(t)
	serve := func(id string, sweeps apiserver.Sweeps) *httptest.Server {
		deps := apiserver.Deps{ID: id, Sweeps: sweeps, Registry: replica{c, id}, Traces: c.traces, Agents: c.queue}
		handler, err := apiserver.New(deps)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		return server
	}
	backlog := proto.Backlog{Replays: 2900, ReplaySeconds: 80, FitSeconds: 12}
	leader := serve("n1", busyLeader{backlog: backlog})
	follower := serve("n2", troubled{})
	member := registry.Member{ID: "n1", API: leader.URL, CommandVersion: registry.CommandVersion}
	c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	cell := proto.Cell{GPU: "NVIDIA H200", Driver: "580.1", SeqLen: 64}
	c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Name: "s", Origin: proto.OriginMeasured, Source: "x",
		Search: proto.Search{Certify: proto.CertifyNone},
		Cells:  []proto.Cell{cell}}})
	c.recordTensors(proto.OriginMeasured, cell, proto.Digest(strings.Repeat("a", 64)), proto.GiB) // its only run
	c.believe("n2", "n1")
	for _, server := range []*httptest.Server{leader, follower} {
		report, err := c.client(server).Sweep(t.Context(), "s")
		if err != nil || report.Backlog != backlog || report.Runs.SecondsLeft != 92 {
			t.Errorf("the report has %+v and %+v: %v", report.Backlog, report.Runs, err)
		}
		progress, err := c.client(server).Progress(t.Context(), "s")
		if err != nil || progress.Backlog != backlog || progress.Runs.SecondsLeft != 92 {
			t.Errorf("the progress has %+v and %+v: %v", progress.Backlog, progress.Runs, err)
		}
	}
}
