package sizing

import (
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// perGuessedByte is the margin for each byte by which the size of a block is in doubt. A block that misses its
	// hole by a little takes a whole new segment: errors of 3 MB have hidden a fail band 8 % above a boundary.
	perGuessedByte = 16
	// tensorsBesideLeaps is how many of the largest tensors get room beside workspaces that leap.
	tensorsBesideLeaps = 2
	// tensorsInLeap is how many of them an unrecorded workspace may be worth: four times an input and an output.
	tensorsInLeap = 8
)

// AllowForDoubt returns the margin for blocks whose guessed sizes differ by so much. It is at most the fragmentation
// that some evidence gets.
func AllowForDoubt(doubt proto.Bytes, most Evidence) proto.Bytes {
	return min(perGuessedByte*max(0, doubt), most.listKindMargins(most.AllocatorNeed()).Total(Fragmentation))
}

// AllowForLeaps returns the margin for the workspaces that a memory model leaves out. growing is the part of the
// boundary that grows with the input.
//
// A workspace that fits is never given up for the sake of a later tensor, and its segment stays while any tensor lies
// in it. So the job can fail with holes that are each just too small for a tensor, however large the workspaces were.
// A small block can use none of those holes. It fails under any cap that the segments happen to fill, so a job that
// still needs memory for small blocks gets room for a whole workspace.
func AllowForLeaps(leaps allocator.Leaps, growing proto.Bytes) proto.Bytes {
	share := func(part float64) proto.Bytes { return proto.Bytes(part * float64(max(0, growing))) }
	tensor := max(share(leaps.Tensor), proto.Bytes(leaps.FixedTensor))
	most := max(tensorsBesideLeaps*tensor, share(allowances[Estimated].OfGrowing))
	if leaps.GrowsSmallPool {
		most = max(most, share(leaps.Workspace), tensorsInLeap*share(leaps.Tensor))
	}
	return min(perGuessedByte*share(leaps.Workspace), most)
}
