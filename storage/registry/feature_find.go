package registry

import (
	"cmp"

	"github.com/oomfleet/oomfleet/proto"
)

// These functions let the table in features.go look into a command of any kind.

// evidence returns that of the command's result, or the zero value.
func (c Command) evidence() proto.Evidence {
	if c.TakeResult == nil {
		return proto.Evidence{}
	}
	return c.TakeResult.Result.Evidence
}

// jobs returns the command's update of the jobs, or the zero value.
func (c Command) jobs() UpdateJobs { return *cmp.Or(c.UpdateJobs, &UpdateJobs{}) }
