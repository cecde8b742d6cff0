package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func adviserOf(records ...*registry.Record) quota.Adviser {
	return quota.Adviser{View: registry.View{Records: registry.Records{}.With(records...)}}
}

func TestNewestTextOfACommandAnswers(t *testing.T) {
	text := func(command string, boundary proto.Bytes, sweeps ...proto.MatrixID) *registry.Record {
		c := quotatest.Cell(100, 1, 0)
		c.Workload = proto.Workload{Name: "fold", Params: map[string]string{proto.ParamCommand: command}}
		r := certified(c, boundary, 1)
		r.Sweeps = sweeps
		return r
	}
	a := adviserOf(text("old.py", proto.GiB, "first", "reverted"), text("new.py", 2*proto.GiB, "edited"))
	a.View.Sweeps = map[proto.MatrixID]*registry.Sweep{}
	q := question(100, 1, func(q *answer.Question) { q.Workload = "fold" })
	for i, id := range []proto.MatrixID{"first", "edited", "reverted"} {
		a.View.Sweeps[id] = &registry.Sweep{Submission: registry.Submission{Index: uint64(1 + i)}}
		if r, err := a.Recommend(q); err != nil || r.Boundary != proto.Bytes(1+i%2)*proto.GiB {
			t.Errorf("after sweep %s: %s, %v", id, r.Boundary, err)
		}
	}
	q.Params = map[string]string{proto.ParamCommand: "new.py"}
	if r, err := a.Recommend(q); err != nil || r.Boundary != 2*proto.GiB {
		t.Errorf("by its text: %s, %v", r.Boundary, err)
	}
}

// TestCardTotalIsTorchs: the amounts are nvidia-smi's of an idle H200. What a busy card
// has free says nothing of its total.
func TestCardTotalIsTorchs(t *testing.T) {
	total := 143771 * proto.MiB
	listed, _ := cards.Lookup("H200")
	for free, want := range map[proto.Bytes]proto.Bytes{143156 * proto.MiB: 143156 * proto.MiB, 100 * proto.GiB: listed.Usable} {
		record := certified(quotatest.Cell(100, 1, 0), proto.GiB, 1)
		run := &record.Runs[0]
		run.Card.Total, run.Meters.DeviceTotal, run.Meters.DeviceFreeBefore = total, &total, &free
		r, err := adviserOf(record).ReplicasOn(question(100, 1), 0)
		if err != nil || r.At.CardTotal != want || r.Card-r.Taken != free {
			t.Errorf("%s free: a total of %s, room of %s: %v", free, r.At.CardTotal, r.Card-r.Taken, err)
		}
	}
}

func TestOneReserveForEveryKind(t *testing.T) {
	a, _ := carried(t)
	for _, length := range []int{256, 384, 500, 512} {
		plain, err := a.Recommend(question(length, 1, anyOrigin))
		for _, kind := range []func(*answer.Question){process, device} {
			if r, _ := a.Recommend(question(length, 1, anyOrigin, kind)); err != nil || r.Needs != plain.Needs {
				t.Errorf("length %d: %+v for a %s quota, else %+v: %v", length, r.Needs, r.QuotaKind, plain.Needs, err)
			}
		}
	}
}

func TestSettingsByVersionOfTorch(t *testing.T) {
	c := quotatest.Cell(100, 1, 0)
	c.Env = map[string]string{allocator.EnvConf: "throw_on_cudamalloc_oom:True"}
	record := certified(c, proto.GiB, 1)
	q := question(100, 1, func(q *answer.Question) { q.Env = c.Env })
	record.Settled.Boundary.NoRetry, record.Runs[0].Stack.Torch = 2*proto.GiB, "2.11.0"
	_, err := adviserOf(record).Recommend(q)
	wantRefusal(t, err, answer.BadQuestion, "needs torch 2.12")
	record.Runs[0].Stack.Torch = "2.12.1"
	if r, err := adviserOf(record).Recommend(q); err != nil || r.Boundary != proto.GiB ||
		!has(r.Messages(), "under a cap it retries") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestBorrowedAnswerLendsNoMemory(t *testing.T) {
	a, _ := carried(t)
	a.Carried = true
	q := question(384, 1, anyOrigin)
	q.GPU = "Unlisted 9000"
	_, err := a.ReplicasOn(q, 0)
	wantRefusal(t, err, answer.BadQuestion, "with card_memory")
	q.GPU, q.Driver = "H200", "999.1"
	if r, err := a.ReplicasOn(q, 0); err != nil || r.Replicas != 12 || !r.At.IsBorrowed() {
		t.Errorf("the same card under another driver holds %d: %v", r.Replicas, err)
	}
}

// TestSearchPassesASingleRow: length 577 in chunks of 64 gets the bound of length 768.
func TestSearchPassesASingleRow(t *testing.T) {
	a, _ := carried(t)
	q := question(580, 1, anyOrigin, chunk64)
	most := proto.Bytes(0)
	for _, q.SeqLen = range []int{576, 578, 579, 580} {
		r, _ := a.Recommend(q)
		most = max(most, r.Quota)
	}
	if r, err := a.FindLargest(q, most); err != nil || r.Value < 580 {
		t.Errorf("%s hold length %d: %v", most, r.Value, err)
	}
}

func TestImportedRunsWithoutProcessPeaks(t *testing.T) {
	a, q := stored(1<<30, "")
	device(&q)
	_, err := a.Recommend(q)
	wantRefusal(t, err, answer.NotCovered, "import process peaks too")
}
