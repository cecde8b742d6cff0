package web

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestReplayEndsAtTheMemoryLimit(t *testing.T) {
	s := newRunCache(8 << 20)
	inUse := &run{Digest: "in use"}
	s.add(inUse)
	s.add(&run{Digest: "other"})
	runtime.GC()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := s.replay(ctx, true, inUse, func(ctx context.Context) error {
		held := make([]byte, 128<<20)
		<-ctx.Done()
		runtime.KeepAlive(held)
		return ctx.Err()
	})
	if open, _ := s.runs.Load().Size(); !errors.Is(err, errTooLarge) || open != 1 {
		t.Errorf("%v, with %d runs open", err, open)
	}
}

func TestSmallRunsPassALargeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLanes(1, 1)
		_, first := l.enter(t.Context(), true)
		_, second := l.enter(t.Context(), true)
		_, small := l.enter(t.Context(), false)
		if first != nil || !errors.Is(second, errBusy) || small != nil {
			t.Error(first, second, small)
		}
	})
}

func TestASmallRunWaitsForASlowOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLanes(1, 1)
		leave, err := l.enter(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(replayWithin, leave)

		if _, err := l.enter(t.Context(), false); err != nil {
			t.Errorf("behind a replay that took all of its time: %v", err)
		}
		if _, err := l.enter(t.Context(), false); !errors.Is(err, errBusy) {
			t.Errorf("behind one that never ends: %v", err)
		}
	})
}
