package jobspec

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// KAI and HAMi share out the total that nvidia-smi shows, which includes what the driver keeps.
// Jobs that request their bare reserves can therefore be put on a card that does not hold them all.

// kaiRounding is the step to which KAI rounds a card's total down, in MiB.
const kaiRounding = 100

// shareOfTotal returns how many MiB of nvidia-smi's total a job must request, so that jobs whose requests fit
// into the total also fit into the usable memory. usable is 0 if the card is not known.
func shareOfTotal(reserve int64, usable proto.Bytes) int64 {
	if reserve == 0 {
		return 0
	}
	if usable == 0 { // the driver's part weighs most on the smallest card that holds the job
		return wholeMiBUp(cards.LargestTotal(proto.Bytes(reserve) * proto.MiB))
	}
	usableMiB := int64(usable / proto.MiB)
	totalMiB := wholeMiBUp(cards.LargestTotal(usable))
	share := (reserve*totalMiB + usableMiB - 1) / usableMiB
	// The real total may be lower, and a request above it would wait for ever.
	surelyOffered := usableMiB / kaiRounding * kaiRounding
	return max(reserve, min(share, surelyOffered))
}

// warnOfHAMiTotal says how to make HAMi count only usable memory. A larger request would not do, because HAMi's
// request is also the limit, up to which PyTorch fills its cache.
func (b *builder) warnOfHAMiTotal() {
	usable := b.o.Card.Usable
	size := max(usable, b.r.Quota) // for an unknown card, the smallest that holds the job
	total := cards.LargestTotal(size)
	step := fmt.Sprintf("set its devicePlugin.deviceMemoryScaling to 0.%02d or less", 100*size/total)
	b.Comments = append(b.Comments, "HAMi shares out more memory than jobs can use: "+step)
	request := proto.Bytes(b.GPUMem) * proto.MiB
	if usable > 0 && total/request > usable/request {
		b.Overbooked = fmt.Sprintf("HAMi may put %d of these jobs on a GPU that holds %d: %s",
			total/request, usable/request, step)
	}
}
