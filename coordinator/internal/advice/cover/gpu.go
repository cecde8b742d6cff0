package cover

import "github.com/oomfleet/oomfleet/proto"

// GPU is what the fleet knows of a GPU. It has no name, so that GPUs which are alike are checked once.
type GPU struct {
	// Driver is the GPU's, and Torch its agent's.
	Driver string
	Torch  string
	// Installed is nil if nothing is known of any agent's jobs.
	Installed Installed
	// Context, Total and Usable are the GPU's last readings, as in Run.
	Context Reading
	Total   Reading
	Usable  Reading
	// Stale says that the context was measured before the agent last started, so that the firmware may have changed.
	Stale bool
	// Differences are those between it and the other GPUs.
	Differences Differences
	// SetAside says that a majority contradicts it, so that answers are not raised for its sake.
	SetAside bool
	// Replaced says that it differs, is offline, and that its host has got another GPU since.
	Replaced bool
}

// Installed says which copy of each job a GPU's agent has. GPUs of one stack whose agents say the same share one.
type Installed interface {
	// ExplainChange says why a job's results may not be those of what the agent would run, or returns "" if they are.
	ExplainChange(claim Claim) string
	// MayRun reports whether the agent may still have a version of a job, or lacks the job altogether.
	MayRun(version proto.Workload) bool
}

// explainChange is that of Installed, or "" if nothing is known of the agent's jobs.
func (g GPU) explainChange(claim Claim) string {
	if g.Installed == nil {
		return ""
	}
	return g.Installed.ExplainChange(claim)
}

// Differences are by how much a GPU's readings lie above the normal ones. Those below are negative.
type Differences struct {
	// Baseline is the context before the first tensor, and Context what only a job's run showed of it.
	Baseline proto.Bytes
	Context  proto.Bytes
	// Boundary is that of a certified cell.
	Boundary proto.Bytes
	Usable   proto.Bytes
	// Occupied is the memory in use before a job starts.
	Occupied proto.Bytes
}

// needsMoreThanItsBaseline reports whether a check showed something that no raise makes up for. A boundary that is
// lower counts too: where one cell allocates differently, another may need more.
func (g GPU) needsMoreThanItsBaseline() bool {
	d := g.Differences
	return d.Boundary != 0 || d.Context > 0 || d.Occupied != 0
}

// isLeftOut reports whether answers ignore the GPU's readings, and name it instead.
func (g GPU) isLeftOut() bool {
	hasOddBaseline := g.Differences.Baseline > 0 || g.Differences.Usable != 0
	return g.SetAside && (hasOddBaseline || g.needsMoreThanItsBaseline())
}

// ownRun returns the run of a job that has just been measured on the GPU.
func (g GPU) ownRun() Run {
	return Run{Context: g.Context, HasBaseline: true, Total: g.Total, Usable: g.Usable}
}

// Group is the GPUs that are alike.
type Group struct {
	GPU
	Members []Member
}

// Member names one GPU. Host is its agent's id if the machine's name is not known.
type Member struct {
	Agent proto.AgentID
	Host  string
	UUID  string
}
