package replay

import "github.com/oomfleet/oomfleet/proto"

// PeakOnCard returns the reserved peak without a quota on a card that leaves the allocator this much room, or on any
// card if room is 0. A replay knows no card, and under some settings its cache grows to hundreds of GiB, where PyTorch
// would empty it each time that the card is full. A job that does not fit still reserves its boundary.
func PeakOnCard(peak, boundary, room proto.Bytes) proto.Bytes {
	if room <= 0 {
		return peak
	}
	return min(peak, max(room, boundary))
}
