package jobchange

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAnAgentOf080IsNotBelievedAfterAReinstall(t *testing.T) {
	w := proto.Workload{Name: "own:fold"}
	copyOf := func(id, script, install string) registry.Copy {
		parts := proto.Parts{"file own.py": script, "install layers": install}
		return registry.Copy{JobCopy: proto.JobCopy{ID: proto.CopyID(id), Version: id, Parts: parts, HasRun: true}}
	}
	job := &registry.Job{ID: w.JobID(""), Workload: w}
	job.Copies = []registry.Copy{copyOf("first", "a", "1"), copyOf("reinstalled", "a", "2"), copyOf("edited", "b", "2")}
	view := registry.View{Jobs: registry.Jobs{Known: map[proto.JobID]*registry.Job{job.ID: job}}}
	for _, c := range []struct {
		rules int
		names proto.CopyID
		want  registry.JobStatus
	}{
		{0, "reinstalled", registry.JobUnreported},
		{0, "edited", registry.JobKnown},
		{proto.WatchRules, "reinstalled", registry.JobKnown},
	} {
		agent := proto.AgentInfo{WatchesJobs: true, WatchRules: c.rules}
		agent.Jobs = map[proto.JobID]proto.JobState{job.ID: {Copy: c.names}}
		if got := Installed(view, agent, w).Status; got != c.want {
			t.Errorf("an agent with the rules %d that names %s has the status %d", c.rules, c.names, got)
		}
	}
}
