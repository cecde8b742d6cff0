package quota

import (
	"github.com/oomfleet/oomfleet/proto"
)

// Needs are the two numbers that an answer begins with. They belong together: a
// run whose allocator is held to AllocatorCap takes no more than Card of the
// card. Who packs cards by the cap is short of a CUDA context for each job.
type Needs struct {
	// Card is what the run takes of the card, context and libraries included:
	// what a scheduler reserves. Absent where no recording says what a process
	// holds beside the allocator's memory.
	Card proto.Bytes `json:"card_bytes,omitempty"`
	// AllocatorCap is the limit to set for PyTorch's allocator, which counts
	// nothing but its own memory. Absent likewise, for quotas of other kinds.
	AllocatorCap proto.Bytes `json:"allocator_cap_bytes,omitempty"`
}

// OverCard is whether the run needs more than its card has.
func (r Recommendation) OverCard() bool { return r.CardTotal > 0 && max(r.Quota, r.Card) > r.CardTotal }
