package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Vouched is the sizes that a job's runs vouch for. An answer is trusted only at these.
//
// A size is vouched for if it has run. Any other must lie between sizes that have run: one at least as long and as
// large, and one at most. And check runs must have shown that predictions hold that far: one that has passed must have
// three quarters of its length, and one half of its batch size. A single size beyond the job's matrices widens nothing.
//
// A recording cannot show that a job varies from run to run. So it vouches for its own size only once its cell has had
// the test runs that its sweep wants.
type Vouched struct {
	// Range has the sizes that need not have run themselves.
	Range formulaset.Sizes
	// Between is the same without the need for check runs, and Checked the sizes up to which those reach.
	Between formulaset.Sizes
	Checked Size

	// ran selects the cells that have run.
	ran []selection
}

// selection is those facts of a set that pass a test.
type selection struct {
	*Set
	test func(*Traits) bool
}

// Vouched returns the sizes that the job's own runs vouch for.
func (k *Knowledge) Vouched() Vouched { return k.vouched() }

func (k *Knowledge) findVouched() Vouched {
	isOwnRun := func(t *Traits) bool { return (t.hasFinishedRun() || t.hasPassedCheck) && k.MatchesTorch(t) }
	v := Vouched{ran: []selection{{k.own, isOwnRun}}}
	// A recording is replayed under any allocator settings that can be simulated.
	env, isKnown := k.AllocatorEnv()
	if _, err := allocator.SettingsFromEnv(env); err == nil && isKnown {
		isReplayed := func(t *Traits) bool { return t.IsRecorded && k.MatchesTorch(t) }
		v.ran = append(v.ran, selection{k.Cells, isReplayed})
	}
	var corners []Size
	for _, cells := range v.ran {
		corners = append(corners, cells.listCorners(Everywhere(), cells.test)...)
	}
	v.Between = formulaset.Between(corners)
	for f := range k.selectChecks() {
		if f.Traits.hasPassedCheck {
			v.Checked.SeqLen = max(v.Checked.SeqLen, f.SeqLen*4/3)
			v.Checked.Batch = max(v.Checked.Batch, f.Batch*2)
		}
	}
	v.Checked = k.reachWithoutChecks(v)
	v.Range = v.Between.Within(proto.Domain{
		SeqLen: proto.Range{1, v.Checked.SeqLen},
		Batch:  proto.Range{1, v.Checked.Batch},
	})
	v.Range = v.Range.Within(k.findSpanOfMatrices())
	return v
}

// WithoutChecks returns the sizes that are vouched for if check runs need not reach them.
func (v Vouched) WithoutChecks() Vouched {
	v.Range = v.Between
	return v
}

// Extend returns the sizes that are vouched for in one of the fit's pieces. Releases up to 0.10.0 chose their check
// runs by other rules, so a piece that passed those keeps its verdict, as far as it lies between sizes that have run.
func (f *Fit) Extend(v Vouched, piece proto.Coefficients) Vouched {
	if len(f.Needs()) == 0 && piece.Checked.Passed() {
		return v.WithoutChecks()
	}
	return v
}

// HasRun reports whether a size has run, and lacks no test runs.
func (v Vouched) HasRun(size Size) bool {
	isComplete := func(t *Traits) bool { return !t.lacksTestRuns }
	return slices.ContainsFunc(v.ran, func(cells selection) bool {
		return cells.Find(Filter{Domain: size.Domain(), Test: both(cells.test, isComplete)}) != nil
	})
}

// LacksTestRuns reports whether a domain is a single size, whose cell has been recorded but has no result.
func (k *Knowledge) LacksTestRuns(d proto.Domain) bool {
	isOneSize := d.SeqLen[0] == d.SeqLen[1] && d.Batch[0] == d.Batch[1]
	isLacking := func(t *Traits) bool { return t.lacksTestRuns && k.MatchesTorch(t) }
	return isOneSize && k.Cells.Find(Filter{Domain: d, Test: isLacking}) != nil
}

// Covers reports whether runs vouch for all sizes of a domain.
func (v Vouched) Covers(d proto.Domain) bool { return len(v.Lacking(formulaset.Sizes{d})) == 0 }

// Lacking returns the parts of some sizes in which there is one that nothing vouches for.
func (v Vouched) Lacking(sizes formulaset.Sizes) formulaset.Sizes {
	return slices.DeleteFunc(slices.Clone(sizes.Without(v.Range...)), v.HasAllRun)
}

// HasAllRun reports whether every size of a domain has run.
func (v Vouched) HasAllRun(d proto.Domain) bool {
	for batch := d.Batch[0]; batch <= d.Batch[1]; batch++ {
		for length := d.SeqLen[0]; length <= d.SeqLen[1]; length++ {
			if !v.HasRun(Size{SeqLen: length, Batch: batch}) {
				return false
			}
		}
	}
	return true
}

// reachWithoutChecks returns Vouched.Checked for a sweep so dense that it leaves no size for a check run at the far end
// of an axis. A tested cell there stands in for one.
func (k *Knowledge) reachWithoutChecks(v Vouched) Size {
	if len(v.Between) == 0 {
		return v.Checked
	}
	span := v.Between.Span()
	least := formulaset.LeastCheck(Size{SeqLen: span.SeqLen[1], Batch: span.Batch[1]})
	if k.isFullySwept(v.Between.Within(proto.Domain{SeqLen: From(least.SeqLen), Batch: From(1)})) {
		v.Checked.SeqLen = max(v.Checked.SeqLen, span.SeqLen[1])
	}
	if k.isFullySwept(v.Between.Within(proto.Domain{SeqLen: From(1), Batch: From(least.Batch)})) {
		v.Checked.Batch = max(v.Checked.Batch, span.Batch[1])
	}
	return v.Checked
}

// isFullySwept reports whether each of some sizes has a result, and one of them was tested.
func (k *Knowledge) isFullySwept(sizes formulaset.Sizes) (hasTested bool) {
	isTested := func(t *Traits) bool { return t.IsTested && !t.IsBound && k.MatchesTorch(t) }
	for _, d := range sizes {
		if !k.Measured.hasEverySize(d) {
			return false
		}
		hasTested = hasTested || k.Measured.Find(Filter{Domain: d, Test: isTested}) != nil
	}
	return hasTested
}
