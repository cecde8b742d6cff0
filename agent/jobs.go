package agent

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/proto"
)

// JobFiles reads the files and packages of jobs.
type JobFiles interface {
	// ReadParts returns the present values of a workload's parts, or false if the agent does not have the workload.
	// It may be called at any time, also during a run.
	ReadParts(w proto.Workload, parts []proto.Part) (proto.Parts, bool)
	// ConfiguredParts returns the parts that the agent's configuration adds to a workload.
	ConfiguredParts(w proto.Workload) []proto.Part
}

// DefaultWatchEvery leaves time, within a minute, for the leader's next audit. NFS may cache for another minute.
const DefaultWatchEvery = 20 * time.Second

// jobs are the jobs that coordinators have asked the agent to watch.
type jobs struct {
	wake chan struct{} // capacity 1, no data
	// looking is held during a look, so that an older one never has the last word.
	looking sync.Mutex

	mu      sync.Mutex // guards the rest
	watches map[proto.JobID]proto.JobWatch
	// lastKnown has the known copy that the agent had last of each job.
	lastKnown map[proto.JobID]proto.CopyID
	// unsettled has the parts that looks pass over: during a run those that the job rewrote last time, and after it
	// the new outputs, which the coordinator has yet to take out of its copies.
	unsettled map[proto.JobID][]proto.Part
	// asked is the last Control.Look.
	asked int64
}

func newJobs() *jobs {
	return &jobs{
		wake:      make(chan struct{}, 1),
		watches:   map[proto.JobID]proto.JobWatch{},
		lastKnown: map[proto.JobID]proto.CopyID{},
		unsettled: map[proto.JobID][]proto.Part{},
	}
}

// hear takes what a message says of jobs, and has them looked at if it is news.
func (j *jobs) hear(c proto.Control) {
	j.mu.Lock()
	defer j.mu.Unlock()
	isNews := c.Look != 0 && c.Look != j.asked
	if isNews {
		j.asked = c.Look
	}
	for _, watch := range c.Jobs {
		isNews = isNews || j.watches[watch.Job].Revision != watch.Revision
		j.watches[watch.Job] = watch
	}
	for _, id := range c.ForgetJobs {
		_, watched := j.watches[id]
		isNews = isNews || watched
		delete(j.watches, id)
		delete(j.lastKnown, id)
		delete(j.unsettled, id)
	}
	if isNews {
		select {
		case j.wake <- struct{}{}:
		default:
		}
	}
}

// watchJobs looks at the jobs' files at intervals and on request, until ctx ends.
func (a *Agent) watchJobs(ctx context.Context) {
	tick := time.Tick(a.cfg.WatchEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-a.jobs.wake:
		}
		a.lookAtJobs()
	}
}

// lookAtJobs finds which copy of each job the agent has now, and announces it.
func (a *Agent) lookAtJobs() {
	j := a.jobs
	j.looking.Lock()
	defer j.looking.Unlock()
	j.mu.Lock()
	watches := maps.Clone(j.watches)
	asked := j.asked
	j.mu.Unlock()
	states := map[proto.JobID]proto.JobState{}
	for id, watch := range watches {
		states[id] = a.identify(watch).state
	}
	before := a.self.now()
	if before.Looked == asked && maps.EqualFunc(before.Jobs, states, isSameState) {
		return
	}
	for id, state := range states {
		if state.Base != "" && state.Copy != before.Jobs[id].Copy {
			a.log.Info("a job has changed", "workload", watches[id].Workload.Name, "changed", state.Changed.Sorted())
		}
	}
	a.self.change(func(i *proto.AgentInfo) {
		i.Jobs = states
		i.Looked = asked
	})
}

func isSameState(a, b proto.JobState) bool { return reflect.DeepEqual(a, b) }

// jobLook is what one look at one job has found. It is zero for a job that is not watched.
type jobLook struct {
	watch  proto.JobWatch
	values proto.Parts
	state  proto.JobState
}

// lookAt looks at one workload's files now.
func (a *Agent) lookAt(id proto.JobID) jobLook {
	return a.identify(a.jobs.watchOf(id))
}

// watchOf returns the zero value for a job that is not watched.
func (j *jobs) watchOf(id proto.JobID) proto.JobWatch {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.watches[id]
}

func (j *jobs) setUnsettled(id proto.JobID, parts []proto.Part) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.unsettled[id] = parts
}

func (a *Agent) identify(watch proto.JobWatch) jobLook {
	look := jobLook{watch: watch, state: proto.JobState{Revision: watch.Revision}}
	files := a.deps.Prober
	if watch.Job == "" {
		return look
	}
	complete := watch.Requiring(findRequiredParts(files, watch))
	parts := proto.Parts{}
	for _, known := range complete.Copies {
		maps.Copy(parts, known.Parts)
	}
	values, has := files.ReadParts(watch.Workload, slices.Collect(maps.Keys(parts)))
	if !has {
		return look
	}
	a.jobs.mu.Lock()
	defer a.jobs.mu.Unlock()
	look.values = values
	settled := maps.Clone(values)
	for _, part := range a.jobs.unsettled[watch.Job] {
		delete(settled, part)
	}
	look.state = complete.Identify(settled, a.jobs.lastKnown[watch.Job])
	if look.state.Base == "" {
		a.jobs.lastKnown[watch.Job] = look.state.Copy
	}
	return look
}

// widenLook adds the values of parts that the last run has used, since its copy may not have reached the agent yet.
func (a *Agent) widenLook(look jobLook, w proto.Workload, parts []proto.Part) jobLook {
	if len(parts) > 0 {
		values := proto.Parts{}
		more, _ := a.deps.Prober.ReadParts(w, parts)
		maps.Copy(values, more)
		maps.Copy(values, look.values)
		look.values = values
	}
	return look
}

// findRequiredParts returns the parts without which a copy cannot vouch for the job on this agent: those that the
// configuration names, and the files that an agent of 0.8.0 may wrongly have taken for outputs. That happened to code,
// and to settings in the job's folder whose name the job had deleted elsewhere.
func findRequiredParts(files JobFiles, watch proto.JobWatch) (required []proto.Part) {
	required = files.ConfiguredParts(watch.Workload)
	if watch.HasCurrentRules() {
		return required
	}
	outputs, _ := files.ReadParts(watch.Workload, watch.Outputs)
	for _, part := range watch.Outputs {
		_, name := part.Split()
		isOwnSettings := jobwatch.HoldsSettings(name) && !strings.Contains(name, "/")
		if (part.IsCode() || isOwnSettings) && outputs[part] != proto.PartMissing {
			required = append(required, part)
		}
	}
	return required
}

// hasOtherVersion reports whether the agent is known to lack the version of the job that a cell names.
func (l jobLook) hasOtherVersion(cell proto.Cell) bool {
	if l.state.Copy == "" {
		return false
	}
	version, known := l.watch.Version(l.state.Copy)
	return !known || version != cell.Workload.JobVersion()
}
