package recovery

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// mostRemembered is how many different panics are listed. The log has them all.
const mostRemembered = 64

// Panic is a piece of work that has panicked, once or several times.
type Panic struct {
	Work    Work      `json:"task" doc:"the kind of task: replay, build, fit, compare, rollout, plan or report"`
	Message string    `json:"message" doc:"what went wrong, and what to report"`
	Last    time.Time `json:"last" doc:"when it last happened"`
	// Sweeps is empty if the work was for the whole fleet.
	Sweeps []proto.MatrixID `json:"sweeps,omitempty" doc:"the sweeps that it was for; absent if it was for all"`
}

// Describe says which task has panicked.
func (p Panic) Describe() string { return `the background task "` + string(p.Work) + `" has panicked` }

// Concerns reports whether somebody who waits for a sweep should be told. Work for the whole fleet concerns the
// sweeps that had been submitted by then, until they finish.
func (p Panic) Concerns(id proto.MatrixID, submitted time.Time, isFinished bool) bool {
	if len(p.Sweeps) > 0 {
		return slices.Contains(p.Sweeps, id)
	}
	return !isFinished && !p.Last.Before(submitted)
}

// Wait returns the panic as a sweep's report has it.
func (p Panic) Wait() proto.Wait {
	return proto.Wait{
		Reason:  proto.WaitPanicked,
		Message: p.Describe(),
		Detail:  p.Message,
		Advice:  "please report it, with the leader's log",
	}
}

// List returns the panics since this process began, the newest last. Each is a bug, so none is forgotten just because
// the work has succeeded since, or because another coordinator leads.
func (c *Catcher) List() []Panic {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.caught)
}

func (c *Catcher) remember(p Panic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isSame := func(known Panic) bool {
		return known.Work == p.Work && known.Message == p.Message && slices.Equal(known.Sweeps, p.Sweeps)
	}
	c.caught = append(slices.DeleteFunc(c.caught, isSame), p)
	c.caught = c.caught[max(0, len(c.caught)-mostRemembered):]
}
