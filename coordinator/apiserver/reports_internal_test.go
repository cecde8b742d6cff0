package apiserver

import (
	"testing"
	"time"
)

func TestEachTokenHasItsOwnRateOfReports(t *testing.T) {
	var limits reportLimits
	start := time.Unix(0, 0)
	countAllowed := func(token string, now time.Time) (allowed int) {
		for range 2 * reportBurst {
			if limits.allow(token, now) {
				allowed++
			}
		}
		return allowed
	}
	later := start.Add(time.Second)
	got := [3]int{countAllowed("flood", start), countAllowed("other", start), countAllowed("flood", later)}
	if want := [3]int{reportBurst, reportBurst, reportsPerSecond}; got != want {
		t.Errorf("allowed %v, want %v", got, want)
	}
}
