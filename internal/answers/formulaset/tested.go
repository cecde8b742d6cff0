package formulaset

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	isADraft    = "a draft"
	neededMore  = "a run needed more"
	neverTested = "never tested"
)

// IsTrusted reports whether a job can rely on a cap or reserve.
func IsTrusted(c proto.Coefficients) bool { return Warnings(c).Trusted() }

// ListTrusted says for each formula whether a job can rely on it, which it never can on a peak.
func (s Set) ListTrusted() []bool {
	return lists.Map(s, func(c proto.Coefficients) bool { return c.IsLimit() && IsTrusted(c) })
}

// DescribeTrust says whether a cap or reserve can be trusted, and in a few words why.
func DescribeTrust(c proto.Coefficients) string {
	warnings := Warnings(c)
	switch {
	case warnings.Trusted():
		return "yes (" + describeTestRuns(c.Checked) + ")"
	case warnings.Has(warning.TooLow):
		return "no, too low"
	case warnings.Has(warning.Draft):
		return "no, " + isADraft
	case warnings.Has(warning.Missed):
		return "no, " + neededMore
	case warnings.Has(warning.Untested):
		return "no, " + neverTested
	}
	return SeeTheWarning
}

// SeeTheWarning is what DescribeTrust says of a doubt that has no short form.
const SeeTheWarning = "no, see the warning"

// DescribeWaste says how far a cap or reserve lies above what its sizes need. It is empty if that is not known.
func DescribeWaste(c proto.Coefficients) string {
	if c.ResidualMaxRel <= 0 {
		return ""
	}
	return fmt.Sprintf("at most %.0f %%", math.Ceil(100*c.ResidualMaxRel))
}

// DescribeChecks is DescribeCheck for all domains of the set together. It is empty without a cap or a reserve.
func (s Set) DescribeChecks() string {
	i := slices.IndexFunc(s, proto.Coefficients.IsLimit)
	if i < 0 {
		return ""
	}
	least := s[i].Checked
	for _, c := range s.Target(s[i].Target) {
		least = leastChecked(least, c.Checked)
	}
	all := *least
	if all.Passed() {
		return lists.Counted(all.Runs, "test run")
	}
	all.MissesInDomain = all.Misses
	return DescribeCheck(proto.Coefficients{Checked: &all})
}

// DescribeCheck says in a few words how a cap or reserve was tested within its own domain.
func DescribeCheck(c proto.Coefficients) string {
	_, misses := countOwnRuns(c.Checked)
	switch {
	case c.Checked.Passed():
		return describeTestRuns(c.Checked)
	case isDraft(c.Checked):
		return isADraft
	case misses > 0:
		return neededMore
	}
	return neverTested
}

// describeTestRuns is for a formula that has passed. Its sizes need no test run of their own for that, if they have run
// or lie between sizes that have, and test runs reach far enough.
func describeTestRuns(checked *proto.Checked) string {
	runs, _ := countOwnRuns(checked)
	if checked != nil && checked.Verdict == "" { // releases before 0.6.0 have only the count of all rows
		return lists.Counted(runs, "test run")
	}
	if runs == 0 {
		return "runs at or near these sizes"
	}
	return lists.Counted(runs, "test run") + " in this row"
}

// countOwnRuns returns the check runs in a formula's domain. One without a verdict has only its group's counts.
func countOwnRuns(checked *proto.Checked) (runs, misses int) {
	checked = cmp.Or(checked, &proto.Checked{})
	if checked.Verdict == "" {
		return checked.Runs, checked.Misses
	}
	return checked.RunsInDomain, checked.MissesInDomain
}
