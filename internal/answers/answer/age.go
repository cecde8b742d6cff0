package answer

import (
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
)

// freshFor is how long a coordinator may go without word from a leader before its answers count as old. An election
// takes less. The Go and Python clients repeat this number.
const freshFor = 5 * time.Second

// IsOld reports whether the coordinator may have missed a change that matters.
func (s Stamp) IsOld() bool { return s.AgeSeconds > freshFor.Seconds() }

// IsFresherThan reports whether an answer knows of more changes than another, or of the same until later.
func (s Stamp) IsFresherThan(other Stamp) bool {
	if s.AppliedIndex != other.AppliedIndex {
		return s.AppliedIndex > other.AppliedIndex
	}
	return s.AgeSeconds < other.AgeSeconds
}

// Staleness returns the warning for an old answer. It has no message for a fresh one.
func (s Stamp) Staleness() warning.Warning {
	if !s.IsOld() {
		return warning.Warning{}
	}
	return wording.Stale(s.AgeSeconds)
}

// DescribeAge returns the message of Staleness.
func (s Stamp) DescribeAge() string { return s.Staleness().Message }
