package facts_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
)

// These rules are in docs/reference/answers.md, under "Sizes that do not fit the card".
func TestWhatAMisfitSaysOfOtherSizes(t *testing.T) {
	const (
		fits     = "may fit"
		surprise = "refused if the misfit was a surprise"
		refused  = "refused"
	)
	lengths := cells{measured(512, 5000), viewtest.Misfit(768), measured(1024, 10000)}
	batches := cells{
		measured(100, 1000),
		measured(400, 4000),
		measured(100, 8000).AtBatch(8),
		viewtest.Misfit(400).AtBatch(8),
	}
	for _, row := range []struct {
		cells cells
		size  facts.Size
		want  string
	}{
		{lengths, sizeOf(512, 1), fits},
		{lengths, sizeOf(513, 1), surprise},
		{lengths, sizeOf(600, 1), surprise},
		{lengths, sizeOf(768, 1), refused},
		{lengths, sizeOf(900, 1), refused},
		{lengths, sizeOf(1023, 1), refused},
		{lengths, sizeOf(1024, 1), fits},
		{batches, sizeOf(300, 1), fits},
		{batches, sizeOf(100, 4), fits},
		{batches, sizeOf(300, 4), surprise},
		{batches, sizeOf(500, 8), refused},
		{batches, sizeOf(400, 9), refused},
	} {
		got := fits
		for _, hole := range open(row.cells).Holes() {
			switch {
			case hole.Larger().Covers(row.size.Domain()):
				got = refused
			case hole.Around().Covers(row.size.Domain()):
				got = surprise
			}
		}
		if got != row.want {
			t.Errorf("%+v: %s, want %s", row.size, got, row.want)
		}
	}
}
