package predict

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// hasCheckRun reports whether a check run was made at one of some sizes.
func (f *simFleet) hasCheckRun(lengths, batches proto.Range) bool {
	for _, rec := range f.replica.View().Records.All() {
		if rec.Tested() && (proto.Domain{SeqLen: lengths, Batch: batches}).Contains(rec.Cell.SeqLen, rec.Cell.Batch) {
			return true
		}
	}
	return false
}

func TestEvenOneCheckRunLiesAtTheLongEnd(t *testing.T) {
	f := fleetOf(t, steady)
	f.submit("first", checks(1), grid{lengths: []int{128, 256, 384, 512}, batches: []int{2}})
	f.finish()
	if !f.hasCheckRun(proto.Range{384, 512}, proto.Range{2, 2}) || verdictAt(f.served(), 200, 2) != proto.CheckPassed {
		t.Errorf("the verdict is %q, or no run lies at the long end", verdictAt(f.served(), 200, 2))
	}
}

func TestSizesBeyondTheReachOfCheckRunsNeedTheirOwn(t *testing.T) {
	for name, c := range map[string]struct {
		more             grid
		lengths, batches proto.Range // of the new sizes
	}{
		"much longer": {grid{lengths: []int{400}, batches: []int{2, 4}}, proto.Range{300, 400}, proto.Range{2, 4}},
		"larger batches": {grid{lengths: []int{64, 192}, batches: []int{32}}, proto.Range{64, 192},
			proto.Range{16, 32}},
	} {
		t.Run(name, func(t *testing.T) {
			f := sweptFleet(t, steady)
			length := c.lengths[0] + 1
			batch := c.batches[0]
			f.submit("unchecked", checks(0), c.more)
			seen := f.finish()
			if old := slices.Compact(verdictsAt(seen, 191, 4)); !slices.Equal(old, []string{proto.CheckPassed}) {
				t.Errorf("a size that was checked had the verdicts %q", old)
			}
			answer, err := f.ask(length, batch)
			if err != nil || answer.Trusted || verdictAt(f.served(), length, batch) != proto.CheckUntested {
				t.Fatalf("a new size is %q, and its quota has %+v: %v", verdictAt(f.served(), length, batch),
					answer.Reasons, err)
			}
			f.submit("checked", checks(24), c.more)
			f.finish()
			if _, passed := countChecks(f.served()); !passed || !f.hasCheckRun(c.lengths, c.batches) {
				t.Errorf("with check runs the formula is checked: %t, or none lies among the new sizes", passed)
			}
		})
	}
}

func TestSizesStayCheckedForAllDriversWhenOneIsSweptFurther(t *testing.T) {
	f := sweptFleet(t, steady)
	f.submit("other", checks(24), grid{firstGrid.lengths, firstGrid.batches, "600.1"})
	if got := verdictsAt(f.finish(), 100, 3); !slices.Contains(got, proto.CheckDraft) {
		t.Errorf("a formula that was merged from a draft had the verdicts %q", got)
	}
	f.submit("wider", checks(24), grid{lengths: []int{256}, batches: []int{2, 4}})
	seen := f.finish()
	if old := slices.Compact(verdictsAt(seen, 191, 4)); !slices.Equal(old, []string{proto.CheckPassed}) {
		t.Errorf("a size that was checked under both had the verdicts %q", old)
	}
	if got := verdictAt(f.served(), 200, 3); got != proto.CheckUntested {
		t.Errorf("a size that only one driver has is %q", got)
	}
}

func TestAFormulaWhoseEverySizeIsCertifiedIsChecked(t *testing.T) {
	for _, allowed := range []int{0, 24} {
		f := fleetOf(t, steady)
		f.submit("all", checks(allowed), grid{lengths: []int{500}, batches: []int{1, 2, 3}})
		if got := verdictsAt(f.finish(), 500, 2); !slices.Equal(got, []string{proto.CheckPassed}) {
			t.Errorf("with %d check runs allowed, the verdicts were %q", allowed, got)
		}
	}
}

func TestTestedCellsVouchForASweepThatLeavesNoSizeForACheckRun(t *testing.T) {
	var lengths []int
	for length := 100; length <= 160; length++ {
		lengths = append(lengths, length)
	}
	f := fleetOf(t, steady)
	f.submit("all", checks(24), grid{lengths: lengths, batches: []int{2}})
	f.finish()
	if warnings := formulaset.Set(f.served()).Warnings(); !warnings.Trusted() {
		t.Errorf("the warnings are %q", warnings.Messages())
	}
}
