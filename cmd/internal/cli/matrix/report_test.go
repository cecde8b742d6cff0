package matrix

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func squeeze(text string) string { return strings.Join(strings.Fields(text), " ") }

// sweptFleet is a finished sweep of the lengths 128 and 256, with the fleet's quotas.
type sweptFleet struct {
	report proto.Report
	quotas cellQuotas
}

// addDriver adds both cells. Their reserves are so many MiB above their caps.
func (f *sweptFleet) addDriver(driver string, outside [2]proto.Bytes, warnings ...warning.Warning) {
	for i, length := range []int{128, 256} {
		boundary := proto.Bytes(length) * proto.MiB
		c := proto.CellReport{ID: proto.CellID(fmt.Sprint(driver, "-", length)), GPU: "H200", Driver: driver,
			SeqLen: length, Batch: 1, QuotaKind: proto.QuotaAllocator, State: proto.CellCertified}
		c.Boundary.Boundary = boundary
		f.report.Cells = append(f.report.Cells, c)
		var r api.Recommendation
		r.Boundary = boundary
		r.AllocatorCap = boundary + 2*proto.MiB
		r.Reserve = r.AllocatorCap + outside[i]*proto.MiB
		f.quotas.byCell[c.ID] = r.WithWarnings(warnings)
	}
}

func newSweptFleet() *sweptFleet {
	f := &sweptFleet{report: proto.Report{State: "settled", Origin: proto.OriginMeasured}}
	f.quotas.byCell = map[proto.CellID]api.Recommendation{}
	f.addDriver("1", [2]proto.Bytes{700, 700})
	return f
}

// check expects the status to have some parts in their order, each once.
func (f *sweptFleet) check(t *testing.T, parts ...string) {
	t.Helper()
	var out strings.Builder
	new(app).writeStatus(&out, sweepStatus{Report: f.report}, f.quotas)
	rest := squeeze(out.String())
	for _, part := range parts {
		var found bool
		_, rest, found = strings.Cut(rest, part)
		if !found || strings.Count(squeeze(out.String()), part) != 1 {
			t.Fatalf("%q is not once, and in its place, in\n%s", part, &out)
		}
	}
}

func TestOnlyADriverWithTheSameRowsIsSaidInASentence(t *testing.T) {
	f := newSweptFleet()
	f.addDriver("2", [2]proto.Bytes{748, 750})
	f.addDriver("3", [2]proto.Bytes{748, 748})
	f.check(t, "Trusted: yes.",
		"driver 1 LENGTH BATCH BOUNDARY CAP RESERVE STATE 128 1 128 MiB 130 MiB 830 MiB tested",
		"On driver 3, reserve 48 MiB more and use the same caps.",
		"driver 2 LENGTH", "256 1 256 MiB 258 MiB 1008 MiB tested")
}

func TestADoubtIsSaidOnceBeforeTheNumbersAndMarksItsRows(t *testing.T) {
	f := newSweptFleet()
	f.addDriver("2", [2]proto.Bytes{700, 700}, warning.New(warning.NotCovered, "gpu-04 differs"))
	f.check(t, "Trusted: partly", "Warning: gpu-04 differs", "958 MiB tested Quotas", "958 MiB tested, not trusted")
}

func TestACellWithoutAnAnswerGetsNoAmounts(t *testing.T) {
	f := newSweptFleet()
	delete(f.quotas.byCell, "1-256")
	f.quotas.problem = errors.New("no leader")
	f.check(t, "for those: no leader", "256 1 256 MiB - - tested")
}
