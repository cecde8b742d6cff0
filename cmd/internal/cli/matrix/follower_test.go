package matrix

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/proto"
)

// countedSweep counts how often its whole report is read.
type countedSweep struct {
	report proto.Report
	reads  int
}

func (s *countedSweep) Progress(context.Context, proto.MatrixID) (p api.SweepProgress, err error) {
	p.State, p.Counts, p.AppliedIndex = s.report.State, s.report.Counts, s.report.AppliedIndex
	return p, nil
}

func (s *countedSweep) Sweep(context.Context, proto.MatrixID) (proto.Report, error) {
	s.reads++
	return s.report, nil
}

// 10,000 cells settle in 500 looks, and are looked at ten times more.
func TestWaitingReadsFewReports(t *testing.T) {
	for name, c := range map[string]struct {
		watch bool
		reads int
	}{"wait": {reads: 1}, "watch": {watch: true, reads: 3}} {
		s := &countedSweep{report: proto.Report{State: "running", Counts: proto.Counts{Total: 10_000},
			Cells: make([]proto.CellReport, 1)}}
		f, now := follower{client: s, cells: c.watch}, time.Now()
		for look := 1; look <= 510; look++ {
			s.report.AppliedIndex, s.report.Counts.Certified = uint64(min(look, 500)), 20*min(look, 500)
			if look == 500 {
				s.report.State = "settled"
			}
			now = now.Add(followEvery)
			r, err := f.look(t.Context(), now)
			if err != nil || r.Counts != s.report.Counts || r.State != s.report.State || (look >= 500 || c.watch) && len(r.Cells) == 0 {
				t.Fatalf("%s, look %d: %+v, %v", name, look, r, err)
			}
		}
		if s.reads != c.reads {
			t.Errorf("%s: %d whole reports, want %d", name, s.reads, c.reads)
		}
	}
}

func TestAPanicEndsTheWaitWithAnErrorThatNamesTheTask(t *testing.T) {
	progress := api.SweepProgress{Waits: []proto.Wait{recovery.Panic{Work: recovery.Fit, Message: "no owner"}.Wait()}}
	progress.Matrix.ID = "team-b"
	progress.State = "running"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(progress)
	}))
	defer server.Close()
	client, err := api.NewClient(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	_, err = awaitSettled(t.Context(), client, "team-b", newProgress(io.Discard))
	const want = `team-b, because the background task "fit" has panicked: no owner`
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
