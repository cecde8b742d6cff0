//go:build long

package toyfleet

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// remeasureWhatIsDue does what "fleetctl matrix submit --remeasure" does without a file.
func (r *Rig) remeasureWhatIsDue() {
	r.T.Helper()
	for {
		request := coordinator.SubmitRequest{Origin: proto.OriginMeasured, Remeasure: true}
		reply, err := r.Leader.Submit(r.T.Context(), request)
		refused, isRefused := errors.AsType[*coordinator.RefusedError](err)
		if isRefused && refused.Why == coordinator.NothingOutdated {
			return
		}
		r.Must(err)
		if reply.Last {
			return
		}
	}
}

// wantReserve fails unless a length gets at least some amount, without a warning.
func (r *Rig) wantReserve(length int, least proto.Bytes) {
	r.T.Helper()
	if a := r.QuotaOf(length); a.Reserve < least || a.Warnings() != nil {
		r.T.Fatalf("length %d gets %s, want %s; its warnings are %q, and the findings %q",
			length, a.Reserve, least, a.Warnings(), r.listReported())
	}
}

// newMissRig returns a GPU whose script is large at one length only, and has been swept under a policy.
func newMissRig(t *testing.T, memory *CardMemory, length int) *Rig {
	r := NewRig(t, memory, SameDriver(1)...)
	r.sweepJobThatMissesAt(length)
	return r
}

func (r *Rig) sweepJobThatMissesAt(length int) {
	r.Install(LargeScript + OnlyAt(length))
	r.SubmitPolicy("seq_len: [64, 68, 72], driver: installed", Uncertified)
	r.Settle()
	r.takeRuns()
}

func TestNoRunIsForgotten(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
		"an edit that makes the peak vary is not the same":   testVaryingEdit,
		"a higher run at an interval stays with its cell":    testHigherRunAtInterval,
		"an edit's run counts while its sweep has to wait":   testRunOfUnsweptVersion,
		"a recording counts although test runs took less":    testRecordingAboveTestRuns,
		"a miss of the day's last run outlives its report":   testMissAtTheLimit,
		"a miss outlives a flood of reports and its leader":  testMissAmongManyReports,
		"a miss is measured for a new version and driver":    testMissIsKept,
		"no daily limit holds back what follows from a miss": testMissIgnoresLimit,
		"the finding's command measures an unswept size":     testRemedyReachesTheSize,
		"a report is run under its own driver":               testReportsDriver,
		"a report is run on its own host":                    testReportsHost,
		"a report is run with its own settings and size":     testReportsSettings,
		"a report gets no variable of its own into a run":    testReportsVariables,
		"a report of a size without an answer is measured":   testReportWithoutAnswer,
		"a finding cites no run from before the report":      testFindingCitesNoOlderRun,
		"the next job is told until its cap has risen":       testNextJobIsTold,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testVaryingEdit(t *testing.T, memory *CardMemory) {
	cases := map[[2]proto.Bytes]bool{{4 * proto.GiB, 0}: true, {2 * proto.GiB, 4 * proto.GiB}: false}
	for byTurns, isWide := range cases {
		r := newPolicyRig(t, memory, 1, "seq_len: 64, driver: installed")
		before := r.QuotaOf(64)
		r.Install(SmallScript + "# now with random crops")
		job := r.GPUs[0].Job
		job.Noise = func() proto.Bytes { return byTurns[len(job.recordings)%2] }
		r.RestLong()
		after := r.QuotaOf(64)
		isCovered := after.Reserve >= before.Boundary+4*proto.GiB
		warnsRightly := after.WarningList().Has(warning.VariesWidely) == isWide && after.Trusted != isWide
		if !isCovered || !warnsRightly {
			t.Errorf("with %v more by turns, the reserve is %s, and warns %q", byTurns, after.Reserve, after.Warnings())
		}
		if check := r.lastSpotCheck(); check.Outcome != registry.SpotCheckNewVersion {
			t.Errorf("with %v more by turns, the spot check says %q", byTurns, check.Outcome)
		}
	}
}

func testHigherRunAtInterval(t *testing.T, memory *CardMemory) {
	r, _ := newJobRig(t, memory, "rollout: {on: new-stack, spot_check: 12h}")
	before := r.QuotaOf(65)
	isFirst := true
	for _, g := range r.GPUs {
		g.Job.Noise = func() (more proto.Bytes) {
			if isFirst {
				more = proto.GiB
			}
			isFirst = false
			return more
		}
	}
	for _, want := range []registry.SpotCheckOutcome{registry.SpotCheckMissed, registry.SpotCheckSame} {
		r.Wait(13 * time.Hour)
		r.Elect()
		r.RestLong()
		r.Must(r.FindAnswerBelowRun())
		if got := r.lastSpotCheck().Outcome; got != want {
			t.Errorf("the spot check says %q, want %q", got, want)
		}
	}
	r.wantSweeps(1)
	if largest := max(r.QuotaOf(64).Boundary, r.QuotaOf(65).Boundary); largest < before.Boundary+proto.GiB/2 {
		t.Errorf("the boundary was %s, and is %s", before.Boundary, largest)
	}
}

func testRunOfUnsweptVersion(t *testing.T, memory *CardMemory) {
	r, _ := newJobRig(t, memory, "rollout: {on: new-stack, max_per_day: 1}")
	r.Install(LargeScript + OnlyAt(64))
	r.RestLong()
	r.Install(LargeScript)
	r.RestLong()
	r.Wait(time.Hour)
	r.RestLong()
	r.wantFinding("max_per_day")
	if a := r.QuotaOf(65); a.Reserve < largeReserve {
		t.Errorf("length 65 gets %s", a.Reserve)
	}
}

func testMissAtTheLimit(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 65)
	for _, length := range []int{71, 70, 69, 65} {
		r.Send(r.ReportAt(length, jobreport.OutOfMemory))
		r.Settle()
	}
	r.wantReserve(65, largeReserve)
	if check := r.lastSpotCheck(); check.Outcome != registry.SpotCheckSame {
		t.Errorf("the spot check after the miss is %+v", check)
	}
	r.Wait(26 * time.Hour)
	r.RestLong()
	r.wantReported()
	r.wantReserve(65, largeReserve)
}

