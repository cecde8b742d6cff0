package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// cardSides are an H200 and a small card, with the amounts that a fleet hands out for the second cell.
func cardSides() (before, after Side) {
	before, after = sideOf(sweep("a", "580", 600*mib, 128, 384, 512)), sideOf(sweep("b", "580", 550*mib, 128, 384, 512))
	each(&after, func(c *proto.CellReport) { c.GPU = "NVIDIA GeForce RTX 4070" })
	sizes := func(small, large Size) func(proto.CellReport) (Size, bool) {
		return func(c proto.CellReport) (Size, bool) {
			if c.SeqLen == 384 {
				return large, true
			}
			return small, true
		}
	}
	before.Size = sizes(Size{Cap: 9000 * mib, Reserve: 9754 * mib, Card: 143156 * mib, JobsPerCard: 14}, Size{Cap: 11126 * mib, Reserve: 11880 * mib, Card: 143156 * mib, JobsPerCard: 12})
	after.Size = sizes(Size{Cap: 9000 * mib, Reserve: 9704 * mib, Card: 11836 * mib, JobsPerCard: 1}, Size{Cap: 11088 * mib, Reserve: 11792 * mib, Card: 11836 * mib, JobsPerCard: 1})
	before.Longest, after.Longest = func(proto.CellReport) int { return 1500 }, func(proto.CellReport) int { return 384 }
	return before, after
}

func TestAReserveLargerThanTheCardIsLowered(t *testing.T) {
	before, after := cardSides()
	before.Report.Coefficients = []proto.Coefficients{{Target: proto.TargetReserve, Terms: []proto.Term{{Name: "fixed", Value: float64(11880 * mib)}},
		Group:  proto.Group{Workload: before.Report.Cells[0].Workload, GPU: "NVIDIA H200", Driver: "580"},
		Domain: proto.Domain{SeqLen: proto.Range{384, 384}, Batch: proto.Range{1, 1}}}}
	failed := &after.Report.Cells[2]
	failed.State, failed.Boundary, failed.Reason = proto.CellFailed, proto.Boundary{}, "it ran out of memory"
	d, err := Sweeps(before, after, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := "Keep esmfold off the RTX 4070 at length 512 with batch size 1 (L512 B1); lower the cap of L384 B1 from 11126 to 11088 MiB; " +
		"lower the reserve of L384 B1 from 11880 to 11792 MiB; pull the new formulas"
	if !strings.HasPrefix(d.Report.Conclusion, want) {
		t.Error(d.Report.Conclusion)
	}
	table := d.Report.Table()
	if len(table) != 4 || !slices.Equal(table[1][:3], []string{"L512 B1", "fails", "fails"}) || table[2][2] != "lower 11880 to 11792" {
		t.Errorf("%q", table)
	}
	if text := sectionText(d, "Pinned formulas"); strings.Contains(text, "still covers") || !strings.Contains(text, "more than the new card has for L384 B1") {
		t.Error(text)
	}
}

func TestTheHeadlineSaysThatTheLongestInputFalls(t *testing.T) {
	before, after := cardSides()
	before.Report.Cells, after.Report.Cells = slices.Delete(before.Report.Cells, 1, 2), slices.Delete(after.Report.Cells, 1, 2)
	after.Longest = func(proto.CellReport) int { return 840 }
	d, err := Sweeps(before, after, Options{})
	want := "Every cap and reserve can stay, but the longest input of esmfold with batch size 1 falls from 1500 to 840."
	if err != nil || !strings.HasPrefix(d.Report.Conclusion, want) || d.Report.Action != ActionNone {
		t.Errorf("%+v, %v", d.Report.Lead, err)
	}
}

func TestOneModelOfASweepIsCompared(t *testing.T) {
	before, after := cardSides()
	both := Side{Name: "both", Report: before.Report}
	both.Report.Cells = slices.Concat(before.Report.Cells, after.Report.Cells)
	on := func(gpu string) Side { s := both; s.GPU = gpu; return s }
	if d, err := Sweeps(on("H200"), on("RTX 4070"), Options{}); err != nil || d.Report.Change != "Card H200 to RTX 4070" {
		t.Errorf("%+v, %v", d.Report.Lead, err)
	}
	for gpu, want := range map[string]string{"": "name the one to compare with --gpu", "L4": "has no GPU L4; it has NVIDIA GeForce RTX 4070, NVIDIA H200"} {
		if _, err := Sweeps(on(gpu), after, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", gpu, err)
		}
	}
	both.Report.State, both.Report.Cells[5].State = "running", proto.CellRunning
	if _, err := Sweeps(on("H200"), after, Options{}); err != nil {
		t.Errorf("a model that has finished: %v", err)
	}
	if _, err := Sweeps(before, on("RTX 4070"), Options{}); err == nil || !strings.Contains(err.Error(), "has not finished yet") {
		t.Errorf("a model that is still running: %v", err)
	}
}

func TestResultsAreNotComparedWithThemselves(t *testing.T) {
	for again, want := range map[int]string{
		0: "Nothing was compared: both sweeps show the same runs",
		3: "Nothing to do so far. Both sweeps show the same runs for 1 cell",
		4: "Nothing to do: ",
	} {
		before, after := sweep("a", "580", 600*mib, lengths()...), sweep("a", "580", 600*mib, lengths()...)
		after.Matrix.ID = "b"
		for i := range again {
			after.Cells[i].Measurement = 1
		}
		if r := compared(t, before, after, Options{}).Report; !strings.HasPrefix(r.Conclusion, want) || (r.Action == ActionNone) != (again == 4) {
			t.Errorf("after %d cells ran again: %+v", again, r.Lead)
		}
	}
}

func TestMeasuringAPartOfAMatrixAgainLeavesNothingUnchecked(t *testing.T) {
	for driver, want := range map[string]string{"580": ActionNone, "590": ActionUnknown} {
		before := sweep("a", "580", 600*mib, lengths()...)
		after := sweep("a", driver, 600*mib, lengths()[:3]...)
		after.Matrix.ID = "b"
		for i := range after.Cells {
			after.Cells[i].Measurement = 1
		}
		if r := compared(t, before, after, Options{}).Report; r.Action != want {
			t.Errorf("under driver %s: %+v", driver, r.Lead)
		}
	}
}

func TestNodesAreCounted(t *testing.T) {
	gpu := func(id, host, driver string, verdict proto.GPUVerdict) proto.AgentInfo {
		return proto.AgentInfo{ID: proto.AgentID(id), Host: host, Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: "NVIDIA H200", Driver: driver},
			Check: &proto.GPUCheck{Verdict: verdict, Why: "ECC is off."}}
	}
	before, after := sideOf(sweep("a", "580", 600*mib, lengths()...)), sideOf(sweep("b", "590", 600*mib, lengths()...))
	after.Agents = []proto.AgentInfo{
		gpu("a0", "a", "590", proto.GPUGood), gpu("a1", "a", "590", proto.GPUDiffers),
		gpu("b0", "b", "590", proto.GPUGood), gpu("b1", "b", "590", proto.GPUUnknown),
		gpu("c0", "c", "580", proto.GPUDiffers),
		{ID: "other", Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: "NVIDIA L4", Driver: "590"}},
	}
	d, err := Sweeps(before, after, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := "4 of 5 H200 GPUs upgraded (2 of 3 nodes in full). 3 tested since, 1 found different. " +
		"a (agent a1) differs: ECC is off."
	if text := sectionText(d, "Nodes"); !strings.HasPrefix(text, want) {
		t.Error(text)
	}
	if r := d.Report; r.Action != ActionChange || r.Conclusion != "Look at a, where a GPU differs from the others." {
		t.Errorf("%+v", r.Lead)
	}
}

