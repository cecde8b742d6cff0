package probe

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// ErrCardInUse is returned when something needs the card to itself, and another job is on it.
var ErrCardInUse = errors.New("another job uses the GPU")

// Others is who uses the card besides the agent.
type Others struct {
	// Jobs are the listed processes that compute.
	Jobs []Job
	// Desktop is what the other listed processes hold: those with Graphics set, and an MPS server.
	Desktop proto.Bytes
	// Unlisted is what is in use beyond the driver's part and the listed processes.
	Unlisted proto.Bytes
	// Utilization is how busy the card is, in percent. It is read only between the agent's runs.
	Utilization int
	// DuringRun says that a run of the agent's was on the card, and may have been mistaken for another process.
	DuringRun bool
}

// Job is a process of somebody else that computes on the card.
type Job struct {
	Process
	// Name is that of its program; empty if unknown.
	Name string
}

// Unlisted returns the memory in use that neither the driver nor a listed process accounts for.
// In a container, NVML leaves out the processes of the host and of other containers.
func (s Sample) Unlisted() proto.Bytes {
	rest := s.Used - s.Reserved
	for _, p := range s.Processes {
		rest -= p.Held()
	}
	return max(0, rest)
}

// HasWindowsDriver reports whether the card may be under Windows' driver model, which tells no process's size.
func (s Sample) HasWindowsDriver() bool {
	return s.WSL || slices.ContainsFunc(s.Processes, func(p Process) bool { return p.Used == nil })
}

// Held returns what the process holds, or 0 if NVML does not tell.
func (p Process) Held() proto.Bytes {
	if p.Used == nil {
		return 0
	}
	return *p.Used
}

// DescribeJobs names the largest of one or more jobs.
func DescribeJobs(jobs []Job) string {
	largest := slices.MaxFunc(jobs, func(a, b Job) int { return cmp.Compare(a.Held(), b.Held()) })
	text := fmt.Sprintf("process %d", largest.PID)
	if largest.Name != "" {
		text += fmt.Sprintf(" (%q)", largest.Name)
	}
	if largest.Used == nil {
		text += " uses the GPU"
	} else {
		text += fmt.Sprintf(" holds %s of the GPU", largest.Used.InUnits())
	}
	if len(jobs) > 1 {
		text += fmt.Sprintf(", and is one of %d", len(jobs))
	}
	return text
}
