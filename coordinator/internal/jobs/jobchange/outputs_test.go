package jobchange

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestOutputsOf080KeepNothingUnwatched(t *testing.T) {
	w := proto.Workload{Name: "job"}
	view := registry.View{Jobs: registry.Jobs{Known: map[proto.JobID]*registry.Job{}}}
	admit := func(outcome proto.Outcome, manifest proto.Manifest) *registry.Job {
		result := proto.Result{Outcome: outcome, Evidence: proto.Evidence{Manifest: &manifest}}
		if job := Admit(view, w, result, time.Time{}).Job; job != nil {
			view.Jobs.Known[job.ID] = job
		}
		return view.Jobs.Known[w.JobID("")]
	}
	old := proto.Manifest{Parts: proto.Parts{"file run.sh": "a"}, Outputs: []proto.Part{"file job.py", "file a.json"}}
	current := proto.Manifest{Outputs: []proto.Part{"file state.json", "file made.py"}}
	current.Parts = old.Parts.With(proto.Parts{"file job.py": "a", "file a.json": "a"})
	current.Parts[proto.PartRules] = strconv.Itoa(proto.WatchRules)
	admit(proto.OutcomePass, old)
	if job := admit(proto.OutcomeCrash, current); !slices.Equal(job.Outputs, old.Outputs) {
		t.Errorf("a crash has ended the doubt about the outputs: %q", job.Outputs)
	}
	for _, manifest := range []proto.Manifest{current, old, current} {
		job := admit(proto.OutcomePass, manifest)
		if len(job.Copies[0].Parts) != len(current.Parts) || !slices.Equal(job.Outputs, current.Outputs[:1]) {
			t.Errorf("the parts are %v, and the outputs %q", job.Copies[0].Parts, job.Outputs)
		}
	}
}
