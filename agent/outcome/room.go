package outcome

import "github.com/oomfleet/oomfleet/proto"

// A full card still reports free memory, often more than the request that it refused.
const (
	// allocatorPage is the most that PyTorch adds to a request: it maps expandable segments in
	// pages of 20 MiB, and takes a segment of that size for a request of a few MiB.
	allocatorPage = 20 * proto.MiB
	// driverReserve is free memory that the driver keeps for itself, or cannot join into one block.
	// Users saw it refuse 33 MiB (ComputationalRadiationPhysics/cuda_memtest#39) and about
	// 70 MiB (RenYurui/StructureFlow#35) less than was free.
	driverReserve = 64 * proto.MiB
	// pageTableShare bounds the part of the card, one in so many, that its page tables can
	// take: an entry of 8 bytes for the smallest page, of 4 KiB.
	pageTableShare = 512
)

// UnusableFree is how much of the reported free memory a request may be unable to get.
// A quota that close to the card's size would not be worth looking for either.
func (r Reading) UnusableFree() proto.Bytes {
	return allocatorPage + driverReserve + orZero(r.Total)/pageTableShare
}
