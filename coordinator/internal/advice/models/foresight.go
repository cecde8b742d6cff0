package models

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// The cap of a check run says little about today's memory model. It came from an earlier one, and has the bound of a
// bend and the highest of several scenarios in it. So each model is tested on the recordings when it is built.

// findForesight returns what holds for all of the job's memory models. It is zero unless enough check runs have put
// them to the test, and for a job whose runs of one size differ.
func (s *Set) findForesight() (foresight allocator.Foresight) {
	tests := lists.Keep(s.checks(), isTest)
	if len(tests) < checkruns.FewestAfterMiss || hasLastRoundMissed(tests) || s.known.Noise() > 0 {
		return foresight
	}
	stored := lists.Keep(s.candidates(), func(c candidate) bool { return c.program != nil })
	for i, c := range stored {
		if !c.program.Usable() {
			return allocator.Foresight{}
		}
		family, err := c.Load()
		if err != nil {
			return allocator.Foresight{}
		}
		if i == 0 {
			foresight = family.Foresight()
		}
		foresight = foresight.And(family.Foresight())
	}
	return foresight
}
