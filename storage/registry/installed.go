package registry

import (
	"cmp"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// JobStatus says how much is known of the version of a job that an agent has.
type JobStatus int

const (
	// JobUnreported means that the agent has not said which files it has. It is older than 0.8.0, or has only just
	// started, or no run of the job has said yet which files matter.
	JobUnreported JobStatus = iota
	// JobAbsent means that the agent lacks the command or the module.
	JobAbsent
	// JobKnown means that the agent has one of the known copies. Its version may have no results yet.
	JobKnown
	// JobChanged means that its files or packages differ from those of every copy that has a version.
	JobChanged
)

// InstalledJob is what a GPU's agent would run under a workload's name.
type InstalledJob struct {
	Status JobStatus
	// Workload is the version that it runs, that it was changed from, or that it most likely runs if it does not say.
	// It is zero for JobAbsent.
	Workload proto.Workload
	// State is what the agent announced. It is zero for JobUnreported.
	State proto.JobState
	// Previous is the copy with a version that the agent had before, if that is known.
	Previous proto.CopyID
}

// JobOn returns what a GPU's agent would run in the place of w, which may be any version of a job.
func (v View) JobOn(gpu proto.AgentID, w proto.Workload) InstalledJob {
	known := v.Inventory.GPUs[gpu]
	if known == nil {
		return InstalledJob{Workload: w}
	}
	return v.Jobs.On(v.Jobs.Agents[gpu], known.Origin, w)
}

// On is JobOn for an agent's entry, which may be nil.
func (j Jobs) On(agent *AgentJobs, origin proto.Origin, w proto.Workload) InstalledJob {
	if _, isCommand := w.Command(); isCommand && agent != nil {
		text, has := agent.Commands[w.Name]
		if !has {
			return InstalledJob{Status: JobAbsent}
		}
		w = w.WithCommand(text)
	}
	job := j.Known[w.JobID(origin)]
	if job == nil {
		return InstalledJob{Workload: w.WithJobVersion("")}
	}
	newest := cmp.Or(job.newest(func(c *Copy) bool { return !c.Pending }), &Copy{})
	state, reported := cmp.Or(agent, &AgentJobs{}).States[job.ID]
	if !reported {
		return InstalledJob{Workload: w.WithJobVersion(newest.Version)}
	}
	if state.Copy == "" {
		return InstalledJob{Status: JobAbsent}
	}
	has := InstalledJob{Status: JobChanged, State: state, Previous: agent.copyBefore(job.ID, state.Copy)}
	switch known := job.VersionedCopy(state.Copy); {
	case known != nil:
		has.Status = JobKnown
		has.Workload = w.WithJobVersion(known.Version)
	case job.VersionedCopy(has.Previous) != nil:
		has.Workload = w.WithJobVersion(job.Copy(has.Previous).Version)
	case len(agent.Versions[job.ID]) > 0:
		has.Workload = w.WithJobVersion(agent.Versions[job.ID][0])
	default:
		has.Workload = w.WithJobVersion(cmp.Or(job.VersionedCopy(state.Base), newest).Version)
	}
	return has
}

// copyBefore returns the last copy of a job that the agent had before its present one, or "".
func (a *AgentJobs) copyBefore(job proto.JobID, present proto.CopyID) proto.CopyID {
	for _, id := range a.Copies[job] {
		if id != present {
			return id
		}
	}
	return ""
}

// EarlierJobOn returns the version of a job that a GPU's agent ran before its present one, if it ran another.
func (v View) EarlierJobOn(gpu proto.AgentID, w proto.Workload) (proto.Workload, bool) {
	known := v.Inventory.GPUs[gpu]
	agent := v.Jobs.Agents[gpu]
	now := v.JobOn(gpu, w)
	if known == nil || agent == nil || now.Status == JobAbsent {
		return proto.Workload{}, false
	}
	for _, version := range agent.Versions[now.Workload.JobID(known.Origin)] {
		if version != now.Workload.JobVersion() {
			return now.Workload.WithJobVersion(version), true
		}
	}
	text, changed := agent.EarlierCommands[w.Name]
	if _, isCommand := w.Command(); !isCommand || !changed {
		return proto.Workload{}, false
	}
	withEarlierCommand := AgentJobs{Commands: agent.EarlierCommands, States: agent.States, Versions: agent.Versions}
	earlier := v.Jobs.On(&withEarlierCommand, known.Origin, w.WithCommand(text))
	return earlier.Workload, earlier.Status != JobAbsent
}

// What DescribeChange says where no file or package can be named.
const (
	changedCommand     = "its command line"
	changedAllocations = "it allocates differently"
)

// DescribeChange says what sets an installed job apart from another version of it, as in "job.py" or
// "transformers 5.1 to 5.2". Of that version's copies it takes the one that the agent had itself, if it can.
func (j Jobs) DescribeChange(origin proto.Origin, from proto.Workload, to InstalledJob) string {
	if from.JobID(origin) != to.Workload.JobID(origin) {
		return changedCommand
	}
	job := j.Known[from.JobID(origin)]
	before := job.CopyOfVersion(from.JobVersion())
	for _, own := range []*Copy{job.VersionedCopy(to.State.Base), job.VersionedCopy(to.Previous)} {
		if own != nil && own.Version == from.JobVersion() {
			before = own
		}
	}
	after := cmp.Or(job.Copy(to.State.Copy), job.Copy(to.State.Base), job.CopyOfVersion(to.Workload.JobVersion()))
	if before == nil || after == nil {
		return changedAllocations
	}
	if to.Status != JobChanged {
		return cmp.Or(proto.DescribeChange(before.Parts, after.Parts, 0), changedAllocations)
	}
	now := to.State.Changed.With(after.Parts)
	return cmp.Or(proto.DescribeChange(before.Parts, now, to.State.More), "its files")
}

// IsAbandoned reports whether a cell was cancelled because no agent had its version of the job any more.
func (r *Record) IsAbandoned() bool {
	return r.State() == proto.CellCancelled && strings.HasPrefix(r.Settled.Reason, AbandonedPrefix)
}

// copiesOf returns the copies of its job that a sweep's runs ran, as far as they are still known.
func (v View) copiesOf(sweep *Sweep) (copies []proto.JobCopy) {
	if len(v.Jobs.Known) == 0 {
		return nil
	}
	seen := map[proto.CopyID]bool{"": true}
	for _, id := range sweep.Cells {
		record := v.RecordOf(sweep, id)
		for _, run := range record.Runs {
			if seen[run.Copy] {
				continue
			}
			seen[run.Copy] = true
			if ran := v.Jobs.Known[record.Cell.Workload.JobID(sweep.Origin)].Copy(run.Copy); ran != nil {
				copies = append(copies, ran.JobCopy)
			}
		}
	}
	return copies
}
