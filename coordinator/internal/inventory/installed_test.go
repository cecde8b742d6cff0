package inventory

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func commandJob(text string) proto.Workload {
	return proto.Workload{Name: "fold", Params: map[string]string{proto.ParamCommand: text}}
}

func TestEachVersionOfAJobAgainstEachAgent(t *testing.T) {
	first := commandJob("python job.py")
	id := first.JobID(proto.OriginMeasured)
	copyOf := func(id proto.CopyID, version, script, library string) registry.Copy {
		parts := proto.Parts{"file job.py": script, "package layers": library}
		return registry.Copy{JobCopy: proto.JobCopy{ID: id, Version: version, Parts: parts}}
	}
	copies := []registry.Copy{copyOf("a", "", "1", "1.0"), copyOf("b", "", "2", "1.0"), copyOf("c", "c", "2", "2.0")}
	agent := func(text string, states ...proto.JobState) *registry.AgentJobs {
		entry := &registry.AgentJobs{Commands: map[string]string{"fold": text}}
		for _, state := range states {
			entry.States = map[proto.JobID]proto.JobState{id: state}
		}
		return entry
	}
	edited := proto.JobState{Copy: "new", Base: "b", Changed: proto.Parts{"file job.py": "3"}}
	const text = "python job.py"
	for name, c := range map[string]struct {
		copies int
		agent  *registry.AgentJobs
		result proto.Workload
		want   string
	}{
		"unchanged":                   {3, agent(text, proto.JobState{Copy: "a"}), first, ""},
		"harmless edit":               {3, agent(text, proto.JobState{Copy: "b"}), first, ""},
		"edit before its spot check":  {2, agent(text, edited), first, "(job.py)"},
		"upgrade, the old result":     {3, agent(text, proto.JobState{Copy: "c"}), first, "(layers 1.0 to 2.0)"},
		"upgrade, the new result":     {3, agent(text, proto.JobState{Copy: "c"}), first.WithJobVersion("c"), ""},
		"rollback, the new result":    {3, agent(text, proto.JobState{Copy: "b"}), first.WithJobVersion("c"), "2.0 to"},
		"other command line":          {0, agent("python other.py"), first, "(its command line)"},
		"without the command":         {3, &registry.AgentJobs{}, first, ""},
		"result without a digest":     {0, agent(text), first, ""},
		"old agent":                   {2, agent(text), first, ""},
		"old agent, changed on other": {3, agent(text), first, "has not said"},
	} {
		stored := &registry.GPU{Sighting: registry.Sighting{ID: "gpu", Origin: proto.OriginMeasured}}
		var view registry.View
		view.Inventory.GPUs = map[proto.AgentID]*registry.GPU{stored.ID: stored}
		view.Jobs.Agents = map[proto.AgentID]*registry.AgentJobs{stored.ID: c.agent}
		if c.copies > 0 {
			view.Jobs.Known = map[proto.JobID]*registry.Job{id: {ID: id, Copies: copies[:c.copies]}}
		}
		context := cover.ReadingOf(500 * proto.MiB)
		gpu := cover.GPU{Context: context, Installed: &installedJobs{survey: jobchange.NewSurvey(view), gpu: stored}}
		result := cover.Result{Claim: cover.Claim{Workload: c.result}, Run: cover.Run{Context: context}}
		got := cover.Check(result, gpu)
		isNamed := got.Status == cover.Unknown && got.Reason == proto.UncoveredJobChanged
		if isNamed != (c.want != "") || !strings.Contains(got.Detail, c.want) {
			t.Errorf("%s: %+v, want %q", name, got, c.want)
		}
	}
}
