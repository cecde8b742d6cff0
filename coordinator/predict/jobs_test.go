package predict

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestTermLeavesItsJobs: a term ends although its jobs cannot be broken off, and
// says so; those of the next one do not take their room before they have ended.
//
// Fault: leadership, or the process, while a recording is read that takes half a minute. Then: the
// term ends after five seconds at most; what is left behind commits nothing, and keeps its room.
func TestTermLeavesItsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		p := b.predictor()
		release := make(chan struct{})
		hang := func() error { <-release; return nil }
		ignore := func(error) {}
		term := p.Begin(nil)
		inTurn := func(work func() error) func() error {
			return func() error { return term.newTurn("s", 0, &cost{}).run(t.Context(), work) }
		}
		term.builds.start("s", registry.FamilyKey{Family: "a"}, inTurn(hang), ignore)
		began := time.Now() // the bubble's
		if term.End(); time.Since(began) != endTimeout || !strings.Contains(b.log.String(), "still being read") {
			t.Errorf("ended after %v: %s", time.Since(began), b.log.String())
		}
		next := p.Begin(nil)
		var ran atomic.Bool
		next.replays.start("s", registry.Key{Cell: "a"}, inTurn(func() error { ran.Store(true); return nil }), ignore)
		if synctest.Wait(); ran.Load() {
			t.Error("a job began beside those that were left behind")
		}
		close(release)
		began = time.Now()
		if next.End(); time.Since(began) != 0 || !ran.Load() {
			t.Errorf("ended after %v, the job ran: %v", time.Since(began), ran.Load())
		}
	})
}

// TestFailuresBackOff: what fails is tried again at the next audit, and less and less
// often as it goes on; once it has not failed, it is as at first.
func TestFailuresBackOff(t *testing.T) {
	done := newEndings()
	j := newJobs[string](1, done)
	try := func(err error) bool {
		began := j.start("s", "a", func() error { return err }, func(got error) {
			if got != err {
				t.Errorf("ended with %v, not %v", got, err)
			}
		})
		if began {
			(<-done.ready)()
		}
		return began
	}
	down := errors.New("the store is full")
	var at []int
	for audit := range 42 {
		j.audited()
		if try(down) {
			at = append(at, audit)
		}
		if try(down) {
			t.Fatalf("tried twice within audit %d", audit)
		}
	}
	if want := []int{0, 1, 3, 7, 15, 27, 39}; !slices.Equal(at, want) {
		t.Errorf("tried at audits %v, want %v", at, want)
	}
	for range longestBackoff {
		j.audited()
	}
	if !try(nil) || !try(down) || try(down) {
		t.Error("what has not failed is left alone, or what has failed is not")
	}
	if j.audited(); !try(down) {
		t.Error("after a success the first failure is not tried again at the next audit")
	}
	j.wg.Wait()
}
