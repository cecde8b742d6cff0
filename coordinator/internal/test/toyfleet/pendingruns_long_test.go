//go:build long

package toyfleet

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// settleAboveRuns is settle, and fails if an answer lies below a run after any step.
func (r *Rig) settleAboveRuns() {
	r.T.Helper()
	for quiet := 0; quiet < 2; quiet++ {
		if r.Step() {
			quiet = -1
		}
		r.Must(r.FindAnswerBelowRun())
	}
}

// stepUntilRun lets the fleet work until the first GPU has made another recording.
func (r *Rig) stepUntilRun() {
	r.T.Helper()
	job := r.GPUs[0].Job
	before := len(job.recordings)
	for steps := 0; len(job.recordings) == before; steps++ {
		if steps > 20 {
			r.T.Fatal("the fleet makes no run")
		}
		r.Step()
	}
}

// holdMore makes each further recording of the first GPU hold an amount besides.
func (r *Rig) holdMore(more proto.Bytes) {
	r.GPUs[0].Job.Noise = func() proto.Bytes { return more }
}

func TestRunsCountAtOnceAndForGood(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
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

func testFormulaCoversEdit(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(LargeScript)
	r.stepUntilRun()
	if caps := r.servedCaps(); len(caps) == 0 {
		t.Fatal("there is no formula")
	}
	r.Must(r.FindAnswerBelowRun())
	ran := r.GPUs[0].Job.recordings[0].cell.SeqLen
	if a := r.QuotaOf(min(ran+1, 67)); a.Reserve < largeReserve {
		t.Errorf("beside length %d, which has run, the reserve is %s", ran, a.Reserve.InMiB())
	}
	r.settleAboveRuns()
	r.wantReserve(64, largeReserve)
}

// wantGrown fails unless the quota and the formula of some lengths cover 600 MiB more than a boundary for each.
func (r *Rig) wantGrown(boundaries map[int]proto.Bytes) {
	r.T.Helper()
	caps := r.servedCaps()
	for length, boundary := range boundaries {
		need := boundary + 600*proto.MiB
		if got := r.QuotaOf(length).AllocatorCap; got < need {
			r.T.Errorf("length %d needs %s, and its cap is %s", length, need.InMiB(), got.InMiB())
		}
		for _, c := range caps {
			if got := c.Bytes(length, 1); c.Domain.Contains(length, 1) && got < need {
				r.T.Errorf("length %d needs %s, and the formula gives %s", length, need.InMiB(), got.InMiB())
			}
		}
	}
}

// stepUntilRunsOf lets the fleet work until the first GPU has recorded some lengths.
func (r *Rig) stepUntilRunsOf(lengths ...int) {
	r.T.Helper()
	for _, length := range lengths {
		isOfLength := func(run rigRecording) bool { return run.cell.SeqLen == length }
		for !slices.ContainsFunc(r.GPUs[0].Job.recordings, isOfLength) {
			r.stepUntilRun()
		}
	}
}

func testWeightsGrowDuringCheck(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 71)
	r.Send(r.ReportAt(71, jobreport.OutOfMemory))
	r.stepUntilRun()
	r.GPUs[0].Job.recordings = nil
	r.holdMore(600 * proto.MiB)
	r.Step()
	between := map[int]proto.Bytes{66: r.QuotaOf(66).Boundary, 69: r.QuotaOf(69).Boundary}
	r.Elect()
	r.stepUntilRunsOf(64, 68, 71, 72)
	r.wantGrown(between)
	for r.lastSpotCheck().IsRunning() {
		r.Step()
	}
	r.Must(r.FindAnswerBelowRun()) // the new version does not have the reported size yet
	job := answer.Job{Question: QuestionAbout(72), Lengths: []int{64, 71, 72}}
	if a, err := r.FullAdviser().Answer(job); err == nil && a.Reserve < largeReserve {
		t.Errorf("a job with many inputs gets %s", a.Reserve.InMiB())
	}
	r.Step()
	r.Must(r.FindAnswerBelowRun())
}

