package coordinator

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestProgramOfAMatrix: recordings are made of four lengths alone, and
// serve every setting of the allocator.
func TestProgramOfAMatrix(t *testing.T) {
	f := newFleet(t)
	c, stop := f.start()
	f.agents(3, f.honest)
	reply, err := c.Submit(f.ctx, SubmitRequest{Origin: proto.OriginMeasured, Source: source("[64, 66, 68, 72, 74, 76, 78, 82]") + `  env:
    - {}
    - {PYTORCH_CUDA_ALLOC_CONF: "garbage_collection_threshold:0.9"}
`})
	if err != nil {
		t.Fatal(err)
	}
	r := f.settled(reply.Matrix.ID)
	f.check(r)
	from := make(map[proto.PredictedFrom]int)
	for _, row := range r.Cells {
		from[row.PredictedFrom]++
		if (row.PeakReserved > 0) != (row.PredictedFrom == proto.FromRecording) || row.PredictedPeakReserved == 0 {
			t.Errorf("L%d from a %s: peak %s, predicted %s", row.SeqLen, row.PredictedFrom, row.PeakReserved, row.PredictedPeakReserved)
		}
	}
	if from[proto.FromRecording] != 4 || from[proto.FromSettings] != 4 || from[proto.FromProgram] != 8 {
		t.Errorf("predicted from %v", from)
	}
	stop()
	f.counted(map[string]float64{
		`oomfleet_tasks_issued_total{kind="record"}`: 4,
		`oomfleet_tasks_issued_total{kind="probe"}`:  32,
		`oomfleet_builds_total{result="made"}`:       1,
		`oomfleet_builds_total{result="failed"}`:     0,
	})
}

// TestProgramTurnsStale: one length allocates otherwise than the program says.
// Its own recording shows it, and the lengths that were still waiting record.
func TestProgramTurnsStale(t *testing.T) {
	f := newFleet(t)
	c, _ := f.start()
	f.agents(1, func(ctx context.Context, d queue.Delivery, agent proto.AgentID) error {
		task, err := d.Task()
		if err != nil {
			return err
		}
		r := runOf(task, agent)
		if at := proto.Bytes(58) * proto.MiB; task.Cell.SeqLen == 64 { // its program is that of L = 58
			if task.Kind == proto.TaskRecord {
				ref := proto.TraceRef{Digest: proto.Digest(fmt.Sprintf("%064x", 58))}
				r.Evidence.Trace = &ref
			} else if r.Outcome = proto.OutcomePass; task.Quota < at {
				r.Outcome = proto.OutcomeOOMQuota
			}
		}
		return errors.Join(f.queue.Report(ctx, r), d.Ack(ctx))
	})
	id := f.submit(c, "[62, 64, 66, 68, 74]")
	r := f.settled(id)
	for _, row := range r.Cells {
		want := proto.Bytes(row.SeqLen) * proto.MiB
		if row.SeqLen == 64 {
			want = 58 * proto.MiB
		}
		if row.State != proto.CellCertified || row.Boundary.Boundary != want {
			t.Errorf("L%d settled as %s at %s (%s)", row.SeqLen, row.State, row.Boundary.Boundary, row.Reason)
		}
	}
	// The model was made, turned stale, and is made again from all five recordings.
	f.wait("a new model", func(v registry.View) bool {
		for _, p := range v.Programs {
			if p.Revision == 3 && len(p.Inputs) == 5 && p.Usable() {
				return true
			}
		}
		return false
	})
}

// TestTraceStoreComesBack: replays wait for the store, cells are not given up.
//
// Fault: the store, while the leader replays. Then: replays wait, no cell is given up, and the
// status screens say why.
func TestTraceStoreComesBack(t *testing.T) {
	f := newFleet(t)
	f.traces.Fail = func(n int) error {
		if n < 4 {
			return errors.New("connection refused")
		}
		return nil
	}
	c, stop := f.start()
	f.agents(1, f.honest)
	f.check(f.settled(f.submit(c, "[64]")))
	stop()
	f.counted(map[string]float64{`oomfleet_replays_total{result="failed"}`: 3, `oomfleet_replays_total{result="predicted"}`: 1})
}

// TestTooFewRecordings: a group of one length gets no coefficients, and is not
// tried again before it has another recording.
func TestTooFewRecordings(t *testing.T) {
	f := newFleet(t)
	c, stop := f.start()
	f.agents(1, f.honest)
	id := f.submit(c, "[64]")
	f.settled(id)
	stop()
	begun := 0
	d := c.NewTerm(func(work func()) { begun++; work() })
	try := func() bool {
		t.Helper()
		before := begun
		if _, err := d.Round(f.ctx, false); err != nil {
			t.Fatal(err)
		}
		return begun > before
	}
	if !try() {
		t.Error("the first fit was not tried")
	}
	if try() {
		t.Error("the same recordings were fitted twice")
	}
	if r := f.settled(id); len(r.Coefficients) != 0 {
		t.Errorf("coefficients from one length: %+v", r.Coefficients)
	}
	c, _ = f.start()
	if r := f.fitted(f.submit(c, "[66]")); r.Coefficients[0].Points != 2 {
		t.Errorf("two lengths give %+v", r.Coefficients)
	}
}
