// Package backoff says how long to wait after a failure: twice as long after each
// one in a row, up to a limit. It is the one place where that is decided, and it
// reads no clock: whoever uses it waits by a timer of its own, or asks Ready with
// the time that it knows. Start reading at Backoff.
package backoff

import "time"

// Backoff holds the pause between failures in a row. It belongs to one goroutine.
// A copy goes on by itself from where the original stood.
type Backoff struct {
	// First is the pause after the first failure, Longest the most that any
	// lasts. Both may be changed at any time; without Longest no pause is made.
	First, Longest time.Duration

	pause time.Duration // after the last failure; 0 after a success
	retry time.Time     // when Fail's pause is over
}

// Next counts a failure and returns how long to wait before the next try.
func (b *Backoff) Next() time.Duration {
	if b.pause > b.Longest/2 {
		b.pause = b.Longest
	} else {
		b.pause = min(max(2*b.pause, b.First), b.Longest)
	}
	return b.pause
}

// Fail counts a failure at now, for those who do not wait but ask Ready later.
func (b *Backoff) Fail(now time.Time) { b.retry = now.Add(b.Next()) }

// Ready reports whether the pause after the last Fail is over.
func (b *Backoff) Ready(now time.Time) bool { return !now.Before(b.retry) }

// Failing reports whether there was a failure since the last Reset.
func (b *Backoff) Failing() bool { return b.pause > 0 }

// Reset is called after a success: the next failure is a first one.
func (b *Backoff) Reset() { b.pause, b.retry = 0, time.Time{} }
