//go:build long

package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// settleAboveRuns is settle, and fails if an answer lies below a run after any step.
func (r *rig) settleAboveRuns() {
	r.t.Helper()
	for quiet := 0; quiet < 2; quiet++ {
		if r.step() {
			quiet = -1
		}
		r.must(r.findAnswerBelowRun())
	}
}

// stepUntilRun lets the fleet work until the first GPU has made another recording.
func (r *rig) stepUntilRun() {
	r.t.Helper()
	job := r.gpus[0].job
	before := len(job.recordings)
	for steps := 0; len(job.recordings) == before; steps++ {
		if steps > 20 {
			r.t.Fatal("the fleet makes no run")
		}
		r.step()
	}
}

// holdMore makes each further recording of the first GPU hold an amount besides.
func (r *rig) holdMore(more proto.Bytes) {
	r.gpus[0].job.noise = func() proto.Bytes { return more }
}

func TestRunsCountAtOnceAndForGood(t *testing.T) {
	t.Parallel()
	memory := newCardMemory()
	for name, test := range map[string]func(*testing.T, *cardMemory){
		"the formula covers an edit's runs at every step":   testFormulaCoversEdit,
		"answers cover weights that grow during a check":    testWeightsGrowDuringCheck,
		"the size of a check run rises with its neighbours": testCheckRunRisesWithCells,
		"a cancelled check hands its run to a new version":  testRunOfCancelledCheck,
		"an interrupted check hands its run to the old one": testRunOfInterruptedCheck,
		"a rollback ends what a cancelled check has raised": testRollbackAfterCancel,
		"a miss's report has every size that has moved":     testReportOfMiss,
		"a miss at an unswept batch size has a report":      testReportOfUnsweptBatch,
		"a miss's report follows a further miss":            testReportFollowsAnswers,
		"a leader that stops stores its last reports":       testLastReportsAreStored,
		"a job with many inputs covers the runs of each":    testRangeCoversRuns,
		"measuring again keeps the runs of a varying job":   testRemeasureKeepsRuns,
		"measuring again follows a job that does not vary":  testRemeasureFollowsJob,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testFormulaCoversEdit(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(largeScript)
	r.stepUntilRun()
	if caps := r.servedCaps(); len(caps) == 0 {
		t.Fatal("there is no formula")
	}
	r.must(r.findAnswerBelowRun())
	ran := r.gpus[0].job.recordings[0].cell.SeqLen
	if a := r.quotaOf(min(ran+1, 67)); a.Card < largeReserve {
		t.Errorf("beside length %d, which has run, the reserve is %s", ran, a.Card.InMiB())
	}
	r.settleAboveRuns()
	r.wantReserve(64, largeReserve)
}

// wantGrown fails unless the quota and the formula of some lengths cover 600 MiB more than a boundary for each.
func (r *rig) wantGrown(boundaries map[int]proto.Bytes) {
	r.t.Helper()
	caps := r.servedCaps()
	for length, boundary := range boundaries {
		need := boundary + 600*proto.MiB
		if got := r.quotaOf(length).AllocatorCap; got < need {
			r.t.Errorf("length %d needs %s, and its cap is %s", length, need.InMiB(), got.InMiB())
		}
		for _, c := range caps {
			if got := c.Bytes(length, 1); c.Domain.Contains(length, 1) && got < need {
				r.t.Errorf("length %d needs %s, and the formula gives %s", length, need.InMiB(), got.InMiB())
			}
		}
	}
}

// stepUntilRunsOf lets the fleet work until the first GPU has recorded some lengths.
func (r *rig) stepUntilRunsOf(lengths ...int) {
	r.t.Helper()
	for _, length := range lengths {
		isOfLength := func(run rigRecording) bool { return run.cell.SeqLen == length }
		for !slices.ContainsFunc(r.gpus[0].job.recordings, isOfLength) {
			r.stepUntilRun()
		}
	}
}

func testWeightsGrowDuringCheck(t *testing.T, memory *cardMemory) {
	r := newMissRig(t, memory, 71)
	r.send(r.reportAt(71, jobreport.OutOfMemory))
	r.stepUntilRun()
	r.gpus[0].job.recordings = nil
	r.holdMore(600 * proto.MiB)
	r.step()
	between := map[int]proto.Bytes{66: r.quotaOf(66).Survive, 69: r.quotaOf(69).Survive}
	r.elect()
	r.stepUntilRunsOf(64, 68, 71, 72)
	r.wantGrown(between)
	for r.lastSpotCheck().IsRunning() {
		r.step()
	}
	r.must(r.findAnswerBelowRun()) // the new version does not have the reported size yet
	job := quota.Job{Question: questionAbout(72), Lengths: []int{64, 71, 72}}
	if a, err := r.fullAdviser().Answer(job); err == nil && a.Card < largeReserve {
		t.Errorf("a job with many inputs gets %s", a.Card.InMiB())
	}
	r.step()
	r.must(r.findAnswerBelowRun())
}

func testCheckRunRisesWithCells(t *testing.T, memory *cardMemory) {
	r := newRig(t, memory, sameDriver(1)...)
	r.install(smallScript)
	r.submitPolicy("seq_len: [64, 66], driver: installed", "checks: 1, certify: none")
	r.settle()
	if !slices.ContainsFunc(r.takeRuns(), func(c proto.Cell) bool { return c.SeqLen == 65 }) {
		t.Fatal("length 65 has had no check run")
	}
	between := map[int]proto.Bytes{65: r.quotaOf(65).Survive}
	r.install(smallScript + "# with larger weights")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRunsOf(64, 66)
	r.wantGrown(between)
}

// newEditRig returns a fleet whose spot check of an edit has made one run, which took a little more than any later one.
func newEditRig(t *testing.T, memory *cardMemory) *rig {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.install(smallScript + "# now with random crops")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRun()
	r.holdMore(0)
	return r
}

func (r *rig) cancelSpotCheck() {
	r.t.Helper()
	_, err := r.c.Cancel(r.t.Context(), r.lastSpotCheck().Sweep)
	r.must(err)
}

// wantNoCheckedCells fails if a spot check's sweep has not been cleared away.
func (r *rig) wantNoCheckedCells() {
	r.t.Helper()
	for id, sweep := range r.replica.View().Sweeps {
		if sweep.IsSpotCheck() {
			r.t.Errorf("the sweep %s is left", id)
		}
	}
}

func testRunOfCancelledCheck(t *testing.T, memory *cardMemory) {
	r := newEditRig(t, memory)
	r.cancelSpotCheck()
	r.settleAboveRuns()
	r.wait(48 * time.Hour)
	r.elect()
	r.settleAboveRuns()
	r.submitPolicy(threeLengths, uncertified)
	r.settleAboveRuns()
	r.restLong()
	r.must(r.findAnswerBelowRun())
	r.wantNoCheckedCells()
	r.wantFinding()
}

func testRunOfInterruptedCheck(t *testing.T, memory *cardMemory) {
	r := newEditRig(t, memory)
	r.leave(r.gpus[0])
	r.wait(time.Hour)
	r.settleAboveRuns()
	if check := r.lastSpotCheck(); check.Outcome != registry.SpotCheckInterrupted {
		t.Fatalf("the spot check is %+v", check)
	}
	r.gpus[0].offline = false
	r.signedOff = nil
	r.settleAboveRuns()
	r.restLong()
	r.must(r.findAnswerBelowRun())
	r.wantNoCheckedCells()
	r.wantReserve(68, 0)
}

func testRollbackAfterCancel(t *testing.T, memory *cardMemory) {
	r := newEditRig(t, memory)
	r.cancelSpotCheck()
	r.restLong()
	length := r.gpus[0].job.recordings[0].cell.SeqLen
	raised := r.quotaOf(length).AllocatorCap
	r.install(smallScript)
	r.restLong()
	r.wantNoCheckedCells()
	unedited := newPolicyRig(t, memory, 1, threeLengths).quotaOf(length).AllocatorCap
	if got := r.quotaOf(length).AllocatorCap; got != unedited || raised < got+600*proto.MiB {
		t.Errorf("the cap was %s, then %s, and is %s", unedited.InMiB(), raised.InMiB(), got.InMiB())
	}
}

func testReportOfMiss(t *testing.T, memory *cardMemory) {
	r := newMissRig(t, memory, 66)
	capOf := func(length int) proto.Bytes {
		a, _ := r.fullAdviser().Recommend(questionAbout(length))
		return a.AllocatorCap
	}
	before := map[int]proto.Bytes{}
	for _, length := range []int{32, 65, 66, 67, 70, 73, 144} {
		before[length] = capOf(length)
	}
	r.send(r.reportAt(66, jobreport.OutOfMemory))
	r.restLong()
	r.restLong()
	rows := map[int]registry.AnswerChange{}
	for _, row := range r.replica.View().ListReportSweeps()[0].Reported.Answers {
		if row.Batch == 1 {
			rows[row.SeqLen] = row
		}
	}
	for length, old := range before {
		if row := rows[length]; row.Before.Cap != old || (old > 0 && row.After.Cap != capOf(length)) {
			t.Errorf("length %d went from %s to %s, and its row is %+v", length, old, capOf(length), row)
		}
	}
	if before[32] == 0 || capOf(67) == before[67] {
		t.Errorf("length 32 had no answer, or length 67 has not moved: %v", before)
	}
}

func testReportOfUnsweptBatch(t *testing.T, memory *cardMemory) {
	r := newMissRig(t, memory, 66)
	report := r.reportAt(66, jobreport.OutOfMemory)
	report.Question.Batch = 3
	r.send(report)
	r.restLong()
	all := r.rollouts()
	if len(all) != 1 {
		t.Fatalf("the rollouts are %+v", all)
	}
	rows := r.replica.View().Sweeps[all[0].After].Reported.Answers
	for _, length := range []int{65, 66, 67} {
		now := r.quotaOf(length).AllocatorCap
		isCurrent := func(row registry.AnswerChange) bool {
			return row.SeqLen == length && row.Batch == 1 && row.After.Cap == now
		}
		if !slices.ContainsFunc(rows, isCurrent) {
			t.Errorf("no row has the cap of length %d at batch 1: %+v", length, rows)
		}
	}
}

func testReportFollowsAnswers(t *testing.T, memory *cardMemory) {
	r := newMissRig(t, memory, 65)
	r.send(r.reportAt(65, jobreport.OutOfMemory))
	r.restLong()
	r.holdMore(proto.GiB)
	r.send(r.reportAt(66, jobreport.OutOfMemory))
	r.stepUntilRun()
	r.holdMore(0)
	r.restLong()
	for _, row := range r.replica.View().ListReportSweeps()[0].Reported.Answers {
		if row.SeqLen == 66 && row.After.Cap == r.quotaOf(66).AllocatorCap {
			return
		}
	}
	t.Errorf("the first report does not have the cap of length 66, which is %s", r.quotaOf(66).AllocatorCap.InMiB())
}

func testLastReportsAreStored(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	r.c.TakeJobReport(r.reportAt(64, jobreport.OutOfMemory), "")
	// The rig's queue says that it is closed, which ends the term before it first looks at the reports.
	if err := r.c.Run(t.Context()); !errors.Is(err, queue.ErrClosed) {
		t.Fatalf("the coordinator ends with %v", err)
	}
	if stored := r.replica.View().Suspicions; len(stored) != 1 {
		t.Errorf("the registry has %v", stored)
	}
}

func testRangeCoversRuns(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, "seq_len: [64, 66, 68, 70, 72], driver: installed")
	r.install(largeScript + onlyAt(66))
	job := quota.Job{Question: questionAbout(72), Lengths: []int{64, 66, 72}}
	r.stepUntilRunsOf(66)
	for range 3 { // the spot check has the run at first, and then the new version
		if a, err := r.fullAdviser().Answer(job); err != nil || a.Card < largeReserve {
			t.Fatalf("the reserve is %s (%v)", a.Card.InMiB(), err)
		}
		r.step()
		r.step()
	}
}

// remeasure submits one length with --remeasure, and with --again if asked to.
func (r *rig) remeasure(again bool) {
	r.t.Helper()
	const text = "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}"
	request := SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true, Again: again}
	request.Source = fmt.Sprintf(text, uncertified, oneLength)
	_, err := r.c.Submit(r.t.Context(), request)
	r.must(err)
}

const oneLength = "seq_len: 64, driver: installed"

func testRemeasureKeepsRuns(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	before := r.quotaOf(64).Survive
	r.install(smallScript + "# now with random crops")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRun()
	r.holdMore(0)
	r.restLong()
	for range 2 {
		r.remeasure(false)
		r.settleAboveRuns()
	}
	r.remeasure(true)
	r.settle()
	if got := r.quotaOf(64).Survive; got != before {
		t.Errorf("with --again the boundary is %s, want %s", got.InMiB(), before.InMiB())
	}
}

func testRemeasureFollowsJob(t *testing.T, memory *cardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	light := r.quotaOf(64).Survive
	measure := func(isHeavy, again bool) proto.Bytes {
		r.gpus[0].job.heavy = isHeavy
		r.remeasure(again)
		r.settle()
		return r.quotaOf(64).Survive
	}
	heavy := measure(true, false)
	if got := measure(false, false); got < heavy || heavy <= light {
		t.Errorf("a job that went up and down again may vary, but went from %s to %s", heavy.InMiB(), got.InMiB())
	}
	measure(true, true)
	if got := measure(false, false); got != light {
		t.Errorf("a job that only went down has the boundary %s, want %s", got.InMiB(), light.InMiB())
	}
}
