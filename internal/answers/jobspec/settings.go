package jobspec

import (
	"errors"
	"fmt"
	"maps"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// A cap reaches a job through the import hook, or as a fraction among the allocator's settings in a variable. The
// variable suits only a job that leaves those settings alone. One that assigns them erases the cap, and one that sets
// them unless they are set loses the settings that its cap was measured with.
//
// Even a lookup counts, because a run without the cap cannot show what the job would do on finding it. So a job that
// only logs the variable needs the import hook too.

// ErrNoVariable is returned when only a variable could carry a cap, and the job may not leave that alone.
var ErrNoVariable = errors.New("no variable can carry this job's cap")

// leavesSettingsAlone follows the word "assumes" wherever a variable carries the cap of a job that was not watched.
const leavesSettingsAlone = "that the job leaves " + allocator.EnvConf + " and " + allocator.EnvConfNew + " alone"

// checkVariable returns ErrNoVariable, with the reason, unless a variable may carry an answer's cap.
func checkVariable(r answer.Recommendation) error {
	switch r.SettingsUse {
	case "", proto.SettingsUntouched:
		return nil
	case proto.SettingsTouched:
		return fmt.Errorf("%w, because the job reads or sets PyTorch's allocator settings itself", ErrNoVariable)
	}
	const form = "%w until it is measured again (fleetctl matrix submit --remeasure), " +
		"because its runs are too old to show whether it sets %s itself"
	return fmt.Errorf(form, ErrNoVariable, allocator.EnvConf)
}

// keepsFallback reports whether a job that gets the hook gets the fraction too, for a process that loses PYTHONPATH.
// The Slurm plugin needs that most, since it cannot see the commands of a workflow's tasks.
func keepsFallback(r answer.Recommendation, format string) bool {
	if r.SettingsUse == proto.SettingsUntouched {
		return format == Slurm
	}
	return r.SettingsUse == "" && !r.IsUsersOwn()
}

// EnvForJob returns the variables to start a job with, under a version of torch that may be empty. A user's own job
// gets them as its sweep did, unless that torch would ignore them and the job is not known to look at them.
func EnvForJob(r answer.Recommendation, torch string) map[string]string {
	isRenamed := !r.IsUsersOwn() || answer.BeforeTorch210(torch)
	if isRenamed && r.SettingsUse != proto.SettingsTouched {
		r.Env = EnvForAnyTorch(r)
	}
	return maps.Collect(maps.All(r.Env))
}

// refuseVariable says how to cap a job that must get no variable. A resource claim is of use without one.
func (b *builder) refuseVariable(why error) error {
	const byWebhook = "or have the webhook set its cap, with PYTHONPATH in the container's env"
	switch b.Format {
	case DRA:
		b.addNote("NO CAP IS SET: %s;", why)
		b.addNote("start it with: %s", b.describeRun())
		b.addNote(byWebhook)
		return nil
	case Kubernetes:
		return fmt.Errorf("%w; start it with fleetctl run, %s: %s", why, byWebhook, b.describeRun())
	case Slurm:
		return fmt.Errorf("%w; ask for --gres=%s, and start it with: %s", why, b.Gres, b.describeRun())
	}
	return fmt.Errorf("%w; start it with: %s", why, b.describeRun())
}
