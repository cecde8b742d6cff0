package predict

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// job is an invented workload with weights, activations and a buffer. It returns the buffer's size in MiB.
type job func(seqLen, batch int) int

func (buffer job) program(seqLen, batch int) *allocator.Program {
	var events []allocator.Event
	for i, size := range []int{200 << 20, seqLen * batch << 20, buffer(seqLen, batch) << 20} {
		if size > 0 {
			events = append(events, allocator.Event{Action: allocator.Alloc, Addr: uint64(i+1) << 40, Size: int64(size)})
		}
	}
	p, err := allocator.Compile(events)
	if err != nil {
		panic(err)
	}
	return p
}

func (buffer job) try(_ sim.Config, req runner.Request) (trial sim.Trial, err error) {
	r := buffer.program(req.SeqLen, req.Batch).Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: req.QuotaBytes},
		Observe: func(e allocator.Event) { trial.Events = append(trial.Events, e) }})
	process := r.PeakReserved + 500<<20
	trial.Passed, trial.Meters = !r.OOM, runner.Meters{PeakAllocated: &r.PeakAllocated, PeakReserved: &r.PeakReserved, ProcessPeak: &process}
	return trial, nil
}

func (buffer job) fits(seqLen, batch int, limit proto.Bytes) bool {
	return limit > 0 && !buffer.program(seqLen, batch).Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}}).OOM
}

func fleetOf(t *testing.T, j job) *simFleet {
	f := &simFleet{t: t, memory: newMemory(), try: j.try, replica: coordinatortest.NewReplica()}
	f.predict = newBench(t).with(f.replica, f.memory)
	return f
}

// compareWithQuota fails unless a planned check run tests its size's quota, or less where the model guesses.
func (f *simFleet) compareWithQuota(check *registry.Record) {
	quota := f.quota(check.Cell.SeqLen, check.Cell.Batch)
	if check.Check.Cap > quota || (check.Check.Cap < quota && !f.hasGuesses) {
		f.t.Fatalf("the check run of %s tests %s, but its quota is %s", check.Cell, check.Check.Cap, quota)
	}
}

// sweep runs some lengths at batch sizes 2 and 4 until the formulas are final, and returns those for the cap.
func (f *simFleet) sweep(id proto.MatrixID, search proto.Search, lengths ...int) (caps []proto.Coefficients) {
	var cells []proto.Cell
	for _, length := range lengths {
		for _, batch := range []int{2, 4} {
			cells = append(cells, proto.Cell{Workload: proto.Workload{Name: "my:job"}, GPU: sim.GPU, Driver: sim.Driver, SeqLen: length, Batch: batch,
				QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep})
		}
	}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Origin: proto.OriginSimulated, Cells: cells, Search: search}})
	for a := plan.Next(f.replica.View()); !a.Empty(); a = plan.Next(f.replica.View()) {
		f.planner = plan.Planner{} // every step has a new leader
		f.round()
		for _, fit := range plan.Next(f.replica.View()).Fit {
			if err := f.predict.Fit(f.t.Context(), fit); err != nil {
				f.t.Fatal(err)
			}
			for _, rec := range f.replica.View().Records.All() {
				if rec.IsCheck() && rec.Settled == nil {
					f.compareWithQuota(rec)
				}
			}
		}
	}
	report, _ := f.replica.View().Report(id)
	return slices.DeleteFunc(report.Coefficients, func(c proto.Coefficients) bool { return c.Target != proto.TargetCap })
}

func (f *simFleet) ask(seqLen, batch int) (answer.Recommendation, error) {
	family := func(d proto.Digest) (*allocator.Family, error) {
		return f.predict.programs.Family(f.t.Context(), f.memory, d)
	}
	return quota.Adviser{View: f.replica.View(), Index: &f.index, Library: quota.Library{Family: family}}.Recommend(
		answer.Question{Subject: answer.Subject{Workload: "my:job"}, SeqLen: seqLen, Batch: batch,
			Kind: proto.QuotaAllocator})
}

func (f *simFleet) quota(seqLen, batch int) proto.Bytes {
	answer, err := f.ask(seqLen, batch)
	if err != nil {
		f.t.Fatal(err)
	}
	return answer.Quota
}

