package outcome

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// A rank that uses CUDA before it has chosen its GPU, or loads a checkpoint that was saved from GPU 0, leaves memory
// on GPU 0. PyTorch lists it like any other process, but it moves with the job.

// distributedWords show that a log is from a job with several ranks.
var distributedWords = []string{
	"[rank", "[Rank", "torch/distributed/", "torch.distributed.", "torchrun", "NCCL INFO", "nn/parallel/distributed",
	"multiprocessing/spawn.py",
}

// equalProcesses are other processes on the card that hold about the same amount each.
type equalProcesses struct {
	count int
	each  proto.Bytes
}

// equalWithin is the part, one in so many, by which the amounts of one job's ranks may differ.
const equalWithin = 4

// findEqualProcesses returns the most processes of equal size that hold most of the others' memory.
func (s sentence) findEqualProcesses() (found equalProcesses) {
	others := slices.Clone(s.processes)
	if self := s.findSelf(); self >= 0 {
		others = slices.Delete(others, self, self+1)
	}
	slices.Sort(others)
	all := s.others()
	first := 0
	var held proto.Bytes
	for last, largest := range others {
		held += largest
		for ; others[first] < largest-largest/equalWithin; first++ {
			held -= others[first]
		}
		if count := last - first + 1; count > found.count && held > all/2 {
			found = equalProcesses{count: count, each: others[(first+last)/2]}
		}
	}
	return found
}

// mayBeOwnRanks reports whether the other processes on the card look like ranks of the same job.
func (r Reading) mayBeOwnRanks() bool {
	areSeveral := r.peers.count > 1
	areSmall := r.peers.count > 0 && r.peers.each <= maxContext
	if !r.isDistributed {
		return areSeveral && areSmall
	}
	return areSeveral || areSmall || r.isLaterRankOnGPU0
}

const keepRanksApart = "call torch.cuda.set_device with the local rank before any other CUDA call, " +
	"and load checkpoints with map_location=\"cpu\""

func adviseOwnRanks(r Reading) string {
	who := "They may be"
	if r.peers.count > 1 {
		who = fmt.Sprintf("%d of them hold about %s each, so they may be", r.peers.count, r.peers.each.InUnits())
	}
	return join("Other processes are using the card: "+full(r)+".",
		who+" the job's own ranks or workers: in each rank, "+keepRanksApart+".",
		"If nvidia-smi shows that they belong to other jobs, use a free card.")
}