func testMissAmongManyReports(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 65)
	r.Send(r.ReportAt(65, jobreport.OutOfMemory))
	for len(r.GPUs[0].Job.ran) == 0 {
		r.Step()
	}
	r.Elect()
	lie := r.ReportAt(64, jobreport.OutOfMemory)
	for range 32 {
		lie.Question.ChunkSize++
		r.Send(lie)
	}
	r.RestLong()
	r.wantReserve(65, largeReserve)
	if check := r.lastSpotCheck(); check.Reason != registry.SpotCheckForReport {
		t.Errorf("the last spot check is %+v", check)
	}
}

func testMissIsKept(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 65)
	r.Send(r.ReportAt(65, jobreport.OutOfMemory))
	r.RestLong()
	r.Install(LargeScript + OnlyAt(65) + "# and a little larger")
	r.GPUs[0].Job.Noise = func() proto.Bytes { return 100 * proto.MiB }
	r.RestLong()
	r.wantReserve(65, largeReserve)
	r.GPUs[0].Driver = NextDriver
	r.RestLong()
	r.wantReserve(65, largeReserve)
	if a := r.QuotaOf(65); a.Driver != NextDriver || a.Params[proto.ParamJobVersion] == "" {
		t.Errorf("the answer is for driver %s and %v", a.Driver, a.Params)
	}
	r.wantFinding()
}

func testMissIgnoresLimit(t *testing.T, memory *CardMemory) {
	r, _ := newJobRig(t, memory, "rollout: {on: new-stack, max_per_day: 1}")
	r.Install(LargeScript + OnlyAt(64))
	r.RestLong()
	for _, g := range r.GPUs {
		g.Job.Heavy = true
	}
	r.Send(r.ReportAt(65, jobreport.OutOfMemory))
	r.RestLong()
	r.wantReserve(65, largeReserve)
	r.wantFinding()
	if check := r.lastSpotCheck(); check.Outcome != registry.SpotCheckNewVersion {
		t.Errorf("the spot check after the miss is %+v", check)
	}
}

func testRecordingAboveTestRuns(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.GPUs[0].Job.Noise = func() proto.Bytes { return proto.GiB }
	r.SweepMatrix("plain", "seq_len: 64, driver: installed")
	if err := r.FindAnswerBelowRun(); err != nil {
		t.Errorf("%v; the cell is %s", err, r.QuotaOf(64).CellState)
	}
}

func testRemedyReachesTheSize(t *testing.T, memory *CardMemory) {
	withMatrix := func(r *Rig) { r.SubmitMatrix("plain", threeLengths, Uncertified, true) }
	for _, remedy := range []func(*Rig){(*Rig).remeasureWhatIsDue, withMatrix} {
		r := NewRig(t, memory, SameDriver(1)...)
		r.Install(LargeScript + OnlyAt(67))
		r.SubmitMatrix("plain", threeLengths, Uncertified, false)
		r.Settle()
		r.Send(r.ReportAt(67, jobreport.OutOfMemory))
		r.RestLong()
		r.wantReported("run fleetctl matrix submit --remeasure")
		remedy(r)
		r.RestLong()
		r.wantReserve(67, largeReserve)
		r.wantReported()
	}
}

