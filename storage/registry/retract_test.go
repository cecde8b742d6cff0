package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
)

// measure records a cell and settles it at a boundary. Its trace is named after both.
func (l *log) measure(seqLen int, boundary proto.Bytes) {
	l.t.Helper()
	r := result(l.issue(record(seqLen))[0], proto.OutcomePass)
	r.Evidence.Trace.Digest = traceOf(seqLen, boundary)
	l.apply(take(r))
	c := settle(seqLen, len(l.View().Records.Get(keyOf(seqLen)).Runs), proto.CellCertified)
	c.Settle.Settlement.Boundary.Boundary = boundary
	if reply := l.apply(c); !reply.Accepted {
		l.t.Fatalf("settle L%d: %+v", seqLen, reply)
	}
}

func traceOf(seqLen int, boundary proto.Bytes) proto.Digest {
	return proto.Digest(fmt.Sprint(seqLen, "-", int64(boundary)))
}

func remeasure(id string, seqLens ...int) Command {
	c := sweep(id, seqLens...)
	c.AddSweep.Remeasure = true
	return c
}

func (l *log) retract(r Retract) Reply {
	r.Seen = l.View().AppliedIndex
	return l.apply(Command{Retract: &r})
}

// wantReport compares a sweep's state and boundaries.
func (l *log) wantReport(id proto.MatrixID, state string, boundaries ...proto.Bytes) {
	l.t.Helper()
	report, _ := l.View().Report(id)
	var got []proto.Bytes
	for _, c := range report.Cells {
		got = append(got, c.Boundary.Boundary)
	}
	if report.State != state || !slices.Equal(got, boundaries) {
		l.t.Fatalf("sweep %s is %s with %v, want %s with %v", id, report.State, got, state, boundaries)
	}
}

func (l *log) inForce(seqLen int) proto.Bytes {
	return l.View().Records.Get(keyOf(seqLen)).InForce().Settled.Boundary.Boundary
}

// fit commits a formula for the group of the test's cells, with one term.
func (l *log) fit(origin proto.Origin, value float64, evidence ...proto.TaskID) (GroupKey, Reply) {
	group := proto.Group{Workload: cell(1).Workload, GPU: cell(1).GPU, Driver: cell(1).Driver, CUDA: "13.0", Torch: "2.11.0"}
	c := proto.Coefficients{Group: group, Origin: origin, QuotaKind: proto.QuotaAllocator, Target: proto.TargetCap,
		Terms: []proto.Term{{Name: "fixed", Value: value}}, Model: json.RawMessage(`{"checked":{}}`)}
	return KeyOf(c), l.apply(Command{SetCoefficients: &SetCoefficients{Key: KeyOf(c), Models: []proto.Coefficients{c}, Evidence: evidence}})
}

func twoCells(t reporter) *log {
	l := newLog(t)
	l.apply(sweep("old", 32, 64))
	l.measure(32, 100)
	l.measure(64, 200)
	return l
}

func TestRemeasureKeepsTheOldSweepsResults(t *testing.T) {
	l := twoCells(t)
	l.fit(proto.OriginMeasured, 1)
	if reply := l.apply(remeasure("new", 64, 96)); reply.New != 1 || reply.Known != 1 || reply.Settled != 0 {
		t.Fatalf("%+v", reply)
	}
	l.wantReport("old", SweepSettled, 100, 200)
	l.wantReport("new", SweepRunning, 0, 0)
	if r := l.View().Records.Get(keyOf(64)); l.inForce(64) != 200 || len(r.Runs) != 0 || !r.MustRecord() {
		t.Fatalf("while it runs again: %+v", r)
	}
	l.measure(64, 210)
	l.measure(96, 300)
	l.fit(proto.OriginMeasured, 2)
	l.wantReport("old", SweepSettled, 100, 200)
	l.wantReport("new", SweepSettled, 210, 300)
	before, _ := l.View().Report("old")
	after, _ := l.View().Report("new")
	if l.inForce(64) != 210 || before.Cells[1].Measurement != 0 || after.Cells[0].Measurement != 1 {
		t.Errorf("in force %d, measurements %d and %d", l.inForce(64), before.Cells[1].Measurement, after.Cells[0].Measurement)
	}
	if before.Coefficients[0].Revision != 1 || after.Coefficients[0].Revision != 2 {
		t.Errorf("each sweep should have the formula of its time: %+v, %+v", before.Coefficients, after.Coefficients)
	}
}

