package models

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/job/reach"
)

// ListLimitWarnings returns what runs have shown against a job's upper limits, at the values that are asked for.
func ListLimitWarnings(known *facts.Knowledge) (warnings warning.List) {
	for _, check := range known.LimitChecks() {
		asked := cmp.Or(known.AskedLimits[check.Name], check.Value)
		if stop := check.Stopped; stop != nil && !reach.Writes(stop.Tokens, asked) {
			warnings = warnings.With(wording.StoppedEarly(check.Name, stop.SeqLen, stop.Batch, stop.Tokens))
		}

		isSmaller := asked < check.Value
		switch {
		case check.Larger != nil && isSmaller:
			warnings = warnings.With(wording.SmallerNeedsMore(check.Name, check.Value, *check.Larger))
		case check.Larger != nil:
			warnings = warnings.With(wording.ExactValueOnly(check.Name, check.Value, *check.Larger))
		case !check.IsTested && isSmaller:
			warnings = warnings.With(wording.UntestedLimit(check.Name, check.Value))
		}
	}
	return warnings
}
