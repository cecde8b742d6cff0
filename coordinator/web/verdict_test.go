package web_test

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const allIsFine = "all is fine"

// breakStore makes the coordinator's check of the trace store fail, and stops the busy agents with it.
func (f *largeFleet) breakStore() {
	down := health.New(health.StoreDown, "", "cannot use the trace store: connection refused", "start it")
	f.monitor.Add(func(context.Context) health.Report { return health.Report{Findings: []health.Finding{down}} })
	f.agents.mu.Lock()
	defer f.agents.mu.Unlock()
	for i, a := range f.agents.list {
		if a.State == proto.AgentBusy {
			f.agents.list[i].State = proto.AgentQuarantined
			f.agents.list[i].Cause = proto.StopStore
			f.agents.list[i].Reason = "a finished run waits to be delivered: store the trace: store trace " +
				strings.Repeat("5a", 32) + ": connection refused"
		}
	}
}

func TestHomeSaysWhenAllIsFine(t *testing.T) {
	f := newHealthyFleet(t)
	f.shows("/health", allIsFine) // it waits for the first round of checks, which Home would not on a slow machine
	f.shows("/?live", allIsFine, "GPUs online: 24 of 24")
	if page := f.shows("/", "Cap for PyTorch"); strings.Contains(page, "Trusted: no") {
		t.Errorf("a healthy fleet's answer has a warning:\n%s", page)
	}
}

func TestHomeIsNotFineWithAnyFinding(t *testing.T) {
	for _, kind := range health.Kinds() {
		page := nodeWithFindings(t, health.New(kind, "", "it is broken", "")).shows("/")
		if strings.Contains(page, allIsFine) {
			t.Errorf("all is fine despite %s", kind)
		}
	}
	n := newNode(t, false, func(deps *apiserver.Deps) { deps.Agents = deadQueue{} })
	if strings.Contains(n.shows("/", "not checked"), allIsFine) {
		t.Error("all is fine although the agents are not known")
	}
}

func TestHomeBlamesTheStoreAndNotItsAgents(t *testing.T) {
	f := newLargeFleet(t, 200, 8)
	f.breakStore()
	f.shows("/rollouts") // compares the sweeps, for which the checks would not wait
	f.shows("/health", "Trace store", "It cannot be used", "GPUs that differ: 1", "Sweeps", "Open rollouts: 1")
	page := f.shows("/?live", "cannot use the trace store", oddHost, `warning"><span class="badge">action needed`)
	if strings.Contains(page, "more GPU") || strings.Contains(page, "5a5a") {
		t.Errorf("Home lists the agents that wait for the store:\n%s", page)
	}
}

func TestOneJobHasOneCap(t *testing.T) {
	f := newHealthyFleet(t)
	question := url.Values{"driver": {"all"}, "origin": {"simulated"}, "seq_len": {"384"}}
	want, err := f.client().Quota(t.Context(), question)
	if err != nil {
		t.Fatal(err)
	}
	f.shows("/?seq_len=384", "all drivers", want.Reserve.String(), "Cap for PyTorch", want.AllocatorCap.String())
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := f.View().Records.Get(key).Recording().Trace.Digest
	f.shows("/runs/"+string(run), "Recommended cap</dt><dd>"+want.AllocatorCap.String())
}

func TestARunIsNotGivenACapBelowItsBoundary(t *testing.T) {
	f := newHealthyFleet(t)
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := f.View().Records.Get(key).Recording().Trace.Digest
	for _, on := range []stack{oldH200, newH200} { // the job now needs 3536 MiB
		smaller := quotatest.Cell(384, 1, 0)
		smaller.Driver = on.driver
		id := proto.MatrixID("again-" + strings.ReplaceAll(on.driver, ".", "-"))
		f.submit(registry.AddSweep{ID: id, Cells: []proto.Cell{smaller}, Remeasure: true}, on)
	}
	f.shows("/?seq_len=384", "Cap for PyTorch", "3572 MiB")
	f.shows("/runs/"+string(run), "11014 MiB", "Recommended cap</dt><dd>11150 MiB")
}

func TestACancelledSweepKeepsItsCount(t *testing.T) {
	f := newEmptyFleet(t)
	cells := cellsOn(rtx6000, "embed", 100, 200)
	f.submit(registry.AddSweep{ID: "stopped", Cells: cells}, stack{})
	f.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "stopped"}})
	f.submit(registry.AddSweep{ID: "finished", Cells: cells}, rtx6000)
	f.shows("/", "after 0 of 2 cells")
	f.shows("/sweeps?state=cancelled", "<td>0 of 2")
	f.shows("/sweeps?state=cancelled&format=csv", ",0 of 2,")
}

func TestPagesOpenOnAllDriversAndTheFleetsCard(t *testing.T) {
	f := newHealthyFleet(t)
	f.shows("/", "all drivers · simulated</option>", `value="H200" selected`)
	f.shows("/plan", `selected>H200`)
}

func TestCoefficientsOpenOnAllDrivers(t *testing.T) {
	n := newNode(t, false)
	for driver, context := range map[string]proto.Bytes{"580.1": 900 * proto.MiB, "590.1": 700 * proto.MiB} {
		capped := proto.Coefficients{Origin: proto.OriginSimulated, QuotaKind: proto.QuotaAllocator,
			Group:  proto.Group{Workload: proto.Workload{Name: "job"}, GPU: "NVIDIA H200", Driver: driver},
			Domain: proto.Domain{SeqLen: proto.Range{1, 100}, Batch: proto.Range{1, 1}},
			Target: proto.TargetCap, Terms: []proto.Term{{Name: "fixed", Value: float64(proto.GiB)}}}
		capped.Model = []byte(`{"checked": {"runs": 1, "verdict": "passed"}}`) // only then can it be pulled
		reserve := capped
		reserve.Target = proto.TargetReserve
		reserve.Terms = []proto.Term{capped.Terms[0], {Name: "context", Value: float64(context)}}
		set := registry.SetCoefficients{Key: registry.KeyOf(capped), Models: []proto.Coefficients{capped, reserve}}
		n.apply(registry.Command{SetCoefficients: &set})
	}
	n.shows("/coefficients", "selected>job · NVIDIA H200 · all drivers", "driver 590.1", "driver 580.1",
		"reserve less 900 MiB", "driver=all", "reserve by this formula")
}

func TestHomeDoesNotWaitForTheLongestInput(t *testing.T) {
	// This job has no trace to replay, so the search cannot pass a question's time limit on a slow machine.
	f := newEmptyFleet(t)
	f.submit(registry.AddSweep{ID: "embed", Cells: cellsOn(rtx6000, "embed", 100, 200)}, rtx6000)
	if strings.Contains(f.shows("/", "data-unanswered"), "Longest, batch 1") {
		t.Error("Home has searched for the longest input")
	}
	f.shows("/?answer=", "Longest, batch 1")
}