func testReportsDriver(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, sim.Driver, NextDriver)
	r.Install(SmallScript)
	r.SubmitPolicy(threeLengths, Uncertified)
	r.Settle()
	r.GPUs[0].Job.Heavy = true
	report := r.ReportAt(66, jobreport.OutOfMemory)
	if report.Question.Driver != NextDriver {
		t.Fatalf("the question names driver %s", report.Question.Driver)
	}
	report.Driver = sim.Driver
	r.Send(report)
	r.RestLong()
	r.wantReserve(66, largeReserve)
}

func testReportsHost(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 6, threeLengths)
	host := r.GPUs[4]
	for _, length := range []int{65, 66, 67} {
		report := r.ReportAt(length, jobreport.OutOfMemory)
		report.Host = host.Info().Host
		r.Send(report)
	}
	r.RestLong()
	if onHost := len(host.Job.ran); onHost != 3 || len(r.takeRuns()) != 3 {
		t.Errorf("%d of 3 runs were made on the host that reported", onHost)
	}
	host.deaf = true
	report := r.ReportAt(64, jobreport.OutOfMemory)
	report.Host = host.Info().Host
	r.Send(report)
	r.Settle()
	r.Wait(time.Hour)
	r.Settle()
	r.wantRuns(64)
}

func testReportsSettings(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 67)
	q := QuestionAbout(67)
	q.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}
	before, err := r.FullAdviser().Recommend(q)
	r.Must(err)
	report := r.ReportAt(67, jobreport.OutOfMemory)
	report.Question.Env = before.Env
	report.Cap = before.Quota
	r.Send(report)
	r.RestLong()
	if first := r.takeRuns()[0]; first.SeqLen != 67 || !maps.Equal(first.Env, before.Env) {
		t.Errorf("the fleet ran %s", first)
	}
	after, err := r.FullAdviser().Recommend(q)
	if err != nil || after.Reserve < largeReserve {
		t.Errorf("with these settings it gets %s (%v)", after.Reserve, err)
	}
	r.wantReserve(67, largeReserve)
	if formula := r.formulaReserve(67); formula < largeReserve {
		t.Errorf("with the swept settings, the formula gives %s", formula)
	}
}

func testReportsVariables(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	report := r.ReportAt(66, jobreport.OutOfMemory)
	report.Question.Env = map[string]string{"MODE": "eval"}
	r.Send(report)
	r.RestLong()
	r.wantRuns()
	r.wantReported("has not swept it with these settings")
}

func testReportWithoutAnswer(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 80)
	report := r.ReportAt(72, jobreport.OutOfMemory)
	report.Question.SeqLen = 80
	r.Send(report)
	r.wantReported("L80 B1", "the fleet is about to run that size")
	r.RestLong()
	r.wantReserve(80, largeReserve)
}

func testFindingCitesNoOlderRun(t *testing.T, memory *CardMemory) {
	r := newPolicyRig(t, memory, 1, threeLengths)
	for _, pause := range []time.Duration{0, time.Minute, time.Hour, 6 * time.Hour} {
		r.Wait(pause)
		r.Send(r.ReportAt(66, jobreport.OutOfMemory))
		r.Settle()
		r.wantReported("the fleet's own run fits")
	}
	r.GPUs[0].Job.Heavy = true
	r.Send(r.ReportAt(66, jobreport.OutOfMemory))
	r.Settle()
	r.wantReported("has made its runs for today", "fleetctl matrix submit --remeasure")
	r.remeasureWhatIsDue()
	r.RestLong()
	r.wantReserve(64, largeReserve)
}

func testNextJobIsTold(t *testing.T, memory *CardMemory) {
	r := newMissRig(t, memory, 65)
	listNotes := func(length int) (notes []string) {
		for _, s := range jobstatus.ListCapsTooLow(r.Replica.View(), r.QuotaOf(length)) {
			notes = append(notes, r.describeFleet().Inquire(s).Note())
		}
		return notes
	}
	r.Send(r.ReportAt(65, jobreport.OutOfMemory))
	if notes := listNotes(65); len(notes) != 1 || !strings.Contains(notes[0], "the fleet is about to run that size") {
		t.Errorf("its own size gets the notes %q", notes)
	}
	if notes := listNotes(66); notes != nil {
		t.Errorf("another size gets the notes %q", notes)
	}
	r.RestLong()
	if notes := listNotes(65); notes != nil {
		t.Errorf("with its new cap it gets the notes %q", notes)
	}
}
