package joblog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func TestCardWithALittleFreeMemoryIsFull(t *testing.T) {
	const message = "CUDA out of memory. Tried to allocate %d.00 MiB. GPU 0 has a total capacity of %d.00 GiB of which %d.00 MiB is free. " +
		"Of the allocated memory %.2f GiB is allocated by PyTorch, and 9.00 MiB is reserved by PyTorch but unallocated."
	for _, cardGiB := range []int{4, 8, 24, 80, 140} {
		for _, tried := range []int{2, 20, 384} {
			for extra, want := range map[int]string{0: outcome.KindOOM, 25: outcome.KindOOM, 60: outcome.KindOOM,
				90: outcome.KindOOM, 500: outcome.KindFreeExceedsTried} {
				held := float64(cardGiB) - 0.5 - float64(tried+extra)/1024
				r := outcome.Read(fmt.Sprintf(message, tried, cardGiB, tried+extra, held))
				advice := Advise(r)
				if r.Kind != want || want == outcome.KindOOM && (!strings.Contains(advice, "last free memory") ||
					strings.Contains(advice, "quota") || tried > 9 && strings.Contains(advice, "fragment")) {
					t.Errorf("%d MiB with %d more free of %d GiB: %s: %s", tried, extra, cardGiB, r.Kind, advice)
				}
			}
		}
	}
}
