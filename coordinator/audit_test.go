package coordinator

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestAuditWaitsForReports: a task that was reported and acked is not in the
// queue, and not closed in the registry before its report is taken. It must not
// be run again.
//
// Fault: a task that was reported and is not committed yet. Then: the audit waits for the report
// and does not publish it again.
func TestAuditWaitsForReports(t *testing.T) {
	f := newFleet(t)
	c, task := issueOne(t, f)
	d, err := f.queue.Next(f.ctx, task.Pool())
	if err != nil {
		t.Fatal(err)
	}
	if err := f.honest(f.ctx, d, "a"); err != nil {
		t.Fatal(err)
	}
	term := c.begin(nil)
	audit := func(republished float64) {
		t.Helper()
		if err := term.dispatch.Audit(f.ctx); err != nil {
			t.Fatal(err)
		}
		f.counted(map[string]float64{"oomfleet_audit_republished_total": republished})
	}
	audit(0)
	report, err := f.queue.NextReport(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	audit(0)
	if err := report.Ack(f.ctx); err != nil { // acked and not committed: only now it is lost
		t.Fatal(err)
	}
	audit(1)
	audit(1)
}

// TestAuditRemoves: a task that is closed in the registry leaves the queue.
func TestAuditRemoves(t *testing.T) {
	f := newFleet(t)
	c, task := issueOne(t, f)
	if _, err := c.registry.Propose(f.ctx, registry.Command{TakeResult: &registry.TakeResult{Result: runOf(task, "a")}}); err != nil {
		t.Fatal(err)
	}
	if err := c.begin(nil).dispatch.Audit(f.ctx); err != nil {
		t.Fatal(err)
	}
	if waiting, err := f.queue.Waiting(f.ctx); err != nil || len(waiting) != 0 {
		t.Errorf("waiting %v, %v", waiting, err)
	}
	f.counted(map[string]float64{"oomfleet_audit_removed_total": 1})
}

// Fault: a report stays in the queue and is never delivered. Then: lost tasks are published again
// after a few audits.
func TestAuditOutlastsAStuckReport(t *testing.T) {
	f := newFleet(t)
	c, task := issueOne(t, f)
	d, err := f.queue.Next(f.ctx, task.Pool())
	if err != nil {
		t.Fatal(err)
	}
	if err := f.honest(f.ctx, d, "a"); err != nil {
		t.Fatal(err)
	}
	term := c.begin(nil)
	now := time.Now()
	c.dispatch.Now = func() time.Time { return now }
	for range 20 {
		now = now.Add(5 * time.Second)
		if err := term.dispatch.Audit(f.ctx); err != nil {
			t.Fatal(err)
		}
	}
	f.counted(map[string]float64{"oomfleet_audit_republished_total": 1})
}
