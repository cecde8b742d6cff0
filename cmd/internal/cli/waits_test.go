package cli

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWaitText(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	w := proto.Wait{Message: "2 cells wait", Detail: "it is full", Advice: "make room"}
	for _, c := range []struct {
		since time.Time
		want  string
	}{
		{time.Time{}, "2 cells wait: it is full; make room"},
		{now.Add(-3 * time.Minute), "2 cells wait, for 3 min: it is full; make room"},
		{now.Add(time.Hour), "2 cells wait, for 1 s: it is full; make room"}, // a clock that is behind
	} {
		w.Since = c.since
		if got := WaitText(w, now, false); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
