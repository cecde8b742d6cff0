package cli

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestStatusEndsOnAFormulaForEachGroup(t *testing.T) {
	r := proto.Report{State: "settled"}
	terms := []proto.Term{{Name: "fixed", Value: 8 << 20}, {Name: "context", Value: 6 << 20}, {Name: "BL2", Value: 1 << 19}}
	for _, chunk := range []int{64, 32, 16, 0} {
		for gpu, checked := range map[string]*proto.Checked{"H200": {Runs: 4, Misses: 1}, "T4": nil} {
			for _, target := range []string{"process", proto.TargetCap, proto.TargetReserve} {
				r.Coefficients = append(r.Coefficients, proto.Coefficients{Target: target, Terms: terms, Checked: checked,
					Group: proto.Group{GPU: gpu, ChunkSize: chunk}})
			}
		}
		r.Missing = append(r.Missing, proto.MissingFormula{Targets: []string{"allocated"}, Message: "sweep more lengths"})
	}
	var out strings.Builder
	WriteSweepFormulas(&out, r, true)
	for text, want := range map[string]int{"reserve = 6 MiB CUDA context + 8 MiB fixed overhead": 6, "0.5*B*L^2": 6, "on T4": 3, "4 runs, 1 missed": 3,
		"UNCHECKED\n": 3, "UNCHECKED means": 1, "2 more groups": 1, "process": 0, "chunk size 64": 0, "sweep more lengths": 1, "3 other groups": 1} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}

func TestFormulaIsPrintedOnceForDriversThatDifferInTheirContext(t *testing.T) {
	const mib = float64(proto.MiB)
	reserve := func(driver string, chunk int, context, fixed float64) proto.Coefficients {
		return proto.Coefficients{Target: proto.TargetReserve, Revision: 2,
			Group: proto.Group{GPU: "H200", Driver: driver, ChunkSize: chunk},
			Terms: []proto.Term{{Name: "fixed", Value: fixed * mib}, {Name: "context", Value: context * mib}}}
	}
	r := proto.Report{State: "settled", Coefficients: []proto.Coefficients{
		reserve("1", 0, 700, 8000), reserve("2", 0, 748, 8000), reserve("3", 0, 700, 8002), reserve("1", 64, 700, 8000),
	}}
	var out strings.Builder
	WriteSweepFormulas(&out, r, false)
	for text, want := range map[string]int{
		"8000 MiB fixed": 1,
		"8002 MiB fixed": 1,
		"driver 2 (revision 2) has the same formula as driver 1, but 748 MiB of CUDA context.": 1,
		"chunk size":   0,
		"1 more group": 1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}
