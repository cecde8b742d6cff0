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
	if more := WriteSweepFormulas(&out, r, true); more != 2 {
		t.Errorf("%d groups were left out, want 2", more)
	}
	for text, want := range map[string]int{"reserve minus 6 MiB": 6, "14 + 0.5*B*L^2": 6,
		"on T4": 3, "4 runs, 1 missed": 3,
		"UNCHECKED\n": 3, "UNCHECKED means": 1, "process": 0,
		"chunk size 64": 0, "sweep more lengths": 1, "3 other groups": 1} {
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
	if more := WriteSweepFormulas(&out, r, false); more != 1 {
		t.Errorf("%d groups were left out, want 1", more)
	}
	for text, want := range map[string]int{
		" 8700 ": 1,
		" 8702 ": 1,
		"driver 2 (revision 2) has the same formula as driver 1": 1,
		"its CUDA context and reserve are 48 MiB larger.":        1,
		"chunk size": 0,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}

func TestTitleSaysWhatAFormulaAssumes(t *testing.T) {
	for _, c := range []struct {
		workload     proto.Workload
		want, unseen string
	}{
		{proto.Workload{Name: "esmfold"}, "model.esm.half(); model.cuda()", "from_pretrained"},
		{proto.Workload{Name: "esmfold", Params: map[string]string{"stem": "float32"}}, "from_pretrained(", "half"},
		{proto.Workload{Name: "mlm", Params: map[string]string{proto.ParamCommand: "run_mlm.py", "mode": "eval"}},
			"mlm with mode=eval on H200", "run_mlm.py"},
	} {
		group := proto.Group{Workload: c.workload, GPU: "H200"}
		formula := proto.Coefficients{Target: proto.TargetReserve, Group: group}
		var out strings.Builder
		WriteSweepFormulas(&out, proto.Report{Coefficients: []proto.Coefficients{formula}}, false)
		if !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), c.unseen) {
			t.Errorf("want %q and no %q in:\n%s", c.want, c.unseen, &out)
		}
	}
}

func TestFormulaThatIsShownIsNotCalledMissing(t *testing.T) {
	formula := proto.Coefficients{Target: proto.TargetReserve, Group: proto.Group{GPU: "H200"}}
	waiting := proto.MissingFormula{Group: formula.Group, Targets: []string{formula.Target}, Message: "being tested"}
	r := proto.Report{Coefficients: []proto.Coefficients{formula}, Missing: []proto.MissingFormula{waiting}}
	var out strings.Builder
	WriteSweepFormulas(&out, r, false)
	if strings.Contains(out.String(), "no formula") || !strings.Contains(out.String(), waiting.Message) {
		t.Errorf("got:\n%s", &out)
	}
}
