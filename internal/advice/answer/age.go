package answer

import (
	"fmt"
	"time"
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

// DescribeAge returns the warning for an old answer, and "" for a fresh one.
func (s Stamp) DescribeAge() string {
	if !s.IsOld() {
		return ""
	}
	return fmt.Sprintf("this answer may be %.0f seconds old, because its coordinator has not heard from a leader; "+
		"see fleetctl cluster status", s.AgeSeconds)
}