func TestWorse(t *testing.T) {
	severity := func(context proto.Bytes, change func([]proto.CellReport)) proto.Severity {
		after := sweep("b", "590", context*mib, lengths()...)
		if change != nil {
			change(after.Cells)
		}
		return compared(t, sweep("a", "580", 600*mib, lengths()...), after, Options{}).Severity()
	}
	seen := severity(640, nil)
	odd := seen
	odd.Different = []proto.AgentID{"a1"}
	for name, c := range map[string]struct {
		now   proto.Severity
		worse bool
	}{
		"the same":        {seen, false},
		"nothing to do":   {severity(600, nil), false},
		"noise":           {severity(642, nil), false},
		"larger reserves": {severity(660, nil), true},
		"a cap too":       {severity(640, func(cells []proto.CellReport) { grow(&cells[0], 200*mib) }), true},
		"a cell fails":    {severity(640, func(cells []proto.CellReport) { cells[0].State, cells[0].Boundary = proto.CellFailed, proto.Boundary{} }), true},
		"a GPU differs":   {odd, true},
	} {
		if Worse(c.now, seen) != c.worse {
			t.Errorf("%s: %+v against %+v", name, c.now, seen)
		}
	}
}

func TestMeasuringAgainNamesTheDriver(t *testing.T) {
	if on := (proto.Stack{GPU: "L4", Driver: "590.44"}); DescribeChange(on, on) != "Same card, torch and driver 590.44" {
		t.Error(DescribeChange(on, on))
	}
}
