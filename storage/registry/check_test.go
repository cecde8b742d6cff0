package registry_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// checkedSweep is a finished sweep of one cell, with a fit that has asked for one check run.
type checkedSweep struct {
	t       *testing.T
	machine *registry.Machine
	fit     registry.SetCoefficients
	key     registry.Key // of the check run
}

func newCheckedSweep(t *testing.T) *checkedSweep {
	s := &checkedSweep{t: t, machine: registry.New()}
	cell := proto.Cell{Workload: proto.Workload{Name: "job"}, GPU: "gpu", Driver: "1", SeqLen: 128, Batch: 1, QuotaKind: proto.QuotaAllocator, Env: map[string]string{}}
	s.submit("first", cell)
	swept := registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}
	s.apply(registry.Command{Settle: &registry.Settle{Key: swept, Settlement: registry.Settlement{State: proto.CellCertified}}})
	item := proto.Coefficients{Origin: swept.Origin, QuotaKind: cell.QuotaKind, Group: s.machine.View().Records.Get(swept).Group()}
	cell.SeqLen = 200
	s.key = registry.Key{Origin: swept.Origin, Cell: cell.ID()}
	s.fit = registry.SetCoefficients{Key: registry.KeyOf(item), Models: []proto.Coefficients{item},
		Checks: []registry.AddCheck{{Cell: cell, Strategy: proto.StrategyPredict, Check: proto.Check{Sweep: "first", Round: 1, Cap: 100 * proto.MiB}}}}
	s.apply(registry.Command{SetCoefficients: &s.fit})
	return s
}

func (s *checkedSweep) apply(c registry.Command) registry.Reply {
	s.t.Helper()
	c.Version = c.Needs()
	reply := s.machine.Apply(s.machine.View().AppliedIndex+1, time.Unix(1, 0), c)
	if reply.Refused != "" {
		s.t.Fatal(reply.Refused)
	}
	return reply
}

func (s *checkedSweep) submit(id proto.MatrixID, cell proto.Cell) {
	s.apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Origin: proto.OriginMeasured, Cells: []proto.Cell{cell},
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone, Checks: 5}}})
}

func (s *checkedSweep) settle(boundary proto.Bytes) {
	s.apply(registry.Command{Settle: &registry.Settle{Key: s.key, Settlement: registry.Settlement{State: proto.CellPredicted, Boundary: proto.Boundary{Boundary: boundary}}}})
}

func TestCheckRunsAreCountedApartFromCells(t *testing.T) {
	for boundary, misses := range map[proto.Bytes]int{100 * proto.MiB: 0, 102 * proto.MiB: 1} {
		s := newCheckedSweep(t)
		if s.apply(registry.Command{SetCoefficients: &s.fit}).Accepted {
			t.Error("the same fit again changed the registry")
		}
		report, _ := s.machine.View().Report("first")
		if report.State != registry.SweepSettled || len(report.Cells) != 1 || report.Checks != (proto.CheckProgress{Left: 1}) {
			t.Fatalf("before the run: %+v", report)
		}
		s.settle(boundary)
		var backup bytes.Buffer
		if err := s.machine.View().WriteBackup(&backup); err != nil {
			t.Fatal(err)
		}
		restored, err := registry.ReadBackup(&backup)
		if report, _ = restored.Report("first"); err != nil || report.Checks != (proto.CheckProgress{Runs: 1, Misses: misses}) {
			t.Errorf("boundary %s: %+v, %v", boundary, report.Checks, err)
		}
	}
}

func TestCancelEndsCheckRuns(t *testing.T) {
	s := newCheckedSweep(t)
	s.apply(registry.Command{Issue: &registry.Issue{Seen: 99, Requests: []registry.IssueRequest{{Key: s.key, Kind: proto.TaskRecord, TimeoutSeconds: 1}}}})
	if closed := s.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "first"}}).Closed; len(closed) != 1 {
		t.Fatalf("closed %d tasks", len(closed))
	}
	s.fit.Checks[0].Cell.SeqLen++
	s.apply(registry.Command{SetCoefficients: &s.fit})
	if v := s.machine.View(); v.Records.Len() != 2 || v.Records.Get(s.key).State() != proto.CellCancelled {
		t.Errorf("a cancelled sweep has %d records, and its check run is %s", v.Records.Len(), v.Records.Get(s.key).State())
	}
}

func TestMatrixTakesOverACheckRun(t *testing.T) {
	s := newCheckedSweep(t)
	s.settle(0) // as a run under the cap does, which finds no boundary
	s.submit("second", s.fit.Checks[0].Cell)
	if rec := s.machine.View().Records.Get(s.key); rec.IsCheck() || rec.Settled != nil {
		t.Errorf("the cell is not searched: %+v", rec)
	}
}