func testCheckRunRisesWithCells(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.SubmitPolicy("seq_len: [64, 66], driver: installed", "checks: 1, certify: none")
	r.Settle()
	if !slices.ContainsFunc(r.takeRuns(), func(c proto.Cell) bool { return c.SeqLen == 65 }) {
		t.Fatal("length 65 has had no check run")
	}
	between := map[int]proto.Bytes{65: r.QuotaOf(65).Boundary}
	r.Install(SmallScript + "# with larger weights")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRunsOf(64, 66)
	r.wantGrown(between)
}

// newEditRig returns a fleet whose spot check of an edit has made one run, which took a little more than any later one.
func newEditRig(t *testing.T, memory *CardMemory) *Rig {
	r := newPolicyRig(t, memory, 1, threeLengths)
	r.Install(SmallScript + "# now with random crops")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRun()
	r.holdMore(0)
	return r
}

func (r *Rig) cancelSpotCheck() {
	r.T.Helper()
	_, err := r.Leader.Cancel(r.T.Context(), r.lastSpotCheck().Sweep)
	r.Must(err)
}

// wantNoCheckedCells fails if a spot check's sweep has not been cleared away.
func (r *Rig) wantNoCheckedCells() {
	r.T.Helper()
	for id, sweep := range r.Replica.View().Sweeps {
		if sweep.IsSpotCheck() {
			r.T.Errorf("the sweep %s is left", id)
		}
	}
}

func testRunOfCancelledCheck(t *testing.T, memory *CardMemory) {
	r := newEditRig(t, memory)
	r.cancelSpotCheck()
	r.settleAboveRuns()
	r.Wait(48 * time.Hour)
	r.Elect()
	r.settleAboveRuns()
	r.SubmitPolicy(threeLengths, Uncertified)
	r.settleAboveRuns()
	r.RestLong()
	r.Must(r.FindAnswerBelowRun())
	r.wantNoCheckedCells()
	r.wantFinding()
}

func testRunOfInterruptedCheck(t *testing.T, memory *CardMemory) {
	r := newEditRig(t, memory)
	r.Leave(r.GPUs[0])
	r.Wait(time.Hour)
	r.settleAboveRuns()
	if check := r.lastSpotCheck(); check.Outcome != registry.SpotCheckInterrupted {
		t.Fatalf("the spot check is %+v", check)
	}
	r.GPUs[0].Offline = false
	r.Departed = nil
	r.settleAboveRuns()
	r.RestLong()
	r.Must(r.FindAnswerBelowRun())
	r.wantNoCheckedCells()
	r.wantReserve(68, 0)
}

func testRollbackAfterCancel(t *testing.T, memory *CardMemory) {
	r := newEditRig(t, memory)
	r.cancelSpotCheck()
	r.RestLong()
	length := r.GPUs[0].Job.recordings[0].cell.SeqLen
	raised := r.QuotaOf(length).AllocatorCap
	r.Install(SmallScript)
	r.RestLong()
	r.wantNoCheckedCells()
	unedited := newPolicyRig(t, memory, 1, threeLengths).QuotaOf(length).AllocatorCap
	if got := r.QuotaOf(length).AllocatorCap; got != unedited || raised < got+600*proto.MiB {
		t.Errorf("the cap was %s, then %s, and is %s", unedited.InMiB(), raised.InMiB(), got.InMiB())
	}
}

