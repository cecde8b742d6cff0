package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheBoundariesOfAVaryingJobAreNotSaidToAlwaysFit(t *testing.T) {
	for _, code := range []warning.Code{warning.HighRun, warning.Noisy, warning.VariesWidely} {
		alwaysFits := code == warning.HighRun
		var r api.Recommendation
		r.Reasons = []proto.Reason{warning.New(code, "why").Reason}
		tables := cellTables{
			report: proto.Report{Cells: []proto.CellReport{{ID: "one"}}},
			quotas: cellQuotas{byCell: map[proto.CellID]api.Recommendation{"one": r}},
		}
		if text := tables.describeColumns(); strings.Contains(text, "always fits") != alwaysFits {
			t.Errorf("with %s: %s", code, text)
		}
	}
}
