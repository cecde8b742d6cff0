package sizing

import "github.com/oomfleet/oomfleet/proto"

// Steps of different sizes leave holes that later ones cannot use, so a whole run loses more to fragmentation than the
// steps that were recorded, even if those had the full size. Package orders replays such a run where a memory model
// gives its steps. The bounds here are for all other cases.
//
// On the virtual GPU, transformers lost up to a third of what exceeds their weights to many tensors of middle size.
// A job with a few huge ones, such as logits, lost a whole segment that a shorter step had made for one of them. With
// expandable segments, whose free pages can always be given back, none lost more than 4 %.
const (
	// UsualLossShare is that third.
	UsualLossShare = 1.0 / 3
	// expandableLossShare takes its place with expandable segments.
	expandableLossShare = 1.0 / 10
	// strandedTensors is how many of the largest tensors may each leave such a segment behind.
	strandedTensors = 2
)

// What an answer says of that margin, which counts as one for InputOrders.
const (
	ReplayedUnevenSteps = "a whole run with steps of different sizes loses more to fragmentation"
	BoundedUnevenSteps  = "a whole run with steps of different sizes may lose this much, and could not be replayed"
)

// BoundUnevenSteps returns the margin of a job whose steps differ in size, and cannot be replayed. rest is its need
// without its weights, and largest is its largest temporary tensor.
func BoundUnevenSteps(rest, largest proto.Bytes, hasExpandableSegments bool) proto.Bytes {
	most := proto.Bytes(MostLossShare(hasExpandableSegments) * float64(rest))
	usual := proto.Bytes(UsualLossShare * float64(rest))
	return min(most, max(usual, strandedTensors*largest))
}

// MostLossShare returns that margin as a share of the rest, for a job whose tensors are not known.
func MostLossShare(hasExpandableSegments bool) float64 {
	if hasExpandableSegments {
		return expandableLossShare
	}
	return 1
}
