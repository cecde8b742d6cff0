package facts_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/viewtest"
)

func TestNoiseTakesTwoSizesThatVary(t *testing.T) {
	// Each cell's first two runs had 900 MiB of tensors.
	with := func(length int, more run) viewtest.Cell { return measured(length, 1000).With(more) }
	for _, row := range []struct {
		name  string
		cells cells
		want  int
	}{
		{"steady runs", cells{measured(100, 1000), measured(200, 1000)}, 0},
		{"one high run", cells{with(100, run{Tensors: 1200}), measured(200, 1000)}, 0},
		{"blocks that are split differently", cells{with(100, run{Tensors: 910}), with(200, run{Tensors: 916})}, 0},
		{"twice the second largest spread", cells{with(100, run{Tensors: 1200}), with(200, run{Tensors: 930})}, 60},
		{"runs with less count too", cells{with(100, run{Tensors: 860}), with(200, run{Tensors: 880})}, 40},
		{
			"a failed run shows more, and never less",
			cells{
				with(100, run{Cap: 990, Tensors: 940, IsOutOfMemory: true}),
				with(200, run{Cap: 990, Tensors: 920, IsOutOfMemory: true}),
				with(300, run{Cap: 990, Tensors: 500, IsOutOfMemory: true}),
			},
			40,
		},
	} {
		if got := open(row.cells).Noise(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: the noise is %s, want %d MiB", row.name, got, row.want)
		}
	}
}
