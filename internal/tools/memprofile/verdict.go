package memprofile

import "github.com/oomfleet/oomfleet/proto"

// Need is what a recording proves of its boundary. AtLeast equals AtMost if it is exact.
type Need struct {
	AtLeast     proto.Bytes  `json:"at_least_bytes"`
	AtMost      *proto.Bytes `json:"at_most_bytes"` // nil if unknown
	OutOfMemory bool         `json:"out_of_memory"`
	Failed      bool         `json:"job_failed,omitempty"` // with another error
}

// Exact reports whether the boundary is known.
func (n Need) Exact() bool { return n.AtMost != nil && *n.AtMost == n.AtLeast }

// Verdict compares the boundaries of two recordings.
type Verdict struct {
	// Change is the difference of the lower bounds, so an estimate unless Exact.
	Change proto.Bytes `json:"boundary_change_bytes"`
	Exact  bool        `json:"exact"`
	Margin proto.Bytes `json:"margin_bytes"`
	// Regression says that the second needs more than the first plus the margin.
	// Inconclusive says that the bounds allow the opposite too.
	Regression   bool `json:"regression"`
	Inconclusive bool `json:"inconclusive"`
}

// CompareNeeds decides whether a CI job should fail. Where the bounds do not settle it,
// the estimate does, and it fails if the second run failed, or it alone ran out of memory.
func CompareNeeds(before, after Need, margin proto.Bytes) Verdict {
	v := Verdict{Change: after.AtLeast - before.AtLeast, Exact: before.Exact() && after.Exact(), Margin: margin}
	switch {
	case before.AtMost != nil && after.AtLeast-*before.AtMost > margin:
		v.Regression = true
	case after.AtMost != nil && *after.AtMost-before.AtLeast <= margin:
	default:
		v.Inconclusive, v.Regression = true, v.Change > margin || after.Failed || after.OutOfMemory && !before.OutOfMemory
	}
	return v
}
