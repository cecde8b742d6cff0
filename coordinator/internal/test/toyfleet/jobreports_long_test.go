//go:build long

package toyfleet

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

func (r *Rig) listReported() []health.Finding {
	return jobstatus.ReportInquiries(jobstatus.ListInquiries(r.describeFleet()))
}

// wantReported fails unless there is one finding about reports and it has all these texts, or none without texts.
func (r *Rig) wantReported(texts ...string) {
	r.T.Helper()
	found := r.listReported()
	isRight := len(found) == min(1, len(texts))
	for _, text := range texts {
		isRight = isRight && strings.Contains(fmt.Sprint(found[0].Kind, " ", found[0]), text)
	}
	if !isRight {
		r.T.Fatalf("the findings are %q, want %q", found, texts)
	}
}

func (r *Rig) wantRuns(lengths ...int) {
	r.T.Helper()
	ran := lists.Map(r.takeRuns(), func(c proto.Cell) int { return c.SeqLen })
	if !reflect.DeepEqual(ran, lengths) {
		r.T.Fatalf("the fleet ran the lengths %v, want %v", ran, lengths)
	}
}

// describeAnswers returns all that a scheduler could notice.
func (r *Rig) describeAnswers(from, to int) (text string) {
	for length := from; length <= to; length++ {
		a := r.QuotaOf(length)
		text += fmt.Sprintln(length, a.Needs, a.Warnings(), r.formulaReserve(length))
	}
	view := r.Replica.View()
	revisions := 0
	for _, served := range view.Served {
		revisions += len(served)
	}
	return text + fmt.Sprintln(revisions, "revisions,", view.Records.Len(), "cells")
}

func TestJobReports(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
		"new weights are measured":                       testNewWeights,
		"a rollback after new weights is measured":       testRollbackAfterNewWeights,
		"other data changes no answer":                   testOtherData,
		"a miss between the swept sizes is corrected":    testReportedMiss,
		"a thousand false reports raise nothing":         testFalseReports,
		"passing jobs store nothing unless they grew":    testPassingReports,
		"a full card or an old cap starts no run":        testReportsWithoutRuns,
		"without a policy the finding says what to do":   testReportWithoutPolicy,
		"a size at which the job crashes is quoted once": testReportedCrash,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, memory)
		})
	}
}

func testNewWeights(t *testing.T, memory *CardMemory) {
	for _, length := range []int{66, 67} { // swept, and not
		r := newPolicyRig(t, memory, 2, threeLengths)
		for _, g := range r.GPUs {
			g.Job.Heavy = true
		}
		r.Send(r.ReportAt(length, jobreport.OutOfMemory))
		r.wantReported("jobs_need_more", "1 job hit the cap", "node-7", "team-a", "about to run")
		r.RestLong()
		if all := r.rollouts(); len(all) != 1 || r.Replica.View().Sweeps[all[0].After].Rollout.Verdict.Changed != 3 {
			t.Errorf("after a report at %d, no rollout says that all 3 cells have changed: %+v", length, all)
		}
		for _, other := range []int{64, 67, 68} {
			if a := r.QuotaOf(other); a.Reserve < largeReserve || a.Reserve > 2*largeReserve {
				t.Errorf("after a report at %d, length %d gets %s", length, other, a.Reserve)
			}
		}
		r.wantReported()
	}
}

func testRollbackAfterNewWeights(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, threeLengths)
	other := LargeScript + OnlyAt(64)
	for _, script := range []string{other, SmallScript} {
		r.Install(script)
		r.RestLong()
	}
	for _, g := range r.GPUs {
		g.Job.Heavy = true
	}
	r.Send(r.ReportAt(66, jobreport.OutOfMemory))
	r.RestLong()
	r.Install(other)
	r.follow(AtLengths(64, 66, 68)...)
	if a := r.QuotaOf(68); a.Reserve < largeReserve {
		t.Errorf("the release that was measured with the old weights gets %s", a.Reserve)
	}
}

func testOtherData(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, threeLengths)
	before := r.describeAnswers(64, 68)
	r.Send(r.ReportAt(66, jobreport.OutOfMemory), r.ReportAt(66, jobreport.OutOfMemory))
	r.Elect()
	r.RestLong()
	r.wantRuns(66)
	r.wantReported("2 jobs hit the cap", "differ from what was swept")
	if after := r.describeAnswers(64, 68); after != before {
		t.Errorf("the answers were\n%sand are\n%s", before, after)
	}
	r.Wait(23 * time.Hour)
	r.Settle()
	r.wantReported("differ from what was swept")
	r.Wait(time.Hour)
	r.Settle()
	r.wantRuns()
	if r.wantReported(); len(r.Replica.View().Suspicions) > 0 {
		t.Error("the registry still has a suspicion after a quiet day")
	}
}

