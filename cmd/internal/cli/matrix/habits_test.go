package matrix

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheStatusNamesHabitsOnceWithOrWithoutQuotas(t *testing.T) {
	habits := proto.Habits{
		Leftovers: []string{"last.pt"},
		Withheld:  []proto.WithheldVariable{{Name: "DTYPE"}, {Name: "HUB_TOKEN", Private: true, Credential: true}},
	}
	failed := newSweptFleet()
	clear(failed.quotas.byCell)
	answered := newSweptFleet()
	answered.addDriver("2", [2]proto.Bytes{1, 2},
		wording.ChangedByOutput(proto.Workload{}, habits),
		wording.WithheldVariables(proto.Workload{}, habits.Withheld[:1])[0])
	for _, f := range []*sweptFleet{failed, answered} {
		f.report.Habits = habits
		f.check(t, "Warning: the job is changed", "last.pt", "{scratch}",
			"Warning: the job looks up the variable DTYPE", "axes.env", "workload.ignore_env")
	}
	failed.check(t, "Note: the job looks up the credential HUB_TOKEN", "file")
}

func TestTheStatusQuotesEachErrorOfTheTestRunsOnce(t *testing.T) {
	f := newSweptFleet()
	f.report.CrashedChecks = []proto.CrashedCheck{
		{SeqLen: 129, Batch: 1, Why: "129 is odd"},
		{SeqLen: 200, Batch: 1, Why: "no such bucket"},
		{SeqLen: 255, Batch: 2, Why: "255 is odd"},
	}
	f.check(t, "2 test runs crashed (lengths 129 (batch 1), 255 (batch 2)): 129 is odd",
		"1 test run crashed (length 200 at batch 1): no such bucket", "accepts only some sizes")
}

func TestAJobThatItsOutputChangesHasNoJumpsToShow(t *testing.T) {
	r := proto.Report{Jumps: []proto.Jump{{SeqLen: proto.Range{128, 256}}}}
	r.Habits.Leftovers = []string{"last.pt"}
	if lines := describeJumps(r); len(lines) > 0 {
		t.Errorf("it says %q", lines)
	}
}

func TestAnUpperBoundIsNotShownAboveItsCap(t *testing.T) {
	f := newSweptFleet()
	f.report.Cells[0].AtMost = true
	f.report.Cells[0].Boundary.Boundary = 1024 * proto.MiB
	f.check(t, "128 1 at most 128 MiB 130 MiB")
}
