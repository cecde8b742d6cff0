package plan

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// finishedView returns five recorded and certified lengths, with a memory model and formulas that were made from them.
func finishedView(workload string) (v registry.View, records []*registry.Record) {
	return finishedViewUpTo(workload, 500)
}

// finishedViewUpTo has every hundredth length.
func finishedViewUpTo(workload string, longest int) (v registry.View, records []*registry.Record) {
	for length := 100; length <= longest; length += 100 {
		cell := proto.Cell{Workload: proto.Workload{Name: workload}, GPU: "g", Driver: "d", SeqLen: length, Batch: 2, QuotaKind: proto.QuotaAllocator}
		records = append(records, &registry.Record{Key: registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}, Cell: cell, Search: proto.Search{Strategy: proto.StrategyPredict},
			Runs:    []registry.Run{{Task: proto.TaskID(nameOf(cell)), Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Trace: &proto.TraceRef{Digest: traceOf(cell), Events: 1}}},
			Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: proto.Bytes(length) * proto.MiB}}})
	}
	v.Records = v.Records.With(records...)
	build := Next(v).Build[0]
	v.Programs = map[registry.FamilyKey]*registry.Program{build.Family: {Digest: "model", Inputs: digestsOf(build.Inputs),
		Domains: []registry.ProgramDomain{{SeqLen: proto.Range{1, 1000}, Batch: proto.Range{2, 2}}}}}
	fit := Next(v).Fit[0]
	set := &registry.CoefficientSet{Models: []proto.Coefficients{{Target: proto.TargetCap, Model: []byte(`{"checked":{},"inputs":"` + fit.Inputs + `"}`)}}}
	for _, rec := range records {
		set.Evidence = append(set.Evidence, rec.Runs[0].Task)
	}
	v.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{fit.Key: set}
	return v, records
}

func TestPlannerFollowsEvidenceThatIsReplacedOrGone(t *testing.T) {
	for _, workload := range []string{"esmfold", "my:job"} {
		finished, records := finishedView(workload)
		var planner Planner
		next := func(records ...*registry.Record) Actions {
			if a := planner.Next(finished); !a.Empty() {
				t.Fatalf("%s: a finished sweep wants %+v", workload, a)
			}
			v := finished
			v.Records = registry.Records{}.With(records...)
			return planner.Next(v)
		}
		again := func(change func(*registry.Record)) []*registry.Record {
			first := *records[0]
			first.Earlier = records[:1]
			change(&first)
			return slices.Concat([]*registry.Record{&first}, records[1:])
		}
		for _, left := range []int{4, 1} {
			if a := next(records[:left]...); len(a.Build) != 1 || len(a.Build[0].Inputs) != left || len(a.Fit) > 0 {
				t.Errorf("%s with %d recordings left: %+v", workload, left, a)
			}
		}
		if a := next(again(func(r *registry.Record) { r.Runs, r.Settled = nil, nil })...); len(a.Issue)+len(a.Build) != 1 || len(a.Predict)+len(a.Fit) > 0 {
			t.Errorf("%s, started afresh, must not be predicted from the old model: %+v", workload, a)
		}
		remeasured := func(r *registry.Record) {
			r.Earlier = []*registry.Record{{Replaced: 2, Settled: r.Settled}}
			r.Runs = nil
			r.Settled = nil
		}
		if a := next(again(remeasured)...); len(a.Issue) != 1 || a.Issue[0].Kind != proto.TaskRecord || len(a.Build)+len(a.Predict)+len(a.Fit) > 0 {
			t.Errorf("%s, measured again, must be recorded before its model is built: %+v", workload, a)
		}
		if a := next(again(func(r *registry.Record) { r.Settled = new(*r.Settled) })...); len(a.Fit) != 1 {
			t.Errorf("%s, measured again with the same boundary: %+v", workload, a)
		}
		withoutFormulas := finished
		withoutFormulas.Coefficients = nil
		if a := planner.Next(withoutFormulas); len(a.Fit) != 1 {
			t.Errorf("%s, without its coefficients: %+v", workload, a)
		}
	}
}

func TestGroupIsFittedAgainWhenItsSweepIsCancelledOrRemoved(t *testing.T) {
	for _, after := range []map[proto.MatrixID]*registry.Sweep{{"s": {ID: "s", Cancelled: true}}, {}} {
		v, records := finishedView("my:job")
		for i, rec := range records {
			records[i] = new(*rec)
			records[i].Sweeps = []proto.MatrixID{"s"}
		}
		v.Records, v.Coefficients = registry.Records{}.With(records...), nil
		v.Sweeps = map[proto.MatrixID]*registry.Sweep{"s": {ID: "s", Search: proto.Search{Checks: 3}}}
		var planner Planner
		if fits := planner.Next(v).Fit; len(fits) != 1 || fits[0].Sweep == nil {
			t.Fatalf("the sweep does not pay for check runs: %+v", fits)
		}
		v.Sweeps = after
		if fits := planner.Next(v).Fit; len(fits) != 1 || fits[0].Sweep != nil || fits[0].Inputs != Next(v).Fit[0].Inputs {
			t.Errorf("a running leader and a new one differ: %+v", fits)
		}
	}
}

func TestAnEstimateFromAllRecordingsIsTheLastAttempt(t *testing.T) {
	v, records := finishedViewUpTo("esmfold", 100*(mostInputs+1))
	v.Programs = nil
	for _, want := range []int{mostInputs, len(records)} {
		builds := Next(v).Build
		if len(builds) != 1 || len(builds[0].Inputs) != want {
			t.Fatalf("want a build from %d recordings, got %+v", want, builds)
		}
		refused := registry.Program{Inputs: digestsOf(builds[0].Inputs), Refused: "no", NeedMore: builds[0].Estimate}
		v.Programs = map[registry.FamilyKey]*registry.Program{builds[0].Family: &refused}
	}
	if builds := Next(v).Build; len(builds) > 0 {
		t.Errorf("the attempts begin again, with %d recordings", len(builds[0].Inputs))
	}
}
