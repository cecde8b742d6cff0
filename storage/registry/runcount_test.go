package registry

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// The sweep is shaped like esmfold-gpu.yaml on an H200: 14 cells, 10 of them recorded.
// Its first cell settled after 122 of 192 seconds.
func TestTimeLeftFollowsRuns(t *testing.T) {
	sweep := &Sweep{ID: "s", Submission: Submission{Index: 1, Submitted: time.Unix(1000, 0)}}
	view := View{Sweeps: map[proto.MatrixID]*Sweep{"s": sweep}}
	run := func(kind proto.TaskKind) Run {
		return Run{Kind: kind, Outcome: proto.OutcomePass, Index: 2, Seconds: 4.5, Agent: "a"}
	}
	for i := range 14 {
		r := &Record{Key: Key{Cell: proto.CellID(fmt.Sprint(i))}, Sweeps: []proto.MatrixID{"s"}, Runs: []Run{run(proto.TaskProbe)}}
		if i < 10 {
			r.Runs = append(r.Runs, run(proto.TaskRecord))
		}
		sweep.Cells, view.Records = append(sweep.Cells, r.Key.Cell), view.Records.With(r)
	}
	var tally Tally
	tally.Runs(view, sweep, sweep.Submitted)
	first := *view.Records.Get(Key{Cell: "0"})
	first.Runs = append(first.Runs, run(proto.TaskProbe))
	first.Settled = &Settlement{State: proto.CellCertified, Index: 3}
	view.Records = view.Records.With(&first)
	if p := tally.Runs(view, sweep, sweep.Submitted.Add(122*time.Second)); p.Done != 25 || p.Left != 13 || p.SecondsLeft < 60 || p.SecondsLeft > 80 {
		t.Errorf("70 seconds were left: %+v", p)
	}
	if p := tally.Runs(view, sweep, sweep.Submitted.Add(24*time.Hour)); p.SecondsLeft > 140 {
		t.Errorf("after a day without agents: %+v", p)
	}
}

func TestRunsLeftIncludeTheEdgesOfFailBands(t *testing.T) {
	withBands := func(count int) *proto.Prediction {
		return &proto.Prediction{Boundary: proto.Boundary{FailBands: make([]proto.Band, count)}}
	}
	for prediction, want := range map[*proto.Prediction]int{nil: 6, withBands(0): 2, withBands(2): 10} {
		r := &Record{Search: proto.Search{Certify: proto.CertifyAll}, Prediction: prediction}
		if got := percentOfRunsLeft(r) / 100; got != want {
			t.Errorf("with the prediction %+v, %d runs are left, want %d", prediction, got, want)
		}
	}
}
