package apiserver_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestTheNextJobGetsANoteAndNoWarning(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	c.addSweep("first", proto.OriginMeasured, cell(128))
	c.record(proto.OriginMeasured, cell(128), "trace")
	boundary := proto.Boundary{Boundary: 20 * proto.GiB}
	c.settle(proto.OriginMeasured, cell(128), registry.Settlement{State: proto.CellCertified, Boundary: boundary})
	question := url.Values{"seq_len": {"128"}}
	before, err := client.Quota(t.Context(), question)
	if err != nil {
		t.Fatal(err)
	}
	failed := registry.Suspicion{ID: "s", Kind: registry.SuspectOutOfMemory, Origin: proto.OriginMeasured,
		Cell: cell(128), Cap: before.AllocatorCap, Reports: 1, First: time.Now(), Last: time.Now()}
	c.apply(registry.Command{UpdateSuspicions: &registry.UpdateSuspicions{Put: []registry.Suspicion{failed}}})
	after, err := client.Quota(t.Context(), question)
	if notes := after.ReportNotes("--margin"); err != nil || len(notes) != 1 ||
		!strings.Contains(notes[0], "--margin") {
		t.Errorf("the notes are %q (%v)", after.Messages(), err)
	}
	if len(after.Warnings()) != len(before.Warnings()) {
		t.Errorf("the warnings are %q", after.Warnings())
	}
	question.Set("margin_bytes", "1073741824")
	if larger, err := client.Quota(t.Context(), question); err != nil || larger.ReportNotes("--margin") != nil {
		t.Errorf("with a larger margin, the notes are %q (%v)", larger.Messages(), err)
	}
}

func TestTheRolloutReportOfAMissNamesTheSizesThatMoved(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	amounts := func(need proto.Bytes) registry.Answer {
		return registry.Answer{Boundary: need, Cap: need + need/100, Reserve: need + proto.GiB, Card: 80 * proto.GiB}
	}
	size := registry.ReportedSize{Missed: true, Compared: true, Answers: []registry.AnswerChange{
		{SeqLen: 1000, Batch: 1, Before: amounts(2 * proto.GiB), After: amounts(6 * proto.GiB)},
		{SeqLen: 300, Batch: 1, Before: amounts(proto.GiB), After: amounts(proto.GiB)},
		{SeqLen: 756, Batch: 1, Before: amounts(2 * proto.GiB), After: amounts(4 * proto.GiB)},
		{SeqLen: 2000, Batch: 1, Before: amounts(4 * proto.GiB)},
	}}
	c.apply(registry.Command{AddSweep: &registry.AddSweep{
		ID: "miss", Name: "miss", Origin: proto.OriginMeasured, Cells: []proto.Cell{cell(1000)}, Reported: &size,
	}})
	found, err := client.CompareSweeps(t.Context(), url.Values{"after": {"miss"}})
	const moves = "has risen at L1000 B1, L756 B1, and is gone at L2000 B1"
	if err != nil || found.Report.Action != "change" || !strings.Contains(found.Report.Conclusion, moves) {
		t.Fatalf("the report begins with %+v (%v)", found.Report.Lead, err)
	}
	for _, row := range found.Report.Limits {
		if row.ChangeCap == strings.HasPrefix(row.Cell, "L300") {
			t.Errorf("the row of %s has change_cap %v", row.Cell, row.ChangeCap)
		}
	}
	if table := fmt.Sprint(found.Report.Table()); strings.Contains(table, "fails") {
		t.Errorf("no size has failed, and the table is %s", table)
	}
	if !strings.Contains(found.Title(), cell(1000).Workload.Name) {
		t.Errorf("the heading is %q", found.Title())
	}
}

func TestTheListOfRolloutsFollowsTheAnswersOfAMiss(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	missed := cell(1000)
	gpu := registry.Sighting{ID: "gpu", Origin: proto.OriginMeasured, Online: true}
	gpu.Stack = proto.Stack{GPU: missed.GPU, Driver: missed.Driver}
	c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{gpu}}})
	c.apply(registry.Command{AddSweep: &registry.AddSweep{
		ID: "miss", Name: "miss", Origin: gpu.Origin, Cells: []proto.Cell{missed}, Reported: &registry.ReportedSize{},
	}})
	small := registry.Answer{Boundary: proto.GiB, Cap: proto.GiB}
	large := registry.Answer{Boundary: 2 * proto.GiB, Cap: 2 * proto.GiB}
	for want, after := range map[string]registry.Answer{"is gone": {}, "has risen": large, "No change": small} {
		set := registry.SetReportedSize{Sweep: "miss", Size: registry.ReportedSize{Missed: true, Compared: true}}
		set.Size.Answers = []registry.AnswerChange{{SeqLen: 1000, Batch: 1, Before: small, After: after}}
		c.apply(registry.Command{UpdateSuspicions: &registry.UpdateSuspicions{Sizes: []registry.SetReportedSize{set}}})
		list, err := client.Rollouts(t.Context())
		if err != nil || len(list.Rollouts) != 1 || !strings.Contains(list.Rollouts[0].Conclusion, want) {
			t.Errorf("the list has %+v (%v), want %q", list.Rollouts, err, want)
		}
	}
}
