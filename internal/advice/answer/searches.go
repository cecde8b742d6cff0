package answer

import (
	"github.com/oomfleet/oomfleet/proto"
)

// Largest is the largest length or batch size that fits a given quota.
type Largest struct {
	// Axis is "seq_len" or "batch", and Value is the largest length or batch size that fits Quota.
	Axis  string      `json:"axis"`
	Value int         `json:"value"`
	Quota proto.Bytes `json:"given_bytes"`
	// LimitedBy is "quota" if the next size needs too much memory, and "domain" if nothing is known about larger sizes.
	LimitedBy string `json:"limited_by"`
	// At is the answer for Value. Next is the answer for the next size, which does not fit, or nil if nothing is known
	// about that size.
	At   Recommendation  `json:"at"`
	Next *Recommendation `json:"next,omitempty"`
	// CoversUpTo is set if a shorter input can need more memory than length Value. The cap in At then holds for Value
	// and for all lengths up to CoversUpTo, but not for the lengths between them.
	CoversUpTo *int `json:"covers_up_to,omitempty"`
	// Asked counts the lengths or batch sizes that the search tried.
	Asked int `json:"asked"`
	Stamp
}

// Replicas says how many copies of a job fit on one card at once. Each copy has its own CUDA context.
type Replicas struct {
	Replicas int `json:"replicas"`
	// Card is the card's memory, and Taken is the part that was in use before any job started.
	Card  proto.Bytes `json:"card_memory_bytes"`
	Taken proto.Bytes `json:"taken_bytes"`
	// Each is the reserve of one copy, and Left is the memory that stays free when all copies run.
	Each proto.Bytes `json:"each_bytes"`
	Left proto.Bytes `json:"left_bytes"`
	// WithoutContext is the too large number of copies that one gets by counting only the allocator's memory.
	WithoutContext int `json:"without_context"`
	// At is the recommendation for one run.
	At Recommendation `json:"at"`
	Stamp
}

// SideBySide holds two answers and their differences. It does not say whether a difference is more than noise; comparing
// two sweeps does that.
type SideBySide struct {
	A Recommendation `json:"a"`
	B Recommendation `json:"b"`
	// Difference is B's quota minus A's. Survive and Outside are the differences of the boundaries and of the memory
	// outside the allocator.
	Difference proto.Bytes `json:"difference_bytes"`
	Survive    proto.Bytes `json:"survive_difference_bytes"`
	Outside    proto.Bytes `json:"outside_allocator_difference_bytes"`
	// Terms lists the terms that the fitted formulas of both answers have.
	Terms []TermPair `json:"terms"`
	Stamp
}

// TermPair is the size of one term in two fitted formulas, each at the length and batch size of its question.
type TermPair struct {
	Target string      `json:"target"`
	Name   string      `json:"name"`
	A      proto.Bytes `json:"a_bytes"`
	B      proto.Bytes `json:"b_bytes"`
	// Apart is true if the confidence intervals of the two terms do not overlap.
	Apart bool `json:"apart"`
}
