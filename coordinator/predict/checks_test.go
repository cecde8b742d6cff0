package predict

import (
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/test/coordinatortest"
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
		}
	}
	report, _ := f.replica.View().Report(id)
	return slices.DeleteFunc(report.Coefficients, func(c proto.Coefficients) bool { return c.Target != proto.TargetCap })
}

func (f *simFleet) quota(seqLen, batch int) proto.Bytes {
	family := func(d proto.Digest) (*allocator.Family, error) {
		return f.predict.programs.Family(f.t.Context(), f.memory, d)
	}
	answer, err := quota.Adviser{View: f.replica.View(), Library: quota.Library{Family: family}}.Recommend(
		quota.Question{Subject: quota.Subject{Workload: "my:job"}, SeqLen: seqLen, Batch: batch, Kind: proto.QuotaAllocator})
	if err != nil {
		f.t.Fatal(err)
	}
	return answer.Quota
}

func checks(n int) proto.Search {
	return proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges, Checks: n}
}

// padded copies its input unless the length is a multiple of 32, as all swept lengths are.
func padded(seqLen, batch int) int { return min(seqLen%32, 1) * seqLen * batch / 2 }

func TestCheckRunsCorrectAModelThatTheMatrixMisled(t *testing.T) {
	unchecked := fleetOf(t, padded).sweep("s", checks(0), 64, 96, 128, 192)
	if limit, _ := capAt(unchecked, 151, 3); *unchecked[0].Checked != (proto.Checked{Replays: unchecked[0].Checked.Replays}) || job(padded).fits(151, 3, limit) {
		t.Fatalf("without check runs the cap of %s should be too low, and unchecked: %+v", limit, unchecked[0].Checked)
	}
	f := fleetOf(t, padded)
	caps := f.sweep("s", checks(24), 64, 96, 128, 192)
	if c := caps[0].Checked; c.Misses == 0 || c.Runs <= c.Misses || c.Runs > 24 {
		t.Errorf("want misses, then more runs: %+v", c)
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
	if wider := f.sweep("wider", checks(0), 256); wider[len(wider)-1].Checked.Runs > 0 {
		t.Error("a range that had no check runs looks checked")
	}
}

func TestPredictableJobCostsFewCheckRuns(t *testing.T) {
	caps := fleetOf(t, func(int, int) int { return 30 }).sweep("s", checks(24), 64, 96, 128, 192)
	if c, own := caps[0].Checked, 8*runsPerCertifiedCell; c.Misses > 0 || c.Runs < 3 || c.Runs > own*6/10 || caps[0].LimitModel().MissShare > 0 {
		t.Errorf("after %d runs of its own: %+v", own, c)
	}
}

func TestMissThatCannotBeRetestedRaisesTheMargin(t *testing.T) {
	caps := fleetOf(t, padded).sweep("s", checks(2), 64, 96, 128, 192)
	saysSo := slices.ContainsFunc(caps[0].Margins, func(m proto.Margin) bool { return m.Rule == "failed-run" })
	if c := caps[0].Checked; c.Runs != 2 || c.Misses == 0 || caps[0].LimitModel().MissShare < 0.1 || !saysSo {
		t.Errorf("%+v, margins %+v", c, caps[0].Margins)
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