func testReportedMiss(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(2)...)
	r.Install(LargeScript + OnlyAt(67))
	r.SubmitPolicy(threeLengths, Uncertified)
	r.Settle()
	r.takeRuns()
	r.Send(r.ReportAt(67, jobreport.OutOfMemory))
	before := r.QuotaOf(65)
	for len(r.GPUs[0].Job.ran)+len(r.GPUs[1].Job.ran) == 0 {
		r.wantWarning(65, "")
		r.Step()
	}
	if a := r.QuotaOf(67); a.Reserve < largeReserve {
		t.Errorf("right after its run, length 67 gets %s", a.Reserve)
	}
	r.RestLong()
	r.wantWarning(67, "")
	a := r.QuotaOf(67)
	if a.Reserve < largeReserve || r.formulaReserve(67) < largeReserve || a.Params[proto.ParamJobVersion] != "" {
		t.Errorf("length 67 gets %s of %v, and %s by the formula", a.Reserve, a.Params, r.formulaReserve(67))
	}
	if after := r.QuotaOf(65); after.Reserve > before.Reserve+before.Reserve/10 {
		t.Errorf("length 65, between two swept sizes, got %s and now gets %s", before.Reserve, after.Reserve)
	}
	// Length 67 has exceeded length 68, but the spot check shows that the job has not grown.
	if ran := r.takeRuns(); len(ran) != 1+4 || r.CountIncreases() > 0 {
		t.Errorf("the size and a spot check of 4 cells ran %v, with %d increases", ran, r.CountIncreases())
	}
	all := r.rollouts()
	sweeps := r.Replica.View().Sweeps
	if len(all) != 1 || sweeps[all[0].After].Reported.Answers[0].After.Reserve != a.Reserve {
		t.Fatalf("no rollout has the new reserve of %s: %+v", a.Reserve, all)
	}
	r.wantReported()
}

func testFalseReports(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, "seq_len: [64, 84, 104], driver: installed")
	before := map[int]answer.Recommendation{}
	var lies []jobreport.Report
	for length := 64; length <= 104; length++ {
		lies = append(lies, r.ReportAt(length, jobreport.OutOfMemory))
		before[length] = r.QuotaOf(length)
	}
	for i := range 1000 {
		lie := lies[i%len(lies)]
		lie.Host = fmt.Sprint("node-", i)
		r.Leader.TakeJobReport(lie, "thief")
		if i%25 == 24 {
			r.Send()
			r.Step()
			r.Wait(5 * time.Minute)
		}
	}
	r.RestLong()
	if runs := len(r.takeRuns()); runs != matrix.DefaultMaxPerDay {
		t.Errorf("they started %d runs, and the daily limit is %d", runs, matrix.DefaultMaxPerDay)
	}
	for length, old := range before {
		a := r.QuotaOf(length)
		isNew := func(warning string) bool { return !slices.Contains(old.Warnings(), warning) }
		if a.Reserve > old.Reserve || slices.ContainsFunc(a.Warnings(), isNew) {
			t.Errorf("length %d got %s, and now gets %s with the warnings %q",
				length, old.Reserve, a.Reserve, a.Warnings())
		}
	}
	if all := r.rollouts(); len(all) > 0 {
		t.Errorf("they have made rollouts: %+v", all)
	}
	if stored := len(r.Replica.View().Suspicions); stored != 32 {
		t.Errorf("%d suspicions are stored for 41 sizes", stored)
	}
}

func testPassingReports(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, threeLengths)
	index := r.Replica.Index
	for length := 64; length <= 68; length++ {
		report := r.ReportAt(length, jobreport.Passed)
		report.Peak = r.QuotaOf(length).Boundary - 64*proto.MiB
		outside := r.ReportAt(length, jobreport.Passed)
		outside.Question.SeqLen = 5000
		r.Send(report, r.ReportAt(length, jobreport.Failed), outside)
	}
	if r.Replica.Index != index {
		t.Fatalf("%d entries were written: %+v", r.Replica.Index-index, r.Replica.View().ListSuspicions())
	}
	grown := r.ReportAt(66, jobreport.Passed)
	grown.Peak = grown.Cap + grown.Cap/10
	grown.Cap *= 2
	r.Send(grown, r.ReportAt(66, jobreport.Passed))
	r.RestLong()
	r.wantRuns(66)
	r.wantReported("1 job took", "instead of", "differ from what was swept")
}

func testReportsWithoutRuns(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 2, threeLengths)
	r.Send(r.ReportAt(66, jobreport.CardFull))
	r.RestLong()
	r.wantReported("cards_full", "node-7")
	r.Wait(24 * time.Hour)
	several := r.ReportAt(66, jobreport.Passed)
	several.SeveralProcesses = true
	r.Send(several)
	r.RestLong()
	r.wantReported("several_processes", "node-7")
	r.Wait(24 * time.Hour)
	old := r.ReportAt(66, jobreport.OutOfMemory)
	old.Cap /= 2
	r.Send(old)
	r.RestLong()
	r.wantReported("that the fleet answers", "Slurm's tables")
	r.wantRuns()
}

func testReportWithoutPolicy(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.SubmitMatrix("plain", threeLengths, Uncertified, false)
	r.Settle()
	r.takeRuns()
	r.GPUs[0].Job.Heavy = true
	r.Send(r.ReportAt(66, jobreport.OutOfMemory))
	r.RestLong()
	r.wantRuns()
	r.wantReported("no rollout policy", "fleetctl matrix submit --remeasure")
	r.remeasureWhatIsDue()
	r.RestLong()
	r.wantReported()
	r.wantFinding()
	r.Must(r.FindAnswerBelowRun())
	r.wantReserve(64, largeReserve)
}

func testReportedCrash(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(brokenScript + OnlyAt(67))
	r.SubmitPolicy(threeLengths, Uncertified)
	r.Settle()
	r.Send(r.ReportAt(67, jobreport.OutOfMemory))
	r.RestLong()
	r.wantReported("own run of that size fails")
	r.wantFinding()
	r.wantWarning(67, "")
}
