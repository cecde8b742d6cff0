package quotaflags

import (
	"fmt"

	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// cardReading is this machine's first visible GPU. It is zero if there is none.
type cardReading struct {
	probe.Identity
	// free is nil if the driver did not tell.
	free *proto.Bytes
}

// readLocalCard asks the driver only once, since it can take seconds to start.
func (f *Question) readLocalCard() cardReading {
	if f.cardReading != nil {
		return *f.cardReading
	}
	f.cardReading = &cardReading{}
	card, id, err := gpu.Open("")
	if err != nil {
		return cardReading{}
	}
	defer card.Close()
	f.cardReading.Identity = id
	sample, _ := card.Sample() // the memory is there even if the processes cannot be listed
	if sample.Total > 0 {
		f.cardReading.free = &sample.Free
	}
	return *f.cardReading
}

// WarnOfFreeMemory returns a warning if this machine's GPU has no room for a job now. A reserve of 0 is not known,
// and is then taken as the cap plus the card's usual context. It returns "" if the question is about another card.
func (f *Question) WarnOfFreeMemory(limit, reserve proto.Bytes) string {
	local := f.readLocalCard()
	isOtherCard := f.GPU != "" && !cards.SameGPU(f.GPU, local.GPU)
	if local.free == nil || isOtherCard {
		return ""
	}
	need := "the job needs " + cli.MiB(reserve)
	if reserve == 0 {
		reserve = limit + cards.Card{Name: local.GPU}.Context()
		need = "the cap and a CUDA context take about " + cli.MiB(reserve)
	}
	if reserve <= *local.free {
		return ""
	}
	if local.Total > 0 && reserve > local.Total {
		return fmt.Sprintf("%s, which is more than all of %s", need, local.GPU)
	}
	return fmt.Sprintf("%s, and %s has only %s free now; nvidia-smi shows what else uses it",
		need, local.GPU, cli.MiB(local.free.RoundDown(proto.MiB)))
}
