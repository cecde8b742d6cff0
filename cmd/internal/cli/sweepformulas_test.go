package cli

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// showSweepFormulas returns what a sweep's status says of its formulas, and how many groups it leaves out.
func showSweepFormulas(r proto.Report, explain bool) (text string, more int) {
	var out strings.Builder
	formulas, more := ChooseSweepFormulas(r, explain)
	trust := Trust{}
	formulas.AddTrust(&trust)
	trust.Write(&out, &out)
	formulas.Write(&out)
	return out.String() + strings.Join(DescribeMissing(r), "\n"), more
}

func checkCounts(t *testing.T, text string, counts map[string]int) {
	t.Helper()
	for part, want := range counts {
		if got := strings.Count(text, part); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", part, got, want, text)
		}
	}
}

func TestStatusHasNoDoubtsAboutTheSizesOfOtherSweeps(t *testing.T) {
	piece := func(from, to int, checked *proto.Checked) proto.Coefficients {
		return proto.Coefficients{
			Target:  proto.TargetReserve,
			Domain:  proto.Domain{SeqLen: proto.Range{from, to}, Batch: proto.Range{1, 1}},
			Terms:   []proto.Term{{Name: "fixed", Value: 8 << 20}},
			Checked: checked,
		}
	}
	pieces := []proto.Coefficients{piece(64, 256, &proto.Checked{Runs: 4}), piece(257, 512, nil)}

	for longest, warnings := range map[int]int{256: 0, 300: 1} {
		cells := []proto.CellReport{{SeqLen: 64, Batch: 1}, {SeqLen: longest, Batch: 1}}
		text, _ := showSweepFormulas(proto.Report{Cells: cells, Coefficients: pieces}, false)
		checkCounts(t, text, map[string]int{"64-256": 1, "257-512": warnings, "partly": warnings})
	}
}

func TestStatusEndsOnAFormulaForEachGroup(t *testing.T) {
	r := proto.Report{State: "settled"}
	terms := []proto.Term{{Name: "fixed", Value: 8 << 20}, {Name: "context", Value: 6 << 20}, {Name: "BL2", Value: 1 << 19}}
	for _, chunk := range []int{64, 32, 16, 0} {
		for gpu, checked := range map[string]*proto.Checked{"H200": {Runs: 4}, "T4": nil} {
			for _, target := range []string{"process", proto.TargetCap, proto.TargetReserve} {
				r.Coefficients = append(r.Coefficients, proto.Coefficients{Target: target, Terms: terms, Checked: checked,
					Group: proto.Group{GPU: gpu, ChunkSize: chunk}})
			}
		}
		r.Missing = append(r.Missing, proto.MissingFormula{Targets: []string{"allocated"}, Message: "sweep more lengths"})
	}
	for explain, groups := range map[bool]int{false: 2, true: 8} {
		text, more := showSweepFormulas(r, explain)
		if more != 8-groups {
			t.Errorf("%d groups were left out, want %d", more, 8-groups)
		}
		checkCounts(t, text, map[string]int{
			"Trusted: partly":      1,
			"Warning: no run has":  1,
			"on T4":                1,
			"reserve minus 6 MiB":  groups,
			"14 + 0.5*B*L^2":       groups,
			"yes (4 test runs)":    groups / 2,
			"no, never tested":     groups / 2,
			"With default setting": 2,
			"process":              0,
			"sweep more lengths":   1,
			"3 other groups":       1,
		})
	}
}

func TestAnAnswersOwnDoubtMarksEveryRow(t *testing.T) {
	formula := proto.Coefficients{Target: proto.TargetReserve, Checked: &proto.Checked{Runs: 1}}
	formulas := NewFormulas([]formulaset.Set{{formula}}, false, WritePeakSums)
	var out, warnings strings.Builder
	formulas.WriteAnswer(&out, &warnings, warning.List{warning.New(warning.NotCovered, "gpu-04\x1b[2K differs")})
	checkCounts(t, out.String(), map[string]int{"\nTrusted: no.\n": 1, "no, see the warning": 1, "yes": 0})
	if want := `Warning: gpu-04\x1b[2K differs` + "\n"; warnings.String() != want {
		t.Errorf("got %q, want %q", &warnings, want)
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
	text, more := showSweepFormulas(r, false)
	if more != 1 {
		t.Errorf("%d groups were left out, want 1", more)
	}
	checkCounts(t, text, map[string]int{
		" 8700 ": 1,
		" 8702 ": 1,
		"On driver 2 (revision 2), reserve 48 MiB more and use the same caps.": 1,
		"chunk size": 0,
	})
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
		NewFormulas([]formulaset.Set{{formula}}, false, WritePeakSums).WriteAnswer(&out, &out, nil)
		if !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), c.unseen) {
			t.Errorf("want %q and no %q in:\n%s", c.want, c.unseen, &out)
		}
	}
}

func TestFormulaThatIsShownIsNotCalledMissing(t *testing.T) {
	formula := proto.Coefficients{Target: proto.TargetReserve, Group: proto.Group{GPU: "H200"}}
	waiting := proto.MissingFormula{Group: formula.Group, Targets: []string{formula.Target}, Message: "being tested"}
	r := proto.Report{Coefficients: []proto.Coefficients{formula}, Missing: []proto.MissingFormula{waiting}}
	text, _ := showSweepFormulas(r, false)
	checkCounts(t, text, map[string]int{"no formula": 0, waiting.Message: 1})
}
