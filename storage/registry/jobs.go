package registry

import (
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Jobs says which files and packages the results come from, and which of them each GPU's agent has.
type Jobs struct {
	// Known has the jobs of which a run has said what it ran.
	Known map[proto.JobID]*Job
	// Agents has an entry for each GPU of the inventory whose agent has commands or watches jobs.
	Agents map[proto.AgentID]*AgentJobs
	// SpotChecks has the running ones and some that have ended, by their sweeps.
	SpotChecks map[proto.MatrixID]*SpotCheck
	// Index is the raft index of the last UpdateJobs, or 0.
	Index uint64
}

// Job is a workload with the copies of it that the fleet has met.
type Job struct {
	ID     proto.JobID  `json:"id"`
	Origin proto.Origin `json:"origin"`
	// Workload has no job version.
	Workload proto.Workload `json:"workload"`
	// Copies are ordered from the oldest to the newest. There is at least one.
	Copies []Copy `json:"copies"`
	// Outputs are files that a run has written. They are no part of any copy, even if another run only reads them.
	Outputs []proto.Part `json:"outputs,omitempty"`
	// Revision is the raft index at which the job last changed.
	Revision uint64 `json:"revision"`
}

// Copy is a state of a job's files and packages, with its history.
type Copy struct {
	proto.JobCopy
	// Pending says that it waits for a spot check, and that its Version only keeps it apart from the others until then.
	Pending bool `json:"pending,omitempty"`
	// WatchedSince is set if its first runs followed the watching rules of release 0.8.0. Runs from this raft index on
	// are those since it got the present ones.
	WatchedSince uint64 `json:"watched_since,omitempty"`
	// Added is when the fleet met it, and Checked when a spot check of release 0.8.0 last ran it, or zero.
	Added   time.Time `json:"added"`
	Checked time.Time `json:"checked,omitzero"`
}

// Copy returns the copy with an id, or nil. The job may be nil.
func (j *Job) Copy(id proto.CopyID) *Copy {
	return j.newest(func(c *Copy) bool { return c.ID == id })
}

// VersionedCopy is Copy, but returns nil for a copy that waits for its spot check.
func (j *Job) VersionedCopy(id proto.CopyID) *Copy {
	return j.newest(func(c *Copy) bool { return c.ID == id && !c.Pending })
}

// CopyOfVersion returns the newest copy of a version, or nil. The job may be nil.
func (j *Job) CopyOfVersion(version string) *Copy {
	return j.newest(func(c *Copy) bool { return c.Version == version && !c.Pending })
}

// HasSeveralVersions reports whether the job has changed in a way that matters. It may be nil.
func (j *Job) HasSeveralVersions() bool {
	return j.newest(func(c *Copy) bool { return c.Version != "" && !c.Pending }) != nil
}

func (j *Job) newest(matches func(*Copy) bool) *Copy {
	if j == nil {
		return nil
	}
	for i := range slices.Backward(j.Copies) {
		if matches(&j.Copies[i]) {
			return &j.Copies[i]
		}
	}
	return nil
}

// AgentJobs is what one GPU's agent would run.
type AgentJobs struct {
	ID proto.AgentID `json:"id"`
	// Commands are the texts of its commands, and EarlierCommands what each was before it last changed.
	Commands        map[string]string `json:"commands,omitempty"`
	EarlierCommands map[string]string `json:"earlier_commands,omitempty"`
	// States are without their revisions, which change more often than they do.
	States map[proto.JobID]proto.JobState `json:"states,omitempty"`
	// Versions has the version of the last known copy that it had of each job, and the version before that if any.
	Versions map[proto.JobID][]string `json:"versions,omitempty"`
	// Copies has that copy, and the one before it if any.
	Copies map[proto.JobID][]proto.CopyID `json:"copies,omitempty"`
	// Updated is the time of the log entry that stored this. The registry fills it in.
	Updated time.Time `json:"updated,omitzero"`
}

// UpdateJobs changes View.Jobs. Its parts are applied in the order of the fields.
type UpdateJobs struct {
	// Sweep is that of a spot check which starts. If it is refused, the whole command is.
	Sweep *AddSweep `json:"sweep,omitempty"`
	// Put replaces jobs. Each has the Revision that it was made from, or 0 if it is new. If one has changed since,
	// the whole command is refused.
	Put    []Job         `json:"put,omitempty"`
	Forget []proto.JobID `json:"forget,omitempty"`
	// Agents replaces the entries of these agents.
	Agents       []AgentJobs     `json:"agents,omitempty"`
	ForgetAgents []proto.AgentID `json:"forget_agents,omitempty"`
	// SpotChecks replaces or adds those with these sweeps.
	SpotChecks       []SpotCheck      `json:"spot_checks,omitempty"`
	ForgetSpotChecks []proto.MatrixID `json:"forget_spot_checks,omitempty"`
	Rechecks         []SetRecheck     `json:"rechecks,omitempty"`
	Confirm          []Confirmation   `json:"confirm,omitempty"`
	// Abandon ends the unfinished cells that no agent can run any more.
	Abandon []Abandon `json:"abandon,omitempty"`
	// Resume puts stranded cells back to work.
	Resume []Key `json:"resume,omitempty"`
}

// Abandon ends one cell. Changed says what became of its job, as in "job.py".
type Abandon struct {
	Key     Key    `json:"key"`
	Changed string `json:"changed"`
	// Gone is set instead if the cell is stranded, as in "driver 580.10".
	Gone string `json:"gone,omitempty"`
}

func (m *Machine) updateJobsLocked(cmd *UpdateJobs) Reply {
	for _, job := range cmd.Put {
		if len(job.Copies) == 0 {
			return Reply{Refused: "a job needs at least one copy"}
		}
		if known := m.v.Jobs.Known[job.ID]; known != nil && known.Revision != job.Revision {
			return Reply{Refused: "job " + job.Workload.Name + " has changed in the meantime"}
		}
	}
	if cmd.Sweep != nil {
		if added := m.addSweepLocked(cmd.Sweep); !added.Accepted {
			return added
		}
	}
	for _, job := range cmd.Put {
		job.Revision = m.v.AppliedIndex
		own(m, &m.v.Jobs.Known)[job.ID] = &job
	}
	for _, id := range cmd.Forget {
		delete(own(m, &m.v.Jobs.Known), id)
	}
	for _, agent := range cmd.Agents {
		agent.Updated = m.v.AppliedTime
		own(m, &m.v.Jobs.Agents)[agent.ID] = &agent
	}
	for _, id := range cmd.ForgetAgents {
		delete(own(m, &m.v.Jobs.Agents), id)
	}
	m.updateSpotChecksLocked(cmd)
	m.v.Jobs.Index = m.v.AppliedIndex
	m.v.Inventory.Index = m.v.AppliedIndex // what GPUs run is part of what answers read of them
	reply := Reply{Accepted: true}
	for _, abandon := range cmd.Abandon {
		reply.Closed = append(reply.Closed, m.abandonLocked(abandon)...)
	}
	m.resumeStrandedLocked(cmd.Resume)
	return reply
}

// abandonLocked ends the work on a cell as cancelling its sweeps would, and returns the tasks that were open.
func (m *Machine) abandonLocked(cmd Abandon) []proto.Task {
	record := m.v.Records.Get(cmd.Key)
	if record == nil || record.Settled != nil {
		return nil
	}
	if old := record.InForce(); old != record && !old.Wrong {
		m.revertLocked(record)
		return record.openTasks()
	}
	m.updateLocked(record, func(r *Record) {
		r.Open = nil
		r.dropStandIn()
		r.Settled = &Settlement{
			State:    proto.CellCancelled,
			Reason:   cmd.reason(),
			Boundary: proto.Boundary{FailBands: []proto.Band{}},
			Index:    m.v.AppliedIndex,
			Revision: m.revisionLocked(r.Key),
		}
	})
	return record.openTasks()
}

// mergedWith returns the jobs of a backup with what the agents have been seen to run since.
func (j Jobs) mergedWith(now Jobs) Jobs {
	agents := map[proto.AgentID]*AgentJobs{}
	maps.Copy(agents, j.Agents)
	maps.Copy(agents, now.Agents)
	if len(agents) > 0 {
		j.Agents = agents
		j.Index = max(j.Index, now.Index)
	}
	return j
}

func (j Jobs) writeLines(s *snapshotWriter) {
	for _, id := range slices.Sorted(maps.Keys(j.Known)) {
		s.line(snapshotLine{Job: j.Known[id]})
	}
	for _, id := range slices.Sorted(maps.Keys(j.Agents)) {
		s.line(snapshotLine{AgentJobs: j.Agents[id]})
	}
	for _, id := range slices.Sorted(maps.Keys(j.SpotChecks)) {
		s.line(snapshotLine{SpotCheck: j.SpotChecks[id]})
	}
}
