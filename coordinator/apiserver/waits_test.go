package apiserver_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestReportSaysWhatItWaitsFor: whichever coordinator is asked, a running sweep says
// when it was submitted, what the leader cannot use, and which agents it lacks.
func TestReportSaysWhatItWaitsFor(t *testing.T) {
	for name, tt := range map[string]struct {
		troubles []coordinator.Trouble
		leader   string // in the follower's eyes
		silent   bool   // the queue does not answer the follower
		cutOff   bool   // the leader is well all the same
		want     []proto.WaitReason
	}{
		"no agent": {leader: "n1", want: []proto.WaitReason{proto.WaitNoAgent}},
		"the queue is full": {troubles: []coordinator.Trouble{{Part: coordinator.PartQueue, Message: "no space left"}},
			leader: "n1", want: []proto.WaitReason{proto.WaitRefused}},
		"no store": {troubles: []coordinator.Trouble{{Part: coordinator.PartTraces, Message: "refused"}},
			leader: "n1", want: []proto.WaitReason{proto.WaitRefused, proto.WaitNoAgent}},
		"no leader":       {want: []proto.WaitReason{proto.WaitNoLeader, proto.WaitNoAgent}},
		"nothing answers": {silent: true, want: []proto.WaitReason{proto.WaitNoLeader, proto.WaitAgentsUnknown}},

		"only the follower is cut off": {silent: true, cutOff: true, want: []proto.WaitReason{proto.WaitNoAgent}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			handler, err := apiserver.New(apiserver.Deps{ID: "n1", Sweeps: troubled{now: tt.troubles},
				Registry: replica{c, "n1"}, Traces: c.traces, Agents: c.queue})
			if err != nil {
				t.Fatal(err)
			}
			leader := httptest.NewServer(handler)
			t.Cleanup(leader.Close)
			c.apply(registry.Command{SetMember: &registry.SetMember{Member: registry.Member{ID: "n1", API: leader.URL, CommandVersion: registry.CommandVersion}}})
			c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Name: "s", Origin: proto.OriginMeasured, Source: "x", Cells: []proto.Cell{{GPU: "NVIDIA H200", Driver: "580.1", SeqLen: 64}}}})
			var agents apiserver.Agents = c.queue
			if tt.silent {
				agents = silentAgents{}
			}
			handler, err = apiserver.New(apiserver.Deps{ID: "n2", Sweeps: troubled{}, Registry: replica{c, "n2"},
				Traces: c.traces, Agents: agents})
			if err != nil {
				t.Fatal(err)
			}
			server := httptest.NewServer(handler)
			t.Cleanup(server.Close)
			follower := c.client(server)
			c.believe("n2", tt.leader)
			if !tt.cutOff {
				c.believe("n1", tt.leader)
			}
			if tt.silent && !tt.cutOff {
				leader.Close()
			}
			r, err := follower.Sweep(t.Context(), "s")
			if err != nil {
				t.Fatal(err)
			}
			if p, err := follower.Progress(t.Context(), "s"); err != nil || p.Counts != r.Counts || p.State != r.State || !reflect.DeepEqual(p.Waits, r.Waits) {
				t.Errorf("progress %+v, %v; the report has %+v and %+v", p, err, r.Counts, r.Waits)
			}
			var got []proto.WaitReason
			for _, w := range r.Waits {
				got = append(got, w.Reason)
				if w.Message == "" || w.Advice == "" || strings.Contains(w.Message, "http") {
					t.Errorf("%+v", w)
				}
			}
			if len(got) != len(tt.want) || r.Submitted.IsZero() || time.Since(r.Submitted) < time.Hour {
				t.Fatalf("%v, want %v; submitted %v", got, tt.want, r.Submitted)
			}
			for i := range got {
				if got[i] != tt.want[i] {
					t.Errorf("%v, want %v", got, tt.want)
				}
			}
		})
	}
}

// The leader's trouble outlasts an outage of NATS by a moment.
func TestLeadersPathIsNotBlamedForAnOldFailure(t *testing.T) {
	c := newCluster(t)
	outage := troubled{now: []coordinator.Trouble{{Part: coordinator.PartQueue, Message: "timeout", Silent: true}}}
	var server *httptest.Server
	for _, id := range []string{"n1", "n2"} {
		deps := apiserver.Deps{ID: id, Sweeps: outage, Registry: replica{c, id}, Traces: c.traces, Agents: c.queue}
		handler, err := apiserver.New(deps)
		if err != nil {
			t.Fatal(err)
		}
		server = httptest.NewServer(handler)
		t.Cleanup(server.Close)
		member := registry.Member{ID: id, API: server.URL, CommandVersion: registry.CommandVersion}
		c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	}
	cells := []proto.Cell{{GPU: "NVIDIA H200", Driver: "580.1", SeqLen: 64}}
	sweep := registry.AddSweep{ID: "s", Name: "s", Origin: proto.OriginMeasured, Source: "x", Cells: cells}
	c.apply(registry.Command{AddSweep: &sweep})
	r, err := c.client(server).Sweep(t.Context(), "s")
	if err != nil || len(r.Waits) != 1 {
		t.Fatalf("%+v, %v", r.Waits, err)
	}
	if w := r.Waits[0]; !strings.Contains(w.Message, "NATS answers now") || strings.Contains(w.Advice, "network") {
		t.Errorf("%+v", w)
	}
}

// silentAgents are those of a queue that does not answer.
type silentAgents struct{ apiserver.ReadOnly }

func (silentAgents) Agents(context.Context) ([]proto.AgentInfo, error) {
	return nil, errors.New("nats: timeout")
}
