package outcome

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// A rank that uses CUDA before it has chosen its GPU, or loads a checkpoint that was saved from GPU 0, leaves memory
// on GPU 0. PyTorch lists it like any other process, but it moves with the job.

// DistributedWords show that a log is from a job with several ranks.
var DistributedWords = []string{
	"[rank", "[Rank", "torch/distributed/", "torch.distributed.", "torchrun", "NCCL INFO", "nn/parallel/distributed",
	"multiprocessing/spawn.py",
}

// equalProcesses are other processes on the card that hold about the same amount each.
type equalProcesses struct {
	Count int
	Each  proto.Bytes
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
		if count := last - first + 1; count > found.Count && held > all/2 {
			found = equalProcesses{Count: count, Each: others[(first+last)/2]}
		}
	}
	return found
}
