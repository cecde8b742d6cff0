package toyfleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// The scripts of the rig's job. Whatever follows a # is a comment. A large one may end in one of the limits below.
// Several can be joined with semicolons.
const (
	SmallScript  = "small"
	LargeScript  = "large"
	brokenScript = "broken"
)

// OnlyAt limits a script's effect to one length, OnlyOn to one GPU model, and OnlyWithMode to the cells with ModeEnv.
func OnlyAt(length int) string { return fmt.Sprintf(" at %d.", length) }

func OnlyOn(model string) string { return " on " + model + "." }

// onlyWithRecycles limits it to one value of a parameter.
func onlyWithRecycles(count string) string { return " with recycles=" + count + "." }

const (
	OnlyWithMode = " with MODE."
	ModeEnv      = "{MODE: eval}"
	rigCrash     = "ModuleNotFoundError: No module named 'forgotten'"
)

// WatchedJob is ESMFold as one agent has it. Its methods do what the real agent does, and it may be nil for one that
// watches nothing.
type WatchedJob struct {
	Script string
	// files are those that it reads besides the script.
	files proto.Parts
	// Heavy stands for larger weights, which no file shows.
	Heavy bool
	// Noise, if set, gives the amount that each recording holds besides: 0, or a multiple of 2 MiB from 10 MiB on.
	Noise   func() proto.Bytes
	watches map[proto.JobID]proto.JobWatch
	looked  int64
	// stuck stands for a file server that does not answer.
	stuck bool
	// ran lists the cells of its runs.
	ran []proto.Cell
	// recordings are those that have passed since the script was installed.
	recordings []rigRecording
}

// rigRecording is a cell, with the peak of its tensors in one run.
type rigRecording struct {
	cell proto.Cell
	peak proto.Bytes
}

// Install gives some GPUs, or all, an agent with a script.
func (r *Rig) Install(script string, gpus ...*GPU) {
	if len(gpus) == 0 {
		gpus = r.GPUs
	}
	for _, g := range gpus {
		if g.Job == nil {
			g.Job = &WatchedJob{watches: map[proto.JobID]proto.JobWatch{}}
		}
		g.Job.Script = script
		g.Job.recordings = nil
	}
}

// does reports whether the script is of a kind, and has its effect in a cell.
func (j *WatchedJob) does(kind string, cell proto.Cell) bool {
	code, _, _ := strings.Cut(j.Script, "#")
	return slices.ContainsFunc(strings.Split(code, ";"), func(part string) bool { return hasEffect(part, kind, cell) })
}

func hasEffect(code, kind string, cell proto.Cell) bool {
	limit, isOfKind := strings.CutPrefix(code, kind)
	hasMode := limit == OnlyWithMode && cell.Env["MODE"] != ""
	limits := []string{"", OnlyAt(cell.SeqLen), OnlyOn(cell.GPU), onlyWithRecycles(cell.Workload.Params["recycles"])}
	return isOfKind && (hasMode || slices.Contains(limits, limit))
}

func (j *WatchedJob) IsLarge(cell proto.Cell) bool {
	return j != nil && (j.Heavy || j.does(LargeScript, cell))
}

func (j *WatchedJob) parts() proto.Parts {
	parts := proto.Parts{"file job.py": j.Script}
	maps.Copy(parts, j.files)
	return parts
}

func (j *WatchedJob) announce(a proto.AgentInfo) proto.AgentInfo {
	if j == nil {
		return a
	}
	a.WatchesJobs = true
	if j.parts().HasCurrentRules() {
		a.WatchRules = proto.WatchRules
	}
	a.Looked = j.looked
	a.Jobs = map[proto.JobID]proto.JobState{}
	for id, watch := range j.watches {
		a.Jobs[id] = watch.Identify(j.parts(), "")
	}
	return a
}

func (j *WatchedJob) hear(c proto.Control) {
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
func (j *WatchedJob) takes(task proto.Task) bool {
	if j == nil || task.SpotCheck {
		return true
	}
	watch, watched := j.watches[task.Cell.Workload.JobID(task.Origin)]
	version, known := watch.Version(watch.Identify(j.parts(), "").Copy)
	return !watched || (known && version == task.Cell.Workload.JobVersion())
}

// paramsFor returns the parameters with which the simulated card stands for the script.
func (j *WatchedJob) paramsFor(cell proto.Cell) map[string]string {
	params := maps.Clone(cell.Workload.WithJobVersion("").Params)
	if j.IsLarge(cell) {
		params["stem"] = "float32"
	}
	return params
}

// addNoise makes a recording hold one more tensor from its start, in its meters and in its trace.
func (r *Rig) addNoise(g *GPU, result proto.Result) proto.Result {
	if g.Job == nil || g.Job.Noise == nil || result.Kind != proto.TaskRecord {
		return result
	}
	more := g.Job.Noise()
	if more == 0 {
		return result
	}
	*result.Evidence.Meters.PeakAllocated += more
	*result.Evidence.Meters.PeakReserved += more
	*result.Evidence.Meters.ProcessPeak += more
	const unusedAddress = 1 << 40
	events := []allocator.Event{
		{Action: allocator.SegmentAlloc, Addr: unusedAddress, Size: int64(more)},
		{Action: allocator.Alloc, Addr: unusedAddress, Size: int64(more)},
	}
	events = append(events, r.Memory.Events[result.Evidence.Trace.Digest]...)
	digest := trace.DigestOf(fmt.Append(nil, result.Evidence.Trace.Digest, int64(more)))
	r.Memory.Events[digest] = events
	result.Evidence.Trace = &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(events))}
	return result
}

// addManifest says in a result what ran.
func (j *WatchedJob) addManifest(task proto.Task, result proto.Result) proto.Result {
	if j == nil {
		return result
	}
	if !j.takes(task) {
		result.Outcome = proto.OutcomeWrongStack
		result.Evidence = proto.Evidence{}
		return result
	}
	j.ran = append(j.ran, task.Cell)
	if j.does(brokenScript, task.Cell) {
		result.Outcome = proto.OutcomeCrash
		result.Why = rigCrash
	}
	if task.Kind == proto.TaskRecord && result.Outcome == proto.OutcomePass {
		j.recordings = append(j.recordings, rigRecording{task.Cell, *result.Evidence.Meters.PeakAllocated})
	}
	result.Evidence.Manifest = &proto.Manifest{Parts: j.parts()}
	result.Evidence.Copy = j.watches[task.Cell.Workload.JobID(task.Origin)].Identify(j.parts(), "").Copy
	return result
}

// wantUnmixed fails if the runs of one group come from both scripts. The large one takes 5 GiB more, and a length
// makes little difference.
func (r *Rig) wantUnmixed() {
	r.T.Helper()
	peaks := map[registry.GroupKey]proto.Bytes{}
	for _, record := range r.Replica.View().Records.All() {
		for _, run := range record.Runs {
			if run.Outcome.Verdict() != proto.VerdictPass {
				continue
			}
			group := registry.GroupOf(record)
			peak := *run.Meters.PeakAllocated
			if other, seen := peaks[group]; seen && max(peak-other, other-peak) > proto.GiB {
				r.T.Fatalf("%s has peaks of %s and of %s", group.Group, other, peak)
			}
			peaks[group] = peak
		}
	}
}
