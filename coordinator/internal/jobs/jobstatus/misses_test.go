package jobstatus

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/viewtest"
)

func TestACapBelowTheTensorsOfARunIsTooLow(t *testing.T) {
	// The test runs of a noisy job have passed below the tensors of its first recording. The second has 80 MiB more.
	runs := []viewtest.Run{{Tensors: 880}, {Cap: 850, Tensors: 840}, {Tensors: 960}}
	view := viewtest.View(viewtest.Cell{Length: 100, Boundary: 850, Runs: runs})
	for _, record := range view.Records.All() {
		for limit, want := range map[int]bool{946: true, 960: false} {
			if got := needsMoreThan(record, viewtest.MiB(limit)); got != want {
				t.Errorf("a cap of %d MiB is too low: %t", limit, got)
			}
		}
	}
}
