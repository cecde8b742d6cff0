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
	// At is the recommendation for the largest size that fits. Next is the recommendation for the next larger size, which
	// does not fit, or nil if nothing is known about that size.
	At   Recommendation  `json:"at"`
	Next *Recommendation `json:"next,omitempty"`
	// CoversUpTo is set if a shorter input can need more memory than the longest input that fits. The recommended limit
	// then holds for that longest input and for lengths up to CoversUpTo, but not for the lengths in between.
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
	// Left is what stays free when all copies run.
	Left proto.Bytes `json:"left_bytes"`
	// WithoutContext is how many copies would seem to fit if their CUDA contexts were ignored.
	WithoutContext int `json:"without_context"`
	// At is the recommendation for a single copy of the job.
	At Recommendation `json:"at"`
	Stamp
}

// SideBySide holds two recommendations and their differences. It does not say whether a difference is only noise.
type SideBySide struct {
	A Recommendation `json:"a"`
	B Recommendation `json:"b"`
	// Difference is B's recommended limit minus A's. Survive is the same difference before safety margins, and Outside is
	// the difference in GPU memory outside PyTorch's allocator.
	Difference proto.Bytes `json:"difference_bytes"`
	Survive    proto.Bytes `json:"survive_difference_bytes"`
	Outside    proto.Bytes `json:"outside_allocator_difference_bytes"`
	// Terms compares the fitted memory formulas of A and B term by term, for the terms that both have.
	Terms []TermPair `json:"terms"`
	Stamp
}

// TermPair holds the bytes that one term, such as the weights, contributes to each of two jobs' memory formulas.
type TermPair struct {
	Target string      `json:"target"`
	Name   string      `json:"name"`
	A      proto.Bytes `json:"a_bytes"`
	B      proto.Bytes `json:"b_bytes"`
	// Apart is true if the confidence intervals of the two terms do not overlap.
	Apart bool `json:"apart"`
}
