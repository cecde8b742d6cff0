package toyfleet

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// newLooseRig has a job without a memory model, so that its quotas between the swept sizes have a large margin.
func newLooseRig(t *testing.T, more string) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Trace = nil }
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [200, 400]", Search: "checks: 0", More: more})
	return r
}

// use sends the reports of some jobs that had their memory.
func (r *Rig) use(length, jobs int) {
	r.T.Helper()
	a, err := r.FullAdviser().Recommend(toyQuestion(length, 1))
	r.Must(err)
	question := jobreport.Question{Workload: Workload, Origin: a.Origin, SeqLen: length, Batch: 1}
	for range jobs {
		report := jobreport.Report{Question: question, Cap: a.AllocatorCap, Outcome: jobreport.Passed}
		r.Leader.TakeJobReport(report, "team")
	}
}

// wantMeasured fails unless the sweeps of single sizes with a trigger have some lengths, in their order.
func (r *Rig) wantMeasured(kind proto.TriggerKind, lengths ...int) {
	r.T.Helper()
	view := r.Replica.View()
	var measured []int
	for _, sweep := range view.ListReportSweeps() {
		if sweep.HasTrigger(kind) {
			measured = append(measured, view.ReportedRecord(sweep).Cell.SeqLen)
		}
	}
	if fmt.Sprint(measured) != fmt.Sprint(lengths) {
		r.T.Fatalf("the lengths %v were measured for the trigger %s, want %v", measured, kind, lengths)
	}
}

func TestAPolicyMeasuresTheMostUsedSizesWithinItsOwnLimit(t *testing.T) {
	t.Parallel()
	r := newLooseRig(t, "rollout: {on: new-stack, max_per_day: 2}")
	before := r.askToy("", 300)
	for length, jobs := range map[int]int{250: 2, 300: 9, 350: 5, 400: 20} {
		r.use(length, jobs)
	}

	r.Send()
	if a := r.askToy("", 300); a.Quota != before.Quota || len(r.Replica.View().Suspicions) > 0 {
		t.Errorf("reports alone have changed the quota from %s to %s, or were stored", before.Quota, a.Quota)
	}

	r.Settle()
	r.wantMeasured(registry.TriggerUse, 300, 350)
	r.wantTested(toyQuestion(300, 1))
	if after := r.askToy("", 300); after.Quota > before.Quota/10*9 {
		t.Errorf("the quota went from %s to %s", before.Quota, after.Quota)
	}

	r.ReportOutOfMemory(facts.Size{SeqLen: 220, Batch: 1})
	r.Settle()
	r.wantMeasured(registry.TriggerReport, 220)

	r.Wait(23 * time.Hour)
	r.use(260, 1)
	r.Settle()
	r.wantMeasured(registry.TriggerUse, 300, 350)
	r.Wait(2 * time.Hour)
	r.Settle()
	r.wantMeasured(registry.TriggerUse, 300, 350, 260)
}

func TestAMissDoesNotWaitForASizeInUse(t *testing.T) {
	t.Parallel()
	r := newLooseRig(t, WithPolicy)
	r.use(300, 1)
	r.Step()
	r.wantMeasured(registry.TriggerUse, 300)

	r.ReportOutOfMemory(facts.Size{SeqLen: 220, Batch: 1})
	r.Step()
	r.wantMeasured(registry.TriggerReport, 220)
}

func TestNoSizeInUseIsMeasuredWithoutAPolicyOrASaving(t *testing.T) {
	t.Parallel()
	tight := NewToyRig(t, sim.Driver)
	tight.SweepToy(Matrix{Name: "a", Axes: "seq_len: [200, 400]", More: WithPolicy})

	for _, r := range []*Rig{newLooseRig(t, ""), tight} {
		r.use(301, 5)
		r.Settle()
		r.wantMeasured(registry.TriggerUse)
	}
}

func TestAQuotaThatARunWouldLowerSaysSo(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Trace = nil }
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [200, 400]", Search: "checks: 4"})

	q := toyQuestion(301, 1)
	before := r.askToy("", q.SeqLen)
	if !before.Trusted || r.findWayOn(q) == "" {
		t.Fatalf("no run is advised for the margins %s and the reasons %q", before.DescribeMargins(), before.Messages())
	}
	if after := r.measure(q); after.Quota > before.Quota/10*9 {
		t.Errorf("the quota went from %s to %s", before.Quota, after.Quota)
	}
}
