package coordinator

import (
	"maps"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The scripts of the rig's job. Whatever follows a # is a comment.
const (
	smallScript  = "small"
	largeScript  = "large"
	brokenScript = "broken"
)

// rigJob is ESMFold as one agent has it. Its methods do what the real agent does, and it may be nil for one that
// watches nothing.
type rigJob struct {
	script string
	// heavy stands for larger weights, which no file shows.
	heavy   bool
	watches map[proto.JobID]proto.JobWatch
	looked  int64
	// stuck stands for a file server that does not answer.
	stuck bool
	// spotRuns counts its runs for spot checks.
	spotRuns int
}

// install gives some GPUs, or all, an agent with a script.
func (r *rig) install(script string, gpus ...*rigGPU) {
	if len(gpus) == 0 {
		gpus = r.gpus
	}
	for _, g := range gpus {
		if g.job == nil {
			g.job = &rigJob{watches: map[proto.JobID]proto.JobWatch{}}
		}
		g.job.script = script
	}
}

func (j *rigJob) isLarge() bool {
	return j != nil && (j.heavy || strings.HasPrefix(j.script, largeScript))
}

func (j *rigJob) parts() proto.Parts { return proto.Parts{"file job.py": j.script} }

func (j *rigJob) announce(a proto.AgentInfo) proto.AgentInfo {
	if j == nil {
		return a
	}
	a.WatchesJobs = true
	a.Looked = j.looked
	a.Jobs = map[proto.JobID]proto.JobState{}
	for id, watch := range j.watches {
		a.Jobs[id] = watch.Identify(j.parts(), "")
	}
	return a
}

func (j *rigJob) hear(c proto.Control) {
	if j == nil || j.stuck {
		return
	}
	j.looked = max(j.looked, c.Look)
	for _, watch := range c.Jobs {
		j.watches[watch.Job] = watch
	}
	for _, id := range c.ForgetJobs {
		delete(j.watches, id)
	}
}

// takes reports whether the agent would run a task.
func (j *rigJob) takes(task proto.Task) bool {
	if j == nil || task.SpotCheck {
		return true
	}
	watch, watched := j.watches[task.Cell.Workload.JobID(task.Origin)]
	version, known := watch.Version(watch.Identify(j.parts(), "").Copy)
	return !watched || (known && version == task.Cell.Workload.JobVersion())
}

// paramsFor returns the parameters with which the simulated card stands for the script.
func (j *rigJob) paramsFor(cell proto.Cell) map[string]string {
	params := maps.Clone(cell.Workload.WithJobVersion("").Params)
	if j.isLarge() {
		params["stem"] = "float32"
	}
	return params
}

// addManifest says in a result what ran.
func (j *rigJob) addManifest(task proto.Task, result proto.Result) proto.Result {
	if j == nil {
		return result
	}
	if !j.takes(task) {
		result.Outcome = proto.OutcomeWrongStack
		result.Evidence = proto.Evidence{}
		return result
	}
	if task.SpotCheck {
		j.spotRuns++
	}
	if j.script == brokenScript {
		result.Outcome = proto.OutcomeCrash
	}
	result.Evidence.Manifest = &proto.Manifest{Parts: j.parts()}
	result.Evidence.Copy = j.watches[task.Cell.Workload.JobID(task.Origin)].Identify(j.parts(), "").Copy
	return result
}

// restLong lets the fleet finish its work, also what it waits half a minute or a minute for.
func (r *rig) restLong() {
	r.t.Helper()
	for range 2 {
		r.settle()
		r.wait(2 * abandonAfter)
	}
	r.settle()
}

// wantUnmixed fails if the runs of one group come from both scripts. The large one takes 5 GiB more, and a length
// makes little difference.
func (r *rig) wantUnmixed() {
	r.t.Helper()
	peaks := map[registry.GroupKey]proto.Bytes{}
	for _, record := range r.replica.View().Records.All() {
		for _, run := range record.Runs {
			if run.Outcome.Verdict() != proto.VerdictPass {
				continue
			}
			group := registry.GroupOf(record)
			peak := *run.Meters.PeakAllocated
			if other, seen := peaks[group]; seen && max(peak-other, other-peak) > proto.GiB {
				r.t.Fatalf("%s has peaks of %s and of %s", group.Group, other, peak)
			}
			peaks[group] = peak
		}
	}
}
