package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// OnlyTestsLimit reports whether a sweep has a variant of its job only to test one of its upper limits.
func (s *Sweep) OnlyTestsLimit(w proto.Workload) bool {
	return slices.ContainsFunc(s.UpperLimits, func(limit proto.UpperLimit) bool {
		value, isValid := proto.ParseUpperLimit(w.Params[limit.Name])
		return isValid && slices.Contains(limit.Tested, value)
	})
}

// hasUpperLimits reports whether a command adds a sweep that has some.
func hasUpperLimits(c Command) bool {
	hasSome := func(add *AddSweep) bool { return add != nil && len(add.UpperLimits) > 0 }
	return hasSome(c.AddSweep) || hasSome(c.jobs().Sweep)
}
