package outage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestWaitsNameTheMissingStack(t *testing.T) {
	cell := func(driver string, state proto.CellState) proto.CellReport {
		return proto.CellReport{GPU: "NVIDIA H200", Driver: driver, State: state}
	}
	r := proto.Report{State: "running", Origin: proto.OriginMeasured, Cells: []proto.CellReport{
		cell("580.1", proto.CellPending), cell("580.2", proto.CellRunning),
		cell("580.2", proto.CellPending), cell("580.3", proto.CellCertified)}}
	agent := proto.AgentInfo{Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: "NVIDIA H200", Driver: "580.1"}}
	got := WaitsForAgents(r, []proto.AgentInfo{agent})
	if len(got) != 1 || !strings.HasPrefix(got[0].Message, "2 cells wait") ||
		got[0].Driver != "580.2" || got[0].Reason != proto.WaitNoAgent {
		t.Errorf("got %+v", got)
	}
	agent.Origin = proto.OriginSimulated // a simulated agent serves no measured cell
	if got := WaitsForAgents(r, []proto.AgentInfo{agent}); len(got) != 2 ||
		!strings.Contains(got[0].Advice, "--origin simulated") || strings.Contains(got[1].Advice, "--origin") {
		t.Errorf("got %+v", got)
	}
	r.Origin = proto.OriginSimulated
	const startSimulated = "run fleetctl agent --config FILE --sim --sim-driver 580.1"
	if got := WaitsForAgents(r, nil); got[0].Advice != startSimulated {
		t.Errorf("got %q", got[0].Advice)
	}
	r.State = "settled"
	if got := WaitsForAgents(r, nil); len(got) != 0 {
		t.Errorf("a settled sweep waits: %+v", got)
	}
}

// TestWaitsHaveABeginning: also where settled cells wait to be recorded again, and
// where agents are there and take no work.
func TestWaitsHaveABeginning(t *testing.T) {
	since := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	cell := func(state proto.CellState) proto.CellReport {
		return proto.CellReport{GPU: "NVIDIA H200", Driver: "580.2", State: state}
	}
	r := proto.Report{State: "running", Origin: proto.OriginMeasured,
		Cells: []proto.CellReport{cell(proto.CellRunning), cell(proto.CellPending)},
		Open:  []proto.OpenCells{{GPU: "NVIDIA H200", Driver: "580.2", Cells: 1, Since: since}}}
	const start = "run fleetctl agent on a node with that GPU"
	if got := WaitsForAgents(r, nil); len(got) != 1 || !got[0].Since.Equal(since) || got[0].Advice != start ||
		got[0].Message != "2 cells wait for an agent with NVIDIA H200, driver 580.2, measured: no agent is online" {
		t.Errorf("%+v", got)
	}
	r.Cells = []proto.CellReport{cell(proto.CellCertified), cell(proto.CellCertified)}
	if got := WaitsForAgents(r, nil); len(got) != 1 || !strings.HasPrefix(got[0].Message, "1 cell waits for an agent") {
		t.Errorf("a repeat: %+v", got)
	}
	there := proto.AgentInfo{ID: "gpu-1", Origin: proto.OriginMeasured, State: proto.AgentIdle,
		Stack: proto.Stack{GPU: "NVIDIA H200", Driver: "580.2"}}
	if got := WaitsForAgents(r, []proto.AgentInfo{there}); len(got) != 0 {
		t.Errorf("served: %+v", got)
	}
	idle := there
	idle.State, idle.Reason = proto.AgentQuarantined, "the card is lost"
	want := proto.Wait{Reason: proto.WaitNoWorkingAgent, GPU: "NVIDIA H200", Driver: "580.2", Cells: 1, Since: since,
		Cause:   proto.StopFault,
		Message: "1 cell waits (H200, 580.2): 1 agent is quarantined on gpu-1",
		Detail:  "the card is lost", Advice: "see fleetctl agents list"}
	if got := WaitsForAgents(r, []proto.AgentInfo{idle}); len(got) != 1 || got[0] != want {
		t.Errorf("quarantined: %+v", got)
	}
	if got := WaitsForAgents(r, []proto.AgentInfo{idle, there}); len(got) != 0 {
		t.Errorf("%+v, though one works", got)
	}
}

func TestWaitForAnotherCardThanTheAgentsHave(t *testing.T) {
	r := proto.Report{State: "running", Origin: proto.OriginSimulated,
		Cells: []proto.CellReport{{GPU: "NVIDIA GeForce RTX 5090", Driver: "580.2", State: proto.CellPending}}}
	h200 := proto.AgentInfo{Origin: proto.OriginSimulated, State: proto.AgentIdle,
		Stack: proto.Stack{GPU: "NVIDIA H200", Driver: "580.2"}}
	got := WaitsForAgents(r, []proto.AgentInfo{h200})
	if len(got) != 1 || !strings.HasSuffix(got[0].Message, "no such agent is online") ||
		!strings.Contains(got[0].Advice, "--virtual") {
		t.Errorf("%+v", got)
	}
}

func TestALostBucketIsNotBlamedOnTheNetworkOrDatedByTheQueue(t *testing.T) {
	stack := proto.Stack{GPU: "NVIDIA H200", Driver: "580.2"}
	r := proto.Report{State: "running", Origin: proto.OriginMeasured}
	r.Open = []proto.OpenCells{{GPU: stack.GPU, Driver: stack.Driver, Cells: 1, Since: time.Unix(1, 0)}}
	agent := proto.AgentInfo{Origin: r.Origin, Stack: stack, State: proto.AgentQuarantined, Cause: proto.StopStore}
	agent.Failure = failure.Of(fmt.Errorf("%w: the bucket %w", trace.ErrRefused, trace.ErrNoBucket))

	got := WaitsForAgents(r, []proto.AgentInfo{agent})
	if len(got) != 1 || !strings.Contains(got[0].Advice, "trace heal") || !got[0].Since.IsZero() {
		t.Errorf("%+v", got)
	}
}