func testReportOfMiss(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 66)
	capOf := func(length int) proto.Bytes {
		a, _ := r.FullAdviser().Recommend(QuestionAbout(length))
		return a.AllocatorCap
	}
	before := map[int]proto.Bytes{}
	for _, length := range []int{32, 65, 66, 67, 70, 73, 144} {
		before[length] = capOf(length)
	}
	r.Send(r.ReportAt(66, jobreport.OutOfMemory))
	r.RestLong()
	r.RestLong()
	rows := map[int]registry.AnswerChange{}
	for _, row := range r.Replica.View().ListReportSweeps()[0].Reported.Answers {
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

func testReportOfUnsweptBatch(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 66)
	report := r.ReportAt(66, jobreport.OutOfMemory)
	report.Question.Batch = 3
	r.Send(report)
	r.RestLong()
	all := r.rollouts()
	if len(all) != 1 {
		t.Fatalf("the rollouts are %+v", all)
	}
	rows := r.Replica.View().Sweeps[all[0].After].Reported.Answers
	for _, length := range []int{65, 66, 67} {
		now := r.QuotaOf(length).AllocatorCap
		isCurrent := func(row registry.AnswerChange) bool {
			return row.SeqLen == length && row.Batch == 1 && row.After.Cap == now
		}
		if !slices.ContainsFunc(rows, isCurrent) {
			t.Errorf("no row has the cap of length %d at batch 1: %+v", length, rows)
		}
	}
}

func testReportFollowsAnswers(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 65)
	r.Send(r.ReportAt(65, jobreport.OutOfMemory))
	r.RestLong()
	r.holdMore(proto.GiB)
	r.Send(r.ReportAt(66, jobreport.OutOfMemory))
	r.stepUntilRun()
	r.holdMore(0)
	r.RestLong()
	for _, row := range r.Replica.View().ListReportSweeps()[0].Reported.Answers {
		if row.SeqLen == 66 && row.After.Cap == r.QuotaOf(66).AllocatorCap {
			return
		}
	}
	t.Errorf("the first report does not have the cap of length 66, which is %s", r.QuotaOf(66).AllocatorCap.InMiB())
}

func testLastReportsAreStored(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	r.Leader.TakeJobReport(r.ReportAt(64, jobreport.OutOfMemory), "")
	// The rig's queue says that it is closed, which ends the term before it first looks at the reports.
	if err := r.Leader.Run(t.Context()); !errors.Is(err, queue.ErrClosed) {
		t.Fatalf("the coordinator ends with %v", err)
	}
	if stored := r.Replica.View().Suspicions; len(stored) != 1 {
		t.Errorf("the registry has %v", stored)
	}
}

func testRangeCoversRuns(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, "seq_len: [64, 66, 68, 70, 72], driver: installed")
	r.Install(LargeScript + OnlyAt(66))
	job := answer.Job{Question: QuestionAbout(72), Lengths: []int{64, 66, 72}}
	r.stepUntilRunsOf(66)
	for range 3 { // the spot check has the run at first, and then the new version
		if a, err := r.FullAdviser().Answer(job); err != nil || a.Reserve < largeReserve {
			t.Fatalf("the reserve is %s (%v)", a.Reserve.InMiB(), err)
		}
		r.Step()
		r.Step()
	}
}

// remeasure submits one length with --remeasure, and with --again if asked to.
func (r *Rig) remeasure(again bool) {
	r.T.Helper()
	const text = "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}"
	request := coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true, Again: again}
	request.Source = fmt.Sprintf(text, Uncertified, oneLength)
	_, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
}

const oneLength = "seq_len: 64, driver: installed"

func testRemeasureKeepsRuns(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	before := r.QuotaOf(64).Boundary
	r.Install(SmallScript + "# now with random crops")
	r.holdMore(600 * proto.MiB)
	r.stepUntilRun()
	r.holdMore(0)
	r.RestLong()
	for range 2 {
		r.remeasure(false)
		r.settleAboveRuns()
	}
	r.remeasure(true)
	r.Settle()
	if got := r.QuotaOf(64).Boundary; got != before {
		t.Errorf("with --again the boundary is %s, want %s", got.InMiB(), before.InMiB())
	}
}

func testRemeasureFollowsJob(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, oneLength)
	light := r.QuotaOf(64).Boundary
	measure := func(isHeavy, again bool) proto.Bytes {
		r.GPUs[0].Job.Heavy = isHeavy
		r.remeasure(again)
		r.Settle()
		return r.QuotaOf(64).Boundary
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
