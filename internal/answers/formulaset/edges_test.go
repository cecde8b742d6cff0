package formulaset

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAddChangesOneTermOrAppendsIt(t *testing.T) {
	c := proto.Coefficients{Terms: []proto.Term{{Name: "fixed", Value: 10}}}
	for _, add := range []struct {
		name         string
		bytes, total float64
		terms        int
	}{{"fixed", 1.5, 12, 1}, {"slack", 3, 13, 2}, {"slack", 0, 10, 1}, {"fixed", -1, 10, 1}} {
		if got := Add(c, add.name, add.bytes); float64(got.Bytes(1, 1)) != add.total || len(got.Terms) != add.terms {
			t.Errorf("%+v: %v", add, got.Terms)
		}
	}
}

func TestRaiseLooksOnlyAtOverlappingDomains(t *testing.T) {
	if got := Area(proto.Domain{SeqLen: proto.Range{10, 19}, Batch: proto.Range{2, 4}}); got != 30 {
		t.Errorf("the area is %v", got)
	}
	own := reserve(proto.Range{10, 20}, map[string]float64{"fixed": 100})
	same, higher := reserve(proto.Range{10, 19}, map[string]float64{"fixed": 100}), reserve(proto.Range{20, 30}, map[string]float64{"fixed": 150})
	apart := reserve(proto.Range{21, 30}, map[string]float64{"context": 900})
	if raised := Raise(own, []proto.Coefficients{same, apart}); raised.Bytes(10, 1) != 100 {
		t.Errorf("a formula for other lengths has raised it to %v", raised.Terms)
	}
	if raised := Raise(own, []proto.Coefficients{same, higher}); raised.Bytes(10, 1) != 151 {
		// one byte is for rounding
		t.Errorf("got %v", raised.Terms)
	}
}

func TestDefaultSettingsComeFirst(t *testing.T) {
	variable := map[string]string{"A": "b"}
	groups := []proto.Group{{Driver: "1"}, {Driver: "2"}, {ChunkSize: 64}, {ChunkSize: 128}, {Env: variable}, {Env: variable, ChunkSize: 64}}
	var all []proto.Coefficients
	for _, i := range []int{1, 4, 2, 5, 0, 3} {
		all = append(all, proto.Coefficients{Group: groups[i], Points: i})
	}
	if sets := Split(all); !slices.IsSortedFunc(sets, func(a, b Set) int { return a[0].Points - b[0].Points }) {
		t.Errorf("the order is %v", sets)
	}
}

func TestOnlyAWastefulFormulaShowsItsNotes(t *testing.T) {
	for waste, shown := range map[float64]int{0.10: 0, 0.11: 1} {
		c := proto.Coefficients{Target: proto.TargetCap, ResidualMaxRel: waste, Notes: []string{"advice"}, Checked: &proto.Checked{Runs: 2}}
		checked := fmt.Sprintf("at most %.0f %%", 100*waste)
		if notes := (Set{c}).Breakdown().Notes; len(notes) != shown || DescribeWaste(c) != checked {
			t.Errorf("a waste of %v: %q, %s", waste, notes, DescribeWaste(c))
		}
	}
}

func TestOfEquallyCheckedFormulasTheOneWithMoreMissesCounts(t *testing.T) {
	clean, missed := &proto.Checked{Runs: 3}, &proto.Checked{Runs: 3, Misses: 2}
	if a, b := leastChecked(clean, missed), leastChecked(missed, clean); a.Misses != 2 || b.Misses != 2 {
		t.Errorf("got %+v and %+v, want 2 misses in both orders", a, b)
	}
}

func TestAPieceShowsItsOwnCheckRuns(t *testing.T) {
	for want, checked := range map[string]proto.Checked{
		"1 test run in this row": {Runs: 9, Misses: 2, RunsInDomain: 1, Verdict: proto.CheckPassed},
		"a run needed more": {
			Runs: 9, Misses: 2, RunsInDomain: 3, MissesInDomain: 1, Verdict: proto.CheckMissed,
		},
		"never tested": {Runs: 9, Misses: 2, RunsInDomain: 3, Verdict: proto.CheckMissed},
	} {
		if got := DescribeCheck(proto.Coefficients{Checked: &checked}); got != want {
			t.Errorf("%+v: got %s, want %s", checked, got, want)
		}
	}
}

func TestSizesThatNoNewerFormulaCoversLackItsContext(t *testing.T) {
	pinned := reserve(proto.Range{10, 20}, map[string]float64{"fixed": 1000, "context": 600})
	for lengths, want := range map[proto.Range]proto.Bytes{{10, 20}: 0, {10, 15}: 300, {21, 30}: 300} {
		newest := reserve(lengths, map[string]float64{"fixed": 100, "context": 900})
		if got := Lack(pinned, []proto.Coefficients{newest}); got != want {
			t.Errorf("beside lengths %v it lacks %d bytes, want %d", lengths, got, want)
		}
	}
}

func TestARowSaysWhatCheckedIt(t *testing.T) {
	for want, checked := range map[string]proto.Checked{
		"2 test runs in this row":     {Verdict: proto.CheckPassed, Runs: 5, RunsInDomain: 2},
		"runs at or near these sizes": {Verdict: proto.CheckPassed, Runs: 5},
		"a draft":                     {Verdict: proto.CheckDraft, Runs: 5, RunsInDomain: 2},
	} {
		if got := DescribeCheck(proto.Coefficients{Checked: &checked}); got != want {
			t.Errorf("%+v is described as %q, want %q", checked, got, want)
		}
	}
}