// countChecks adds up the check runs of a formula's pieces, and reports whether all pieces count as checked.
func countChecks(caps []proto.Coefficients) (sum proto.Checked, passed bool) {
	passed = true
	for _, c := range caps {
		sum.Runs, sum.Misses, passed = sum.Runs+c.Checked.RunsInDomain, sum.Misses+c.Checked.MissesInDomain, passed && formulaset.IsChecked(c)
	}
	return sum, passed
}

func checks(n int) proto.Search {
	return proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges, Checks: n}
}

// padded copies its input unless the length is a multiple of 32, as all swept lengths are.
func padded(seqLen, batch int) int { return min(seqLen%32, 1) * seqLen * batch / 2 }

func TestCheckRunsCorrectAModelThatTheMatrixMisled(t *testing.T) {
	unchecked := fleetOf(t, padded).sweep("s", checks(0), 64, 96, 128, 192)
	if limit, _ := capAt(unchecked, 151, 3); *unchecked[0].Checked != (proto.Checked{Replays: unchecked[0].Checked.Replays, Verdict: proto.CheckUntested}) || job(padded).fits(151, 3, limit) {
		t.Fatalf("without check runs the cap of %s should be too low, and unchecked: %+v", limit, unchecked[0].Checked)
	}
	f := fleetOf(t, padded)
	caps := f.sweep("s", checks(24), 64, 96, 128, 192)
	report, _ := f.replica.View().Report("s")
	if c, passed := countChecks(caps); c.Misses == 0 || c.Runs <= c.Misses || c.Runs > 24 || !passed || c.Runs != report.Checks.Runs {
		t.Errorf("want misses, then runs that pass: %+v in %d pieces, passed: %t, reported: %+v", c, len(caps), passed, report.Checks)
	}
	for length := 64; length <= 192; length++ {
		for batch := 2; batch <= 4; batch++ {
			formula, _ := capAt(caps, length, batch)
			if q := f.quota(length, batch); !job(padded).fits(length, batch, min(formula, q)) || q > formula+formula/100 {
				t.Fatalf("length %d at batch %d gets a quota of %s and a formula of %s", length, batch, q, formula)
			}
		}
	}
	if again := fleetOf(t, padded).sweep("s", checks(24), 64, 96, 128, 192); !reflect.DeepEqual(again, caps) {
		t.Error("the same sweep gave other formulas")
	}
	if renamed := f.sweep("renamed", checks(24), 64, 96, 128, 192); !reflect.DeepEqual(renamed, caps) {
		t.Error("submitting the same cells again changed the formulas")
	}
	isElsewhere := func(c proto.Coefficients) bool { return c.Domain.SeqLen[1] < 287 || c.Domain.SeqLen[0] > 287 }
	added := slices.DeleteFunc(f.sweep("wider", checks(0), 288), isElsewhere)
	looksChecked := func(c proto.Coefficients) bool { return formulaset.IsChecked(c) || c.Checked.Runs > 0 }
	if len(added) == 0 || slices.ContainsFunc(added, looksChecked) {
		t.Error("a range that had no check runs looks checked")
	}
}

func TestPredictableJobCostsFewCheckRuns(t *testing.T) {
	caps := fleetOf(t, func(int, int) int { return 30 }).sweep("s", checks(24), 64, 96, 128, 192)
	c, passed := countChecks(caps)
	const own = 8 * 3 // a recording and two test runs for each cell
	hasMissed := c.Misses > 0 || caps[0].LimitModel().MissShare > 0
	isAsPlanned := c.Runs >= 3 && c.Runs <= own*6/10
	if !passed || hasMissed || !isAsPlanned {
		t.Errorf("after %d runs of its own: %+v", own, c)
	}
}

