package child

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
)

// Meter reads the card beside the runner. Both methods answer in milliseconds
// or return an error that says what to do, as long as the driver does not hang
// (see Timing); neither makes a CUDA context.
type Meter interface {
	// Identify reads model, driver, UUID and size of the card.
	Identify() (probe.Identity, error)
	// Sample reads the card's memory and its processes.
	Sample() (probe.Sample, error)
}

// Config says how to run a runner.
type Config struct {
	// Guard is the command that calls Guard, without the "--" after it, for
	// example {"/usr/bin/fleetctl", "internal", "guard"}.
	Guard []string
	// Command is the runner with its arguments; see PythonCommand.
	Command []string
	// Environ is the environment to take the allowed names from; nil takes
	// nothing but what Extra has. Extra is added whatever it is.
	Environ []string
	Extra   []string
	// Commands are those that a task may name. Their recordings pass through
	// WorkDir, a folder of the prober's own.
	Commands map[string]Command
	WorkDir  string
	// Files has, by a workload's name, the files that are watched or ignored beyond the usual rules.
	Files map[string]Files
	// FollowJobs, if not nil, takes the place of Commands and Files. Any goroutine calls it, and it must not block.
	FollowJobs func() JobConfig
	// Meter reads the card; nil for a simulated runner, which brings its own.
	Meter Meter
	// Virtual says that Extra and Meter are those of a virtual GPU. Results are then
	// simulated and have no timings, and the runner checks no values.
	Virtual bool
	// Sandbox is nil if commands and workload functions run on the real files. It needs WorkDir.
	Sandbox *Sandbox
	// Shared prepares for Prober.Others, which needs Meter and WorkDir. The runner then keeps
	// nothing on the card between runs.
	Shared bool
	Timing Timing
	Log    *slog.Logger
}

// Validate reports everything that is missing, at once.
func (c Config) Validate() error {
	var errs []error
	if len(c.Guard) == 0 {
		errs = append(errs, errors.New("no guard command"))
	}
	if len(c.Command) == 0 {
		errs = append(errs, errors.New("no runner command"))
	}
	if (len(c.Commands) > 0 || c.FollowJobs != nil) && c.WorkDir == "" {
		errs = append(errs, errors.New("commands, and no work folder"))
	}
	if c.Sandbox != nil && c.WorkDir == "" {
		errs = append(errs, errors.New("a sandbox, and no work folder"))
	}
	if c.Shared && (c.Meter == nil || c.WorkDir == "") {
		errs = append(errs, errors.New("a shared card needs a meter and a work folder"))
	}
	if c.Log == nil {
		errs = append(errs, errors.New("no logger"))
	}
	return errors.Join(errs...)
}

// Timing holds how long a Prober waits for what. A zero field is its default.
type Timing struct {
	// Hello is for a runner to import its libraries and say hello: 3 minutes
	// without progress, and ten times as long in all (see package stall).
	Hello time.Duration
	// Start is for a run's process to exist once it was asked for: 1 minute
	// (a device quota fills the card first).
	Start time.Duration
	// Kill is for a run to end once it was killed, before its runner and
	// everything else is killed too: 5 s.
	Kill time.Duration
	// Gone is for a killed process tree to disappear: 20 s. One that hangs in
	// the driver never does.
	Gone time.Duration
	// Check is for the run of a check, once its process exists: 2 minutes (a
	// few seconds when all is well). It counts in whole seconds.
	Check time.Duration
	// Meter is for one answer of the meter: 30 s. A driver that hangs gives none.
	Meter time.Duration
	// Sample is the time between two looks of the meter: 25 ms.
	Sample time.Duration
	// Warm is how long a job's warm interpreter stays without a run: 3 minutes.
	Warm time.Duration
}

func (t Timing) withDefaults() Timing {
	return Timing{
		Hello: cmp.Or(t.Hello, 3*time.Minute), Start: cmp.Or(t.Start, time.Minute), Kill: cmp.Or(t.Kill, 5*time.Second),
		Gone: cmp.Or(t.Gone, 20*time.Second), Check: cmp.Or(t.Check, 2*time.Minute), Meter: cmp.Or(t.Meter, 30*time.Second),
		Sample: cmp.Or(t.Sample, 25*time.Millisecond), Warm: cmp.Or(t.Warm, 3*time.Minute),
	}
}
