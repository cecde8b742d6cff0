package matrix

import (
	"bytes"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestStatusEndsWithTheComparison(t *testing.T) {
	rows := map[string]string{"short": "\nshort ", strings.Repeat("long", 25): "\nexpandable_segments:True "}
	for name, row := range rows {
		r := aSweep()
		settings := proto.ComparedSettings{Name: name, FillsCard: true,
			Env:      map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"},
			Boundary: proto.MemoryChange{Cells: 2, Lowest: -proto.GiB, Highest: -2 * proto.MiB, Percent: -5}}
		r.Comparison = []proto.SettingsComparison{{GPU: "NVIDIA H200", Summary: "The verdict.",
			Settings: []proto.ComparedSettings{{Name: "default"}, settings}}}
		var out bytes.Buffer
		a := &app{App: &cli.App{Streams: cli.Streams{Out: &out, Err: &out}}}
		a.writeStatus(&out, sweepStatus{Report: r}, cellQuotas{})
		text := out.String()
		clitest.CheckWidth(t, text)
		for _, part := range []string{row, "-1024 to -2 MiB (-5.0 %)", "fills the card"} {
			if !strings.Contains(text, part) || !strings.HasSuffix(text, "\nThe verdict.\n") {
				t.Errorf("%q or the verdict is missing in\n%s", part, text)
			}
		}
	}
}
