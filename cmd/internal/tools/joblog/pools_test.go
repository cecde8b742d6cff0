package joblog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func TestPrivatePoolsAreBlamedWhereTheyFillTheCard(t *testing.T) {
	const form = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 1.50 GiB. GPU 0 has a total capacity " +
		"of 31.36 GiB of which %s is free. %sOf the allocated memory 28.02 GiB is allocated by PyTorch, with %s " +
		"allocated in private pools (e.g., %s Graphs), and 2.48 GiB is reserved by PyTorch but unallocated."
	for name, c := range map[string]struct {
		text     string
		isBlamed bool
	}{
		"most of the card":      {fmt.Sprintf(form, "240.12 MiB", "", "20.41 GiB", "CUDA"), true},
		"more than is unused":   {fmt.Sprintf(form, "240.12 MiB", "", "4.00 GiB", "CUDA"), true},
		"under a cap":           {fmt.Sprintf(form, "240.12 MiB", "30.60 GiB allowed; ", "20.41 GiB", "CUDA"), true},
		"on an AMD card":        {fmt.Sprintf(form, "240.12 MiB", "", "20.41 GiB", "HIP"), true},
		"too little to explain": {fmt.Sprintf(form, "240.12 MiB", "", "24.00 MiB", "CUDA"), false},
	} {
		advice := Advise(outcome.Read(c.text))
		if strings.Contains(advice, "Private pools") != c.isBlamed ||
			strings.Contains(advice, "fragmentation") == c.isBlamed {
			t.Errorf("%s: %s", name, advice)
		}
	}
}