func TestTakingARemeasurementBack(t *testing.T) {
	for name, undo := range map[string]func(*log) Reply{
		"cancel":  func(l *log) Reply { return l.apply(Command{CancelSweep: &CancelSweep{ID: "new"}}) },
		"retract": func(l *log) Reply { l.measure(64, 999); return l.retract(Retract{Cells: []Key{keyOf(64)}}) },
		"remove":  func(l *log) Reply { l.measure(64, 999); return l.retract(Retract{Sweeps: []proto.MatrixID{"new"}}) },
	} {
		t.Run(name, func(t *testing.T) {
			l := twoCells(t)
			l.apply(remeasure("new", 64))
			if reply := undo(l); !reply.Accepted {
				t.Fatalf("%+v", reply)
			}
			l.wantReport("old", SweepSettled, 100, 200)
			if r := l.View().Records.Get(keyOf(64)); r.Settled.Boundary.Boundary != 200 || len(r.Earlier) != 0 || r.Runs[0].Trace.Digest != traceOf(64, 200) {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestRemovingASweepKeepsWhatOthersHave(t *testing.T) {
	l := twoCells(t)
	key, _ := l.fit(proto.OriginMeasured, 1)
	l.apply(sweep("other", 64, 96))
	if reply := l.retract(Retract{Sweeps: []proto.MatrixID{"old", "other"}}); reply.Accepted || l.View().Sweeps["old"] == nil {
		t.Fatalf("a running sweep was removed, or only a part of the command was refused: %+v", reply)
	}
	l.measure(96, 300)
	l.retract(Retract{Sweeps: []proto.MatrixID{"old"}})
	l.wantReport("other", SweepSettled, 200, 300)
	if v := l.View(); v.Records.Get(keyOf(32)) != nil || v.Records.Len() != 2 || v.Coefficients[key] == nil {
		t.Fatalf("%d records, formula %v", v.Records.Len(), v.Coefficients[key])
	}
	gone := l.View().Records.Get(keyOf(64)).Runs[0].Task
	l.retract(Retract{Sweeps: []proto.MatrixID{"other"}})
	if v := l.View(); v.Records.Len() != 0 || v.Coefficients[key] != nil || len(v.Revisions(key)) != 1 || v.Whole() != nil {
		t.Fatalf("%d records, revisions %v, %v", v.Records.Len(), v.Revisions(key), v.Whole())
	}
	if _, reply := l.fit(proto.OriginMeasured, 5, gone); reply.Accepted {
		t.Error("a fit that began before the removal brought the formula back")
	}
	if l.fit(proto.OriginMeasured, 6); l.View().Coefficients[key].Revision != 2 {
		t.Errorf("a revision's number was used twice: %+v", l.View().Coefficients[key])
	}
}

func TestRetractionReachesWhatWasPredictedFromIt(t *testing.T) {
	l := twoCells(t)
	l.apply(program([]proto.Digest{traceOf(32, 100), traceOf(64, 200)}, func(c *SetProgram) { c.Family = FamilyOf(proto.OriginMeasured, cell(32)) }))
	digest := l.View().Programs[FamilyOf(proto.OriginMeasured, cell(32))].Digest
	l.apply(sweep("more", 96, 128))
	for seqLen, state := range map[int]proto.CellState{96: proto.CellPredicted, 128: proto.CellCertified} {
		l.apply(Command{SetPrediction: &SetPrediction{Key: keyOf(seqLen), Prediction: proto.Prediction{Program: digest}}})
		l.apply(settle(seqLen, 0, state))
	}
	l.retract(Retract{Cells: []Key{keyOf(32)}})
	v := l.View()
	for seqLen, want := range map[int]proto.CellState{32: proto.CellCancelled, 64: proto.CellCertified, 96: proto.CellPending, 128: proto.CellCertified} {
		if got := v.Records.Get(keyOf(seqLen)).State(); got != want {
			t.Errorf("L%d is %s, want %s", seqLen, got, want)
		}
	}
	if len(v.Programs) != 0 || len(v.Records.Get(keyOf(32)).Runs) != 0 {
		t.Errorf("the wrong recording lives on: %+v", v.Programs)
	}
}

func TestRerunAnswersFromTheOldResultUntilThereIsANewOne(t *testing.T) {
	l := twoCells(t)
	seen := l.View().AppliedIndex
	l.retract(Retract{Rerun: []Key{keyOf(64)}})
	l.wantReport("old", SweepRunning, 100, 0)
	if r := l.View().Records.Get(keyOf(64)); l.inForce(64) != 200 || r.MustRecord() {
		t.Fatalf("%+v", r)
	}
	l.measure(64, 190)
	l.wantReport("old", SweepSettled, 100, 190)
	if r := l.View().Records.Get(keyOf(64)); len(r.Earlier) != 0 || r.Settled.Revision != 2 {
		t.Errorf("%+v", r)
	}
	if reply := l.apply(Command{Retract: &Retract{Seen: seen, Rerun: []Key{keyOf(64)}}}); reply.Accepted {
		t.Error("a repeated command discarded the new result")
	}
}

func TestRetractingImportsGoesBackOneByOne(t *testing.T) {
	l := newLog(t)
	key, _ := l.fit(proto.OriginImported, 1)
	l.fit(proto.OriginImported, 2)
	seen := l.View().AppliedIndex
	l.retract(Retract{Imports: []GroupKey{key}})
	if reply := l.apply(Command{Retract: &Retract{Seen: seen, Imports: []GroupKey{key}}}); reply.Accepted {
		t.Fatal("a retry took back the good import too")
	}
	if set := l.View().Coefficients[key]; set.Revision != 3 || set.Models[0].Terms[0].Value != 1 {
		t.Fatalf("%+v", set)
	}
	l.retract(Retract{Imports: []GroupKey{key}})
	var backup bytes.Buffer
	if err := l.View().WriteBackup(&backup); err != nil {
		t.Fatal(err)
	}
	v, err := ReadBackup(&backup)
	isWithdrawn := v.Coefficients[key] == nil && len(v.Revisions(key)) == 3
	isSound := v.Whole() == nil
	if err != nil || !isWithdrawn || !isSound {
		t.Fatalf("%v, %v: %+v", err, v.Whole(), v.Revisions(key))
	}
}

func TestRemovingAPolicyDoesNotReviveTheOneItReplaced(t *testing.T) {
	l := twoCells(t)
	for _, id := range []string{"first", "second"} {
		c := sweep(id, 32)
		c.AddSweep.Name, c.AddSweep.Rollout = "policy", &proto.Rollout{Policy: &proto.RolloutPolicy{}}
		l.apply(c)
	}
	l.apply(Command{SetVerdict: &SetVerdict{ID: "old", Verdict: proto.SweepVerdict{Base: "second", Verdict: proto.VerdictSame}}})
	l.retract(Retract{Sweeps: []proto.MatrixID{"second"}})
	if v := l.View(); v.Sweeps["first"].Standing() || v.Sweeps["old"].Rollout.Verdict != nil {
		t.Errorf("%+v, %+v", v.Sweeps["first"].Rollout, v.Sweeps["old"].Rollout)
	}
}

func TestRandomRetractions(t *testing.T) {
	seqLens, ids := []int{32, 64, 96}, []string{"a", "b", "c", "d", "e"}
	rapid.Check(t, func(t *rapid.T) {
		s := &stream{log: newLog(t)}
		pick := func() int { return rapid.SampledFrom(seqLens).Draw(t, "cell") }
		id := func() proto.MatrixID { return proto.MatrixID(rapid.SampledFrom(ids).Draw(t, "sweep")) }
		retract := func(r Retract) {
			r.Seen = s.View().AppliedIndex
			before, hash := s.View(), s.Hash()
			preview, _ := before.After(Command{Retract: &r})
			if s.log.apply(Command{Retract: &r}); before.Hash() != hash || preview.Content() != s.View().Content() {
				t.Fatalf("the preview of %+v changed the registry, or was wrong", r)
			}
		}
		last := s.View()
		t.Repeat(map[string]func(*rapid.T){
			"": func(*rapid.T) {
				v := s.View()
				s.tallies(last, v)
				if last = v; v.Whole() != nil {
					t.Fatal(v.Whole())
				}
				for _, r := range v.Records.All() {
					if len(r.Sweeps) == 0 || r.Settled != nil && slices.ContainsFunc(r.Earlier, func(e *Record) bool { return e.Replaced == 0 }) {
						t.Fatalf("a record or a discarded measurement was left behind: %+v", r)
					}
				}
			},
			"add": func(t *rapid.T) {
				c := sweep(string(id()), rapid.SliceOfNDistinct(rapid.SampledFrom(seqLens), 1, 3, rapid.ID[int]).Draw(t, "cells")...)
				c.AddSweep.Remeasure = rapid.Bool().Draw(t, "remeasure")
				s.log.apply(c)
			},
			"measure": func(*rapid.T) {
				for _, n := range []int{pick(), pick()} {
					if r := s.View().Records.Get(keyOf(n)); r != nil && r.Settled == nil {
						s.measure(n, proto.Bytes(len(s.entries)))
					}
				}
			},
			"cancel":  func(*rapid.T) { s.log.apply(Command{CancelSweep: &CancelSweep{ID: id()}}) },
			"retract": func(*rapid.T) { retract(Retract{Cells: []Key{keyOf(pick())}}) },
			"rerun":   func(*rapid.T) { retract(Retract{Rerun: []Key{keyOf(pick())}}) },
			"remove":  func(*rapid.T) { retract(Retract{Sweeps: []proto.MatrixID{id()}}) },
		})
		var snapshot bytes.Buffer
		restored := New()
		if err := s.Snapshot(&snapshot); err != nil || restored.Restore(&snapshot) != nil || restored.Hash() != s.Hash() || s.replay().Hash() != s.Hash() {
			t.Fatalf("a snapshot or a replay of the log gives another state: %v", err)
		}
	})
}

func TestRecordsWithout(t *testing.T) {
	var all, kept Records
	for n := range 300 {
		r := &Record{Key: keyOf(n)}
		if all = all.With(r); n%7 == 0 {
			kept = kept.With(r)
		}
	}
	left := all
	for n := range 310 {
		if n%7 != 0 {
			left = left.Without(keyOf(n))
		}
	}
	keys := func(rs Records) (out []Key) {
		for key := range rs.All() {
			out = append(out, key)
		}
		return out
	}
	removed := 0
	for _, after := range left.Since(all) {
		if removed++; after != nil {
			t.Fatalf("%v has not changed", after.Key)
		}
	}
	if !slices.Equal(keys(left), keys(kept)) || left.Len() != kept.Len() || all.Len() != 300 || removed != 300-kept.Len() {
		t.Errorf("%d left, %d removed, want %d left in the same order", left.Len(), removed, kept.Len())
	}
}

func TestCancellingARerunKeepsTheOldResult(t *testing.T) {
	l := twoCells(t)
	l.retract(Retract{Rerun: []Key{keyOf(64)}})
	l.apply(Command{CancelSweep: &CancelSweep{ID: "old"}})
	l.wantReport("old", SweepCancelled, 100, 200)
	if removed := l.View().Removed; removed != 0 {
		t.Errorf("watchers are reset at %d, although nothing was taken out", removed)
	}
}