func TestMissThatCannotBeRetestedRaisesTheMargin(t *testing.T) {
	caps := fleetOf(t, padded).sweep("s", checks(2), 64, 96, 128, 192)
	// The missed runs look like a jump, so the margin goes to the lengths around them.
	near := caps[slices.IndexFunc(caps, func(c proto.Coefficients) bool { return c.Domain.Contains(140, 3) })]
	saysSo := slices.ContainsFunc(near.Margins, func(m proto.Margin) bool { return m.Rule == "failed-run" })
	c, passed := countChecks(caps)
	endedWithMiss := !passed && c.Runs == 2 && c.Misses > 0
	if !endedWithMiss || near.LimitModel().MissShare < 0.1 || !saysSo {
		t.Errorf("%+v, margins %+v", c, near.Margins)
	}
	for length := 64; length <= 192; length++ {
		for batch := 2; batch <= 4; batch++ {
			if formula, _ := capAt(caps, length, batch); !job(padded).fits(length, batch, formula) {
				t.Errorf("length %d at batch %d does not fit under its formula of %s", length, batch, formula)
			}
		}
	}
}

func TestFailureUnderTheCapRaisesTheNextRevision(t *testing.T) {
	f := fleetOf(t, padded)
	before, _ := capAt(f.sweep("s", checks(0), 64, 96, 128, 192), 151, 4)
	capped := proto.Search{Strategy: proto.StrategyBisect, Certify: proto.CertifyEdges, Max: before.RoundUp(proto.DefaultStep)}
	after, _ := capAt(f.sweep("capped", capped, 151), 151, 4)
	if q := f.quota(151, 4); after <= capped.Max || q <= capped.Max {
		t.Errorf("the job failed under %s, and now gets a formula of %s and a quota of %s", capped.Max, after, q)
	}
}

// withoutTraces makes a job one that cannot be replayed.
func (f *simFleet) withoutTraces() {
	try := f.try
	f.try = func(c sim.Config, r runner.Request) (sim.Trial, error) {
		trial, err := try(c, r)
		trial.Events = nil
		return trial, err
	}
}

func TestFailedCheckRunsAreBisectedAndRaiseTheOtherSizes(t *testing.T) {
	for _, c := range []struct{ copies, checks int }{{1, 24}, {2, 24}, {6, 24}, {6, 3}} {
		j := job(func(l, b int) int { return min(l%32, 1) * l * b * c.copies })
		f := fleetOf(t, j)
		f.withoutTraces()
		caps := f.sweep("s", proto.Search{Strategy: proto.StrategyBisect, Certify: proto.CertifyEdges, Checks: c.checks}, 64, 96, 128, 192)
		if sum, passed := countChecks(caps); sum.Misses == 0 || passed != (c.checks == 24) {
			t.Errorf("%+v: %+v, checked %t", c, sum, passed)
		}
		for _, rec := range f.replica.View().Records.All() {
			l, b, boundary := rec.Cell.SeqLen, rec.Cell.Batch, rec.Settled.Boundary.Boundary
			if rec.Missed() && (rec.State() != proto.CellBisected || !j.fits(l, b, boundary) || j.fits(l, b, boundary-proto.DefaultStep)) {
				t.Errorf("%+v: the check run of %s ended as %+v", c, rec.Cell, rec.Settled)
			}
		}
		for l := 40; l <= 192; l++ {
			for b := 2; b <= 4; b++ {
				if formula, covered := capAt(caps, l, b); !j.fits(l, b, f.quota(l, b)) || l >= 64 && !(covered && j.fits(l, b, formula)) {
					t.Fatalf("%+v: length %d at batch %d gets a quota of %s and a formula of %s", c, l, b, f.quota(l, b), formula)
				}
			}
		}
		if limit := f.quota(64, 2); limit > 340*proto.MiB {
			t.Errorf("%+v: a swept size that needs 328 MiB gets %s", c, limit)
		}
	}
}

