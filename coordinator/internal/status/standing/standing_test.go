package standing

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const newDriver = "590.1"

// change is something that has happened since a sweep, and that makes its answers untrusted on the GPU gpu-1.
type change struct {
	name   string
	gpu    viewtest.GPU
	growth int
	// more are cells of other sizes.
	more []viewtest.Cell
}

func upgrade() change { return change{name: "driver", gpu: viewtest.GPU{Driver: newDriver}} }

// newFleet has one sweep and two GPUs. The agents of the changed GPU's driver are edited.
func newFleet(c change, edit func(*proto.AgentInfo)) Fleet {
	view := viewtest.View(append(c.more, viewtest.Measured(100, 1000))...)
	view = viewtest.WithGPUs(view, viewtest.GPU{MoreContext: c.gpu.MoreContext}, c.gpu)
	if c.growth > 0 {
		view = viewtest.WithGrowth(view, c.growth)
	}
	agents := viewtest.ListAgents(view)
	for i := range agents {
		agents[i].State = proto.AgentIdle
		if agents[i].Stack == view.Inventory.GPUs["gpu-1"].Stack {
			edit(&agents[i])
		}
	}
	return Fleet{View: view, Agents: agents, Index: &recommend.Index{}}
}

// expectAdvice wants the standing and the warning of a quota to end in the same words.
func expectAdvice(t *testing.T, f Fleet, want string) {
	t.Helper()
	standing, _ := new(Tracker).Plan(f).Standing(f.View.Sweeps["sweep"])
	if said := strings.Join(standing.Details(), "\n"); !strings.HasSuffix(said, want) {
		t.Errorf("the standing does not end in %q:\n%s", want, said)
	}
	source := f.Index.Open(f.View)
	source.Agents = func() []proto.AgentInfo { return f.Agents }
	subject := answer.Subject{Workload: viewtest.Workload}
	question := answer.Question{Subject: subject, SeqLen: 100, Batch: 1, Kind: proto.QuotaAllocator}
	quota, err := source.Recommend(question, models.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if said := quota.Warnings(); len(said) != 1 || !strings.HasSuffix(said[0], want) {
		t.Errorf("the quota has not just one warning that ends in %q: %q", want, said)
	}
}

func TestTheStandingAndTheWarningsNameOneCommand(t *testing.T) {
	halfSwept := upgrade()
	halfSwept.name = "half-swept driver"
	short := viewtest.Measured(50, 500)
	halfSwept.more = []viewtest.Cell{short, short.Under(newDriver, 0)}
	for _, c := range []change{
		upgrade(),
		halfSwept,
		{name: "torch", gpu: viewtest.GPU{Torch: "2.12.0"}},
		{name: "firmware", gpu: viewtest.GPU{MoreContext: 300}},
		{name: "growth", growth: 100},
	} {
		for state, want := range map[proto.AgentState]string{
			proto.AgentIdle:        statustext.RemeasureCommand,
			proto.AgentOffline:     statustext.StartOrForget,
			proto.AgentDraining:    statustext.StartOrForget,
			proto.AgentQuarantined: statustext.StartOrForget,
		} {
			t.Run(c.name+" "+string(state), func(t *testing.T) {
				expectAdvice(t, newFleet(c, func(a *proto.AgentInfo) { a.State = state }), want)
			})
		}
	}
}

func TestNoRemeasureIsAdvisedWhereNoAgentHasTheJob(t *testing.T) {
	f := newFleet(upgrade(), func(a *proto.AgentInfo) { a.State = proto.AgentUnknown })
	job := proto.Workload{Name: viewtest.Workload}
	id := job.JobID(viewtest.Origin)
	f.View.Jobs.Known = map[proto.JobID]*registry.Job{id: {ID: id, Workload: job, Copies: []registry.Copy{{}}}}
	withoutCopy := map[proto.JobID]proto.JobState{id: {}}
	f.View.Jobs.Agents = map[proto.AgentID]*registry.AgentJobs{"gpu-1": {States: withoutCopy}}
	expectAdvice(t, f, wording.GiveTheJob)
}

func TestNoRemeasureIsAdvisedWhereNoAgentCanEnforceTheQuota(t *testing.T) {
	onlyProcess := func(a *proto.AgentInfo) { a.QuotaKinds = []proto.QuotaKind{proto.QuotaProcess} }
	f := newFleet(upgrade(), onlyProcess)
	expectAdvice(t, f, wording.CannotEnforce(proto.QuotaAllocator))
}

func TestASweepThatThePlanHasNotSeenIsNotCalledCancelled(t *testing.T) {
	before := newFleet(change{}, func(*proto.AgentInfo) {})
	after := newFleet(change{more: []viewtest.Cell{viewtest.Measured(50, 500)}}, func(*proto.AgentInfo) {})
	after.Stop = func() bool { return true }
	submitted := &registry.Sweep{ID: "large", Name: "large", Origin: viewtest.Origin}

	var tracker Tracker
	tracker.Plan(before)
	if standing, _ := tracker.Plan(after).Standing(submitted); standing.Unknown != notLookedAtYet {
		t.Errorf("the standing is %+v", standing)
	}
}

func TestTheFindingOfAnUnmeasuredDriverTakesTheStandingsStep(t *testing.T) {
	f := newFleet(upgrade(), func(a *proto.AgentInfo) { a.State = proto.AgentOffline })
	next := new(Tracker).Plan(f).NextOn(viewtest.Origin, viewtest.Model, newDriver)
	found := health.UnmeasuredDriver("", viewtest.Model, newDriver, nil).WithStep(next)
	if found.Advice != statustext.StartOrForget {
		t.Errorf("the advice is %q", found.Advice)
	}
}
