package apiserver_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// wantFitting checks that the list, the progress and the status of a sweep all say the same.
func (c *cluster) wantFitting(client *api.Client, id proto.MatrixID, want bool) {
	c.Helper()
	list, errList := client.Sweeps(c.Context())
	progress, errProgress := client.Progress(c.Context(), id)
	report, errReport := client.Sweep(c.Context(), id)
	if errList != nil || errProgress != nil || errReport != nil {
		c.Fatal(errList, errProgress, errReport)
	}
	if report.State != registry.SweepSettled || report.IsFitting() != want || progress.Fitting != want {
		c.Errorf("%s is %s; its status says %v and its progress %v, want %v",
			id, report.State, report.IsFitting(), progress.Fitting, want)
	}
	for _, listed := range list.Sweeps {
		if listed.Matrix.ID == id && listed.Fitting != want {
			c.Errorf("the list says %v of %s, want %v", listed.Fitting, id, want)
		}
	}
}

func (c *cluster) certifySweep(id proto.MatrixID, lengths ...int) {
	var cells []proto.Cell
	for _, length := range lengths {
		cells = append(cells, cell(length))
	}
	c.addSweep(id, proto.OriginMeasured, cells...)
	for _, each := range cells {
		digest := proto.Digest(strings.Repeat("a", 64))
		need := reserved(each.SeqLen, 1).RoundUp(proto.DefaultStep)
		c.record(proto.OriginMeasured, each, digest)
		c.probe(proto.OriginMeasured, each, need, proto.OutcomePass, digest)
		c.probe(proto.OriginMeasured, each, need-proto.DefaultStep, proto.OutcomeOOMQuota, digest)
		boundary := proto.Boundary{Boundary: need, LowestPass: need, BandsKnown: true}
		c.settle(proto.OriginMeasured, each, registry.Settlement{State: proto.CellCertified, Boundary: boundary})
	}
}

func TestASweepIsFittingUntilItHasHadItsFormulas(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	member := registry.Member{ID: "n1", CommandVersion: registry.CommandVersion} // an older one would fit nothing
	c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	c.certifySweep("first", 64, 128)
	c.certifySweep("overlapping", 192, 256)
	c.wantFitting(client, "first", true)
	c.wantFitting(client, "overlapping", true)

	c.fit(proto.OriginMeasured, cell(64), cell(128), cell(192), cell(256))
	c.certifySweep("later", 320, 384)
	c.wantFitting(client, "first", false)
	c.wantFitting(client, "overlapping", false)
	c.wantFitting(client, "later", true)
}

type listedAgents struct {
	apiserver.ReadOnly
	online []proto.AgentInfo
}

func (l listedAgents) Agents(context.Context) ([]proto.AgentInfo, error) { return l.online, nil }

func (c *cluster) clientSeeing(agents ...proto.AgentInfo) *api.Client {
	handler, err := apiserver.New(apiserver.Deps{
		ID: "n1", Sweeps: troubled{}, Registry: replica{c, "n1"}, Traces: c.traces,
		Agents: listedAgents{online: agents},
	})
	if err != nil {
		c.Fatal(err)
	}
	server := httptest.NewServer(handler)
	c.Cleanup(server.Close)
	return c.client(server)
}

func TestACellIsQueuedUnlessAnAgentHasIt(t *testing.T) {
	c := newCluster(t)
	c.addSweep("s", proto.OriginMeasured, cell(64), cell(128))
	issue := &registry.Issue{Seen: c.machine.View().AppliedIndex}
	for _, length := range []int{64, 128} {
		key := registry.Key{Origin: proto.OriginMeasured, Cell: cell(length).ID()}
		request := registry.IssueRequest{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: 60}
		issue.Requests = append(issue.Requests, request)
	}
	tasks := c.apply(registry.Command{Issue: issue}).Issued
	report, err := c.clientSeeing(proto.AgentInfo{State: proto.AgentBusy, Task: tasks[0].ID}).Sweep(t.Context(), "s")
	if err != nil || len(report.Cells) != 2 {
		t.Fatal(report.Cells, err)
	}
	for _, row := range report.Cells {
		if row.State != proto.CellRunning || row.Queued != (row.SeqLen == 128) {
			t.Errorf("length %d is %s, and Queued is %v", row.SeqLen, row.State, row.Queued)
		}
	}
}

func TestNobodyIsToldToStartAnAgentThatHasOnlyGoneSilent(t *testing.T) {
	c := newCluster(t)
	c.addSweep("s", proto.OriginMeasured, cell(64))
	advice := func() string {
		progress, err := c.clientSeeing().Progress(t.Context(), "s")
		if err != nil || len(progress.Waits) != 1 {
			t.Fatal(progress.Waits, err)
		}
		return progress.Waits[0].Advice
	}
	if got := advice(); !strings.Contains(got, "run fleetctl agent") {
		t.Errorf("without any agent: %s", got)
	}
	c.addUnmeasuredGPU(cell(64).Driver)
	if got := advice(); !strings.Contains(got, "down or overloaded") {
		t.Errorf("with a silent one: %s", got)
	}
}