func TestSizesThatFillTheCardLeaveTheDomainAndRaiseNoOther(t *testing.T) {
	j := job(func(int, int) int { return 30 })
	before, _ := capAt(fleetOf(t, j).sweep("s", checks(24), 64, 96, 128, 192), 64, 2)
	f, tooLarge := fleetOf(t, j), func(seqLen int) bool { return seqLen > 135 && seqLen < 192 }
	f.try = func(c sim.Config, r runner.Request) (sim.Trial, error) {
		if tooLarge(r.SeqLen) {
			return sim.Trial{}, nil
		}
		return j.try(c, r)
	}
	caps := f.sweep("s", checks(24), 64, 96, 128, 192)
	report, _ := f.replica.View().Report("s")
	after, _ := capAt(caps, 64, 2)
	if _, passed := countChecks(caps); after > before+before/50 || report.Checks.Misses == 0 || !passed {
		t.Errorf("the cap of a swept size went from %s to %s; %+v, checked %t", before, after, report.Checks, passed)
	}
	for _, c := range caps {
		own := 0
		for _, rec := range f.replica.View().Records.All() {
			if rec.IsCheck() && c.Domain.Contains(rec.Cell.SeqLen, rec.Cell.Batch) {
				own++
			}
		}
		if c.Checked.RunsInDomain != own || own == report.Checks.Runs {
			t.Errorf("the piece for %v shows %d check runs, and has %d of %d", c.Domain, c.Checked.RunsInDomain, own, report.Checks.Runs)
		}
		if c.Checked.Runs != report.Checks.Runs { // clients of version 0.5.0 call a formula unchecked if this is 0 in any piece
			t.Errorf("the piece for %v shows %d of the group's %d check runs", c.Domain, c.Checked.Runs, report.Checks.Runs)
		}
	}
	for l := 64; l <= 192; l++ {
		for b := 2; b <= 4; b++ {
			_, covered := capAt(caps, l, b)
			r, err := f.ask(l, b)
			refusal, _ := errors.AsType[*answer.Refusal](err)
			isRefused := !covered && refusal != nil && refusal.Code == answer.NothingFits
			isTight := covered && r.Quota <= r.Boundary*11/10
			mustFit := l <= 128 || l == 192
			mustBeRefused := tooLarge(l) && !isRefused
			if mustBeRefused || (mustFit && !isTight) {
				t.Fatalf("length %d at batch %d: a formula %t, a quota of %s, %v", l, b, covered, r.Quota, err)
			}
		}
	}
}

// A bisection can end below a fail band that the replay knows. A formula may lie anywhere above its points.
func TestFormulaCoversThePredictedBoundaryOfABisectedCell(t *testing.T) {
	pr, size := newBench(t).predictor(), func(l int) envelope.Size { return envelope.Size{SeqLen: l, Batch: 1} }
	_, fleet := fitBoundaries(t, pr, proto.Cell{Workload: proto.Workload{Name: "my:job"}}, map[envelope.Size]proto.Bytes{size(100): proto.GiB, size(101): proto.GiB}, 0)
	for _, rec := range fleet.View.Records.All() {
		bisected := *rec
		bisected.Settled = &registry.Settlement{State: proto.CellBisected, Boundary: rec.Settled.Boundary}
		bisected.Prediction = &proto.Prediction{Program: "model", Boundary: proto.Boundary{Boundary: 2 * proto.GiB}}
		fleet.View.Records = fleet.View.Records.With(&bisected)
	}
	pr.Registry = fixedView{view: fleet.View}
	formulas, err := lastLimits(t, pr, plan.Next(fleet.View).Fit[0])
	if limit, _ := capAt(formulas, 100, 1); err != nil || limit < 2*proto.GiB {
		t.Errorf("the cap is %s: %v", limit, err)
	}
	r, err := fleet.Recommend(
		answer.Question{Subject: answer.Subject{Workload: "my:job"}, SeqLen: 99, Batch: 1, Kind: proto.QuotaAllocator})
	if err != nil || r.Boundary < 2*proto.GiB {
		t.Errorf("the estimate for a shorter length is %s: %v", r.Boundary, err)
	}
}

// unreachable is a trace store that cannot read memory models for now.
type unreachable struct{ Traces }

func (unreachable) GetProgram(context.Context, proto.Digest) ([]byte, error) {
	return nil, errors.New("connection refused")
}

func TestNoFormulaIsFittedWhileItsModelCannotBeRead(t *testing.T) {
	f := fleetOf(t, padded)
	f.sweep("s", checks(0), 64, 96, 128, 192)
	view := f.replica.View()
	view.Coefficients = nil
	if err := newBench(t).with(f.replica, unreachable{f.memory}).Fit(t.Context(), plan.Next(view).Fit[0]); err == nil {
		t.Error("the fit fell back on estimates")
	}
}
