package joblog

import (
	"fmt"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// A rank that uses CUDA before it has chosen its GPU, or loads a checkpoint that was saved from GPU 0, leaves memory
// on GPU 0. PyTorch lists it like any other process, but it moves with the job.

// mayBeOwnRanks reports whether the other processes on the card look like ranks of the same job.
func mayBeOwnRanks(r outcome.Reading) bool {
	areSeveral := r.Peers.Count > 1
	areSmall := r.Peers.Count > 0 && r.Peers.Each <= outcome.MaxContext
	if !r.IsDistributed {
		return areSeveral && areSmall
	}
	return areSeveral || areSmall || r.IsLaterRankOnGPU0
}

const keepRanksApart = "call torch.cuda.set_device with the local rank before any other CUDA call, " +
	"and load checkpoints with map_location=\"cpu\""

func adviseOwnRanks(r outcome.Reading) string {
	who := "They may be"
	if r.Peers.Count > 1 {
		who = fmt.Sprintf("%d of them hold about %s each, so they may be", r.Peers.Count, r.Peers.Each.InUnits())
	}
	return join("Other processes are using the card: "+full(r)+".",
		who+" the job's own ranks or workers: in each rank, "+keepRanksApart+".",
		"If nvidia-smi shows that they belong to other jobs, use a free card.")
}
