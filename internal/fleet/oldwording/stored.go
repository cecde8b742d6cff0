package oldwording

import "strings"

// These words are part of stored formats. All coordinators must apply a raft log alike, and files outlive releases.
const (
	// Abandoned begins the reason of a cell that was cancelled because no agent had its version of the job.
	Abandoned = "the job changed before this cell was measured"
	// Stranded begins the reason of a cell that was cancelled because no GPU had its driver or torch any more.
	Stranded = "no GPU of this model has "
	// AgentWentOffline is the problem of a GPU's check whose agent has left. AgentIs begins that of a check whose agent
	// takes no work.
	AgentWentOffline = "its agent went offline"
	AgentIs          = "its agent is "
	// DidNotFit begins the note of a fitted table that lists the runs which ran out of memory.
	DidNotFit = "did not fit the card: "
)

// IsAbandoned reports whether a cancelled cell's reason begins with Abandoned.
func IsAbandoned(reason string) bool { return strings.HasPrefix(reason, Abandoned) }

// IsStranded reports whether a cancelled cell's reason begins with Stranded.
func IsStranded(reason string) bool { return strings.HasPrefix(reason, Stranded) }

// BlamesAgent reports whether a GPU's check was given up only because its agent took no work.
func BlamesAgent(problem string) bool {
	return problem == AgentWentOffline || strings.HasPrefix(problem, AgentIs)
}

// ListsFailedRuns reports whether a fit's note begins with DidNotFit.
func ListsFailedRuns(note string) bool { return strings.HasPrefix(note, DidNotFit) }
