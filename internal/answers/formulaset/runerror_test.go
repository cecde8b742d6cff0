package formulaset

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAFitsErrorIsThatAgainstItsOwnRuns(t *testing.T) {
	domain := proto.Domain{SeqLen: proto.Range{100, 200}, Batch: proto.Range{1, 1}}
	phases := []proto.Phase{{Terms: []proto.PhaseTerm{{Bytes: 10, LengthPower: 1}}}}
	run := func(driver string, length int, peak proto.Bytes) proto.CellReport {
		return proto.CellReport{Driver: driver, SeqLen: length, Batch: 1, PeakAllocated: peak}
	}
	own := []proto.CellReport{run("1", 100, 1000), run("1", 200, 2500)}
	others := []proto.CellReport{run("2", 100, 9000), run("1", 300, 9000), run("1", 150, 0)}
	for _, c := range []struct {
		ofModel float64
		cells   []proto.CellReport
		want    string
	}{
		{0.001, append(own, others...), "(worst error 20.00 % against 2 runs)"},
		{0.5, own, "(worst error 20.00 % against 2 runs and 50.00 % against the memory model)"},
		{0.001, others, "(worst error 0.10 % against the memory model)"},
	} {
		fit := &proto.Fit{MaxError: c.ofModel, Domain: domain, Phases: phases}
		row := proto.Coefficients{Target: proto.TargetCap, Group: proto.Group{Driver: "1"}, Domain: domain, Fit: fit}
		if got := (Set{row}).Breakdown().DescribeFit(c.cells)[0]; !strings.HasSuffix(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
