package cluster

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func TestAMemberThatNeverHeardFromALeaderHasNoAge(t *testing.T) {
	for age, want := range map[time.Duration]string{0: "0s", 11163 * time.Millisecond: "11.163s", math.MaxInt64: ""} {
		if got := describeAge(age.Seconds()); got != want {
			t.Errorf("the age %d is shown as %q, want %q", age, got, want)
		}
	}
}

func TestARestoreSaysHowOldItsBackupIs(t *testing.T) {
	taken := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	got := describeBackupAge(taken, taken.Add(7*24*time.Hour))
	for _, want := range []string{"7 days old", "2027-01-01 12:00 UTC", "Changes since then are unknown"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestAnEmptyFleetIsNotCalledFine(t *testing.T) {
	var out strings.Builder
	writeFindings(&out, api.Health{Empty: true}, false)
	if got := out.String(); strings.Contains(got, "nothing needs attention") || !strings.Contains(got, "restore") {
		t.Error(got)
	}
}
