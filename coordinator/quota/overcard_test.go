package quota_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestPredictionBeyondALimitSaysSo(t *testing.T) {
	w := quotatest.New(t, traces)
	for gib, want := range map[int]string{100: "", 131: "needs more than quota.max", 309: "does not fit the card"} {
		c, b := quotatest.Cell(2000+gib, 1, 0), proto.Bytes(gib)*proto.GiB
		id := proto.MatrixID(c.ID())
		w.Apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Name: "long", Origin: proto.OriginSimulated, Cells: []proto.Cell{c}, Source: "matrix",
			Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone, Max: 130 * proto.GiB}}})
		w.Settle(c, registry.Settlement{State: proto.CellPredicted, Boundary: proto.Boundary{Boundary: b, LowestPass: b, FailBands: []proto.Band{}}})
		report, _ := w.View().Report(id)
		adviser(w).Remark(report.Cells)
		if got, _, _ := strings.Cut(report.Cells[0].Reason, ","); got != want {
			t.Errorf("%d GiB: %q, want %q", gib, got, want)
		}
		if r, err := adviser(w).Recommend(question(c.SeqLen, 1)); err != nil || r.OverCard() != (gib == 309) {
			t.Errorf("%d GiB: %+v, %v", gib, r, err)
		}
	}
}
