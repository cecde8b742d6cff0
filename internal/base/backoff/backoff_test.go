package backoff_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
)

func next(b *backoff.Backoff, n int) (pauses []time.Duration) {
	for range n {
		pauses = append(pauses, b.Next())
	}
	return pauses
}

func TestPausesDoubleUpToTheLongest(t *testing.T) {
	for _, c := range []struct {
		first, longest time.Duration
		want           []time.Duration
	}{
		{1, 8, []time.Duration{1, 2, 4, 8, 8}},
		{3, 10, []time.Duration{3, 6, 10, 10}},
		{5, 2, []time.Duration{2, 2}},
		{0, 8, []time.Duration{0, 0}},
		{5, 0, []time.Duration{0, 0}},
		{math.MaxInt64/2 - 1, math.MaxInt64, []time.Duration{math.MaxInt64/2 - 1, math.MaxInt64 - 3, math.MaxInt64, math.MaxInt64}},
	} {
		t.Run(fmt.Sprint(c.first, c.longest), func(t *testing.T) {
			b := backoff.Backoff{First: c.first, Longest: c.longest}
			if got := next(&b, len(c.want)); !slices.Equal(got, c.want) {
				t.Errorf("pauses %v, want %v", got, c.want)
			}
		})
	}
}

func TestResetBeginsAgain(t *testing.T) {
	b := backoff.Backoff{First: time.Second, Longest: time.Minute}
	if b.Failing() {
		t.Error("it fails before the first failure")
	}
	next(&b, 5)
	if !b.Failing() {
		t.Error("it does not fail after five failures")
	}
	b.Reset()
	if got := b.Next(); got != time.Second {
		t.Errorf("the pause after a success and a failure is %v", got)
	}
}

// A limit that sinks counts from the next failure on.
func TestLongestMayChange(t *testing.T) {
	b := backoff.Backoff{First: 1, Longest: 100}
	next(&b, 7)
	b.Longest = 10
	if got := b.Next(); got != 10 {
		t.Errorf("the pause is %d under a limit of 10", got)
	}
}

func TestReady(t *testing.T) {
	now := time.Unix(1000, 0)
	b := backoff.Backoff{First: time.Second, Longest: time.Minute}
	if !b.Ready(now) {
		t.Error("not ready before any failure")
	}
	b.Fail(now)
	b.Fail(now)
	if b.Ready(now.Add(2*time.Second-1)) || !b.Ready(now.Add(2*time.Second)) {
		t.Error("the second pause is not two seconds")
	}
	b.Reset()
	if !b.Ready(now) {
		t.Error("not ready after a success")
	}
}
