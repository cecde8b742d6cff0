package proto

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// MaxHabitNames is how many names each list of files in Habits holds, and MaxHabitNameBytes the length of one. The list
// of variables holds far more than any job looks up, since each that is left out would lose its doubt.
const (
	MaxHabitNames        = 8
	MaxHabitNameBytes    = 256
	MaxWithheldVariables = 256
)

// Habits are what an agent has noticed of a job that makes its run differ from one in production.
type Habits struct {
	// Leftovers is set only if the agent has seen the job allocate differently once these existed.
	Leftovers []string `json:"leftovers,omitempty" doc:"The files or folders by which one run changes the next."`
	// Removed is set only if the agent has seen the job allocate differently once these were gone.
	Removed  []string           `json:"removed,omitempty" doc:"The files that one run took away from the next, or their folders."`
	Withheld []WithheldVariable `json:"withheld_variables,omitempty" doc:"The agent's variables that it asked for in vain."`
}

// IsZero reports whether nothing was noticed.
func (h Habits) IsZero() bool { return !h.ChangesNextRun() && len(h.Withheld) == 0 }

// ChangesNextRun reports whether a run has left or removed files, so that the next one allocated differently.
func (h Habits) ChangesNextRun() bool { return len(h.Leftovers) > 0 || len(h.Removed) > 0 }

// WithFilesOf returns a copy that also has the left and the removed files of other, each once.
func (h Habits) WithFilesOf(other Habits) Habits {
	h.Leftovers = lists.AddNew(slices.Clip(h.Leftovers), other.Leftovers...)
	h.Removed = lists.AddNew(slices.Clip(h.Removed), other.Removed...)
	return h
}

// WithheldVariable is a variable that a job has looked up, and that its agent has and does not pass on.
type WithheldVariable struct {
	Name    string `json:"name" doc:"The variable's name. Its value never leaves the agent."`
	Private bool   `json:"private,omitempty" doc:"It seems to be a secret, or a matrix may not set it."`
	// Credential is never set by the agents of 0.14.0.
	Credential bool `json:"credential,omitempty" doc:"It is a credential, and so has no effect on memory."`
}

// ListWithheldSettings returns the sorted names of the withheld variables that may change the job's memory.
func (h Habits) ListWithheldSettings() (names []string) {
	for _, v := range h.Withheld {
		if !v.Credential {
			names = append(names, v.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// CrashedCheck is a check run that ended with an error other than out-of-memory.
type CrashedCheck struct {
	SeqLen int    `json:"seq_len" doc:"The length at which it ran."`
	Batch  int    `json:"batch" doc:"The batch size at which it ran."`
	Why    string `json:"why" doc:"How it ended, with the job's own error."`
}
