package joblog

import (
	"fmt"
	"testing"
)

// sharedCard returns an error on a card of which other processes hold these amounts in MiB.
func sharedCard(prefix string, others ...int) string {
	own := 24000
	list := ""
	for i, held := range others {
		own -= held
		list += fmt.Sprintf("Process %d has %d.00 MiB memory in use. ", 700+i, held)
	}
	return fmt.Sprintf("%sCUDA out of memory. Tried to allocate 200.00 MiB. GPU 0 has a total capacity of 23.50 GiB "+
		"of which 60.00 MiB is free. %sIncluding non-PyTorch memory, this process has %d.00 MiB memory in use. Of the "+
		"allocated memory %d.00 MiB is allocated by PyTorch, and 20.00 MiB is reserved by PyTorch but unallocated.\n",
		prefix, list, own, own-500)
}

func TestOtherProcessesMayBeTheJobsOwnRanks(t *testing.T) {
	const ranks, strangers = "torch.cuda.set_device", "Move to a free card"
	for name, c := range map[string][]string{
		"equal contexts":          {sharedCard("", 414, 414, 414), ranks, "3 of them hold about 414.00 MiB"},
		"contexts and a desktop":  {sharedCard("", 90, 520, 414, 520), ranks},
		"two ranks":               {sharedCard("[rank0]: ", 520), ranks},
		"copies of a checkpoint":  {sharedCard("[rank0]: ", 5000, 5000, 5020), ranks, "map_location"},
		"a rank on the wrong GPU": {sharedCard("[rank1]: ", 15000), ranks},
		"one small process":       {sharedCard("", 520), strangers},
		"two large servers":       {sharedCard("", 9000, 9000), strangers},
		"a stranger beside ranks": {sharedCard("[rank0]: ", 15000, 414, 414), strangers},
	} {
		checkAdvice(t, name, c[0], c[1:]...)
	}
}
