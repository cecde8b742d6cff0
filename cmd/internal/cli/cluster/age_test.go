package cluster

import (
	"math"
	"testing"
	"time"
)

func TestAMemberThatNeverHeardFromALeaderHasNoAge(t *testing.T) {
	for age, want := range map[time.Duration]string{0: "0s", 11163 * time.Millisecond: "11.163s", math.MaxInt64: ""} {
		if got := describeAge(age.Seconds()); got != want {
			t.Errorf("the age %d is shown as %q, want %q", age, got, want)
		}
	}
}
