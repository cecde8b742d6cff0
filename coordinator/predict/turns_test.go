package predict

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// addRecordedSweep adds a sweep and makes its recordings, but replays none.
func (f *simFleet) addRecordedSweep(id proto.MatrixID, lengths ...int) {
	var cells []proto.Cell
	for _, length := range lengths {
		cells = append(cells, proto.Cell{Workload: proto.Workload{Name: "my:job"}, GPU: sim.GPU, Driver: sim.Driver,
			SeqLen: length, Batch: 2, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep})
	}
	add := registry.AddSweep{ID: id, Origin: proto.OriginSimulated, Cells: cells, Search: checks(0)}
	f.apply(registry.Command{AddSweep: &add})
	issue := registry.Issue{Seen: f.replica.Index, Requests: f.planner.Next(f.replica.View()).Issue}
	for _, task := range f.apply(registry.Command{Issue: &issue}).Issued {
		f.run(task)
	}
}

func TestASweepDoesNotWaitForTheJobsOfAnother(t *testing.T) {
	f := fleetOf(t, func(int, int) int { return 30 })
	var jobs []func()
	term := f.predict.Begin(func(work func()) { jobs = append(jobs, work) })
	f.addRecordedSweep("large", 64, 96, 128, 160, 192)
	term.Start(t.Context(), f.planner.Plan(f.replica.View()))
	ofLarge := len(jobs) // these never end

	f.addRecordedSweep("small", 200)
	term.Start(t.Context(), f.planner.Plan(f.replica.View()))
	backlogs := f.predict.Backlogs()
	if backlogs["large"].Replays != 5 || backlogs["small"].Replays != 1 || backlogs["small"].OtherSweeps != 1 {
		t.Errorf("the backlogs are %+v", backlogs)
	}
	for _, work := range jobs[ofLarge:] {
		work()
	}
	for _, rec := range f.replica.View().Records.All() {
		predicted := rec.Prediction != nil
		if predicted != (rec.Cell.SeqLen == 200) {
			t.Errorf("length %d has a prediction: %t", rec.Cell.SeqLen, predicted)
		}
	}
	term.End()
	if len(f.predict.Backlogs()) > 0 {
		t.Error("a coordinator that no longer leads has a backlog")
	}
}

func TestTheBacklogFollowsASweepToItsEnd(t *testing.T) {
	f := fleetOf(t, func(int, int) int { return 30 })
	f.addRecordedSweep("s", 64, 96, 128)
	sawFit := false
	for !f.settled() {
		f.round()
		queues, total := f.planner.Plan(f.replica.View()).BySweep()
		if len(queues) != 1 || queues[0].Due != total || queues[0].Ahead.Fits != 1 {
			t.Fatalf("the queues are %+v, with %+v in all", queues, total)
		}
		sawFit = total.Fits == 1
	}
	if !sawFit {
		t.Fatal("no fit is due at the end")
	}
	term := f.predict.Begin(func(work func()) { work() })
	for range 3 { // the memory model, the fit, and a look
		term.Start(t.Context(), f.planner.Plan(f.replica.View()))
		term.done.callAll()
	}
	if len(f.predict.Backlogs()) > 0 {
		t.Errorf("%+v is left", f.predict.Backlogs())
	}
}

func TestTheEstimateCountsReplaysModelsAndFits(t *testing.T) {
	c := &sweepCost{}
	expect := func(ahead proto.Backlog, wantReplays, wantFits float64) {
		t.Helper()
		replays, fits := c.estimate(ahead, 2)
		if replays != wantReplays || fits != wantFits {
			t.Errorf("%+v takes %v and %v seconds, want %v and %v", ahead, replays, fits, wantReplays, wantFits)
		}
	}
	expect(proto.Backlog{Replays: 100, Fits: 1}, 0, 0)
	c.replays = cost{jobs: 4, total: 12 * time.Second}
	c.builds = cost{jobs: 1, total: 7 * time.Second}
	expect(proto.Backlog{Replays: 100, MemoryModels: 1, Fits: 1}, 157, 30)
	c.fits.longest = 100 * time.Second
	c.fits.unfinished.Store(int64(40 * time.Second))
	expect(proto.Backlog{Fits: 2}, 0, 80)
	c.fits.unfinished.Store(int64(400 * time.Second))
	expect(proto.Backlog{Fits: 2}, 0, 0)
}

func TestTheEstimateOfAFitFallsDuringALongSearchAndThenEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &sweepCost{replays: cost{jobs: 1, total: 3 * time.Second}}
		done := newBench(t).predictor().Begin(nil).newTurn("s", 0, &c.fits).wait(t.Context())
		defer done()
		for _, want := range []float64{60, 35, 10, 0, 0} {
			if _, left := c.estimate(proto.Backlog{Fits: 1}, 1); left != want {
				t.Errorf("%v seconds are left, want %v", left, want)
			}
			<-time.After(25 * time.Second)
		}
	})
}

func TestAReplayThatOutlastsTheOthersRaisesTheEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cost{jobs: 10, total: 10 * time.Second}
		slow := newBench(t).predictor().Begin(nil).newTurn("s", 0, c)
		done := slow.wait(t.Context())
		<-time.After(80 * time.Second)
		during := c.secondsFor(1, 2)
		done()
		slow.finish()
		after := c.secondsFor(11, 1)
		if during != 80 || int(after+0.5) != 90 {
			t.Errorf("%v seconds are left while it runs, and %v for eleven more", during, after)
		}
	})
}
