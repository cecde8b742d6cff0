package measure

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

// planTests returns the runs with other values. Numbers that are read one by one have no winners to mix,
// but only the mixed run is sure to get past a library's early stopping.
func (f dryRunFindings) planTests() (tests []*testRun) {
	add := func(values virtualgpu.Values, after ...virtualgpu.Kind) {
		if f.findLast(after...) != "" {
			test := virtualgpu.Test{Values: values, LeftOut: f.list(virtualgpu.EarlyExit)}
			tests = append(tests, &testRun{Test: test})
		}
	}
	if f.mayActOnValues() {
		add(virtualgpu.Small, virtualgpu.Number, virtualgpu.Array)
		add(virtualgpu.Large, virtualgpu.Number, virtualgpu.Array)
		add(virtualgpu.Mixed, virtualgpu.Array, virtualgpu.Patience)
	}
	add(virtualgpu.Empty, virtualgpu.Most)
	return tests
}

// mayActOnValues is false for a job that only computes with its made-up values on the host, and logs or saves them.
// Its source shows that, so other values would show nothing more.
func (f dryRunFindings) mayActOnValues() bool {
	reasons := f.list(virtualgpu.ToTest, virtualgpu.EarlyExit, virtualgpu.Patience)
	return len(reasons) > 0 || f.findCaughtAfterRead() != ""
}

// listTestedLines returns all the lines, and the classes, at which a run has met values that test runs vary.
func (f dryRunFindings) listTestedLines() []string {
	lines := f.list(virtualgpu.Number, virtualgpu.Array, virtualgpu.Most, virtualgpu.ToTest, virtualgpu.EarlyExit,
		virtualgpu.Patience, virtualgpu.Caught)
	return lists.Distinct(lines, shortenPath)
}

// coversRun reports whether the test runs of one size of a job also speak for a run at another size. They must have
// allocated exactly what their first run did, and that must have met made-up values at all lines where this one has.
func (t testResult) coversRun(r run) bool {
	isNew := func(line string) bool { return !slices.Contains(t.lines, line) }
	return len(t.lines) > 0 && len(t.doubts)+len(t.boundaries) == 0 && !slices.ContainsFunc(r.listTestedLines(), isNew)
}
